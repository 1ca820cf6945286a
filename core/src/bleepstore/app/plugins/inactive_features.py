"""The problem of a store that uses a feature which is disabled or not installed.

The kernel finds the use itself, because the code of the feature can be missing. It deletes nothing.
"""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.exchange import Services
from bleepstore.metadata.bucket_copies import HIDDEN, MAX_SNAPSHOTS
from bleepstore.metadata.job_records import CANCELLABLE, COMPLETING, FAILING
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.optional.parts import Part
from bleepstore.problems import Problem
from bleepstore.upkeep.store_listing import all_buckets
from bleepstore.upkeep.used_documents import NAMED_BUCKETS, buckets_with, has_files

NAMED_JOBS = 5
ACCESS_LOG = "access-log"
"""The folder next to the database in which the feature ``access_log`` collects lines."""
REMOVALS = {
    "access_log": "delete these configurations and lines",
    "jobs": "cancel these jobs with `bleepstore batch cancel JOB`",
    "snapshots": "delete these snapshots with `bleepstore snapshot remove BUCKET NAME`",
}


async def feature_problems(part: Part, services: Services, *, is_installed: bool) -> Sequence[Problem]:
    """The problem of a store that uses an inactive feature. The stored failures of its task are ended."""
    for kind in part.failure_kinds:
        await FailingWork.of(services).keep_only(kind, ())
    if not (uses := await _uses(part, services)):
        return ()
    removal = REMOVALS.get(part.name, "delete these configurations")
    if is_installed:
        kind = "disabled-feature"
        state = "disabled"
        remedy = f"Remove it from plugins.disabled and restart, or {removal}."
    else:
        from bleepstore.optional.install_command import install_command

        kind = "missing-feature"
        state = "not installed"
        remedy = (
            f"Install {part.package} with {install_command(part, '`')} and restart. If you do not need the "
            f"feature, you can then {removal}."
        )
    text = f"The feature {part.name} is {state}, but the store has {uses}. {part.when_off}"
    return (Problem(kind=kind, subject=part.name, severity="warning", text=text, remedy=remedy),)


async def _uses(part: Part, services: Services) -> str:
    """What the store has of a feature, such as ``buckets that use it: a, b``. Empty if nothing."""
    if part.name == "jobs":
        return await _open_jobs(services)
    if part.name == "snapshots":
        return await _buckets_with_snapshots(services)
    buckets = await buckets_with(services, part.documents)
    if buckets and part.name == "lifecycle":
        buckets = await _expiring_buckets(services)
    uses = [f"buckets that use it: {buckets}"] if buckets else []
    if part.name == "access_log" and await has_files(services, ACCESS_LOG):
        uses.insert(0, f"undelivered lines in {ACCESS_LOG}/ next to the database")
    return " and ".join(uses)


async def _open_jobs(services: Services) -> str:
    reads = services.metadata.jobs
    jobs = () if reads is None else await reads.queue((*CANCELLABLE, COMPLETING, FAILING))
    more = f" and {len(jobs) - NAMED_JOBS:,} more" if jobs[NAMED_JOBS:] else ""
    return f"unfinished jobs: {', '.join(job.id for job in jobs[:NAMED_JOBS])}{more}" if jobs else ""


async def _buckets_with_snapshots(services: Services) -> str:
    # Forks do not use the feature: they are ordinary buckets.
    reads = services.metadata.copy_reads
    after = ""
    names = list[str]()
    while reads is not None and len(names) <= NAMED_BUCKETS:
        page = await reads.hidden_buckets(after=after, limit=MAX_SNAPSHOTS)
        for bucket in page.entries:
            assert not isinstance(bucket, str)
            after = bucket.name
            (source, _, snapshot) = bucket.name.partition(HIDDEN)
            if source and snapshot and source not in names:
                names.append(source)
        if not page.truncated:
            break
    more = " and others" if names[NAMED_BUCKETS:] else ""
    return f"buckets with snapshots: {', '.join(names[:NAMED_BUCKETS])}{more}" if names else ""


async def _expiring_buckets(services: Services) -> str:
    # The document of ``keep_deleted`` can remain after the setting is turned off, so its value decides.
    from bleepstore.upkeep.keep_deleted import kept_days

    names: list[str] = []
    async for bucket in all_buckets(services):
        has_setting = "keep-deleted" in bucket.documents and await kept_days(services, bucket.id)
        if has_setting or "lifecycle" in bucket.documents:
            if len(names) == NAMED_BUCKETS:
                return f"{', '.join(names)} and others"
            names.append(bucket.name)
    return ", ".join(names)
