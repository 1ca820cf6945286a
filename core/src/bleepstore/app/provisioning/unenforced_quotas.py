"""A served cloud bucket enforces no quotas. New ones are refused, and stored ones are reported."""

from __future__ import annotations

from bleepstore.exchange import Services
from bleepstore.metadata._served_bucket import NO_QUOTAS
from bleepstore.problems import Problem
from bleepstore.upkeep.store_listing import readable_buckets

NOT_ENFORCED = "quota-not-enforced"
REMOVE_SETTING = f"{NO_QUOTAS}: remove the setting"


async def quota_problems(services: Services) -> list[Problem]:
    """A problem for each stored quota of a served bucket or its accounts."""
    if not services.objects._lists_cloud:
        return []
    metadata = services.metadata
    problems = []
    async for bucket in readable_buckets(services):
        if (await metadata.usage(bucket.owner, bucket.id)).limited:
            problems.append(_problem(f"bucket {bucket.name}", bucket.name, bucket.name))

    auth = services.settings.auth
    for access_key in (auth.access_key, *(user.access_key for user in auth.users)):
        credentials = services.accounts.credentials(access_key)
        if credentials is None:
            continue
        account = credentials[0]
        if (await metadata.usage(account.id)).limited:
            problems.append(
                _problem(f"account {account.display_name}", account.id, f"--account {account.id}")
            )
    return problems


def _problem(holder: str, subject: str, arguments: str) -> Problem:
    return Problem(
        kind=NOT_ENFORCED,
        subject=subject,
        severity="warning",
        text=f"The quota of the {holder} is not enforced: {NO_QUOTAS}.",
        remedy=(
            f"Remove it with `bleepstore admin quota {arguments} --size none --objects none`, and from the "
            "configuration if it is set there."
        ),
    )
