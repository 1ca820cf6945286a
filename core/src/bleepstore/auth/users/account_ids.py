"""The canonical ids of the configured accounts in a store.

Buckets, objects and ACLs name accounts by canonical id. Unless an id is configured, it is derived from the
access key. The store records the id of the first account, so that this account still owns its buckets after
its access key has changed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from bleepstore._values import Value
from bleepstore.auth.users.accounts import canonical_id
from bleepstore.metadata import MetadataBusy, MetadataEngine, MetadataFull, MetadataUnavailable
from bleepstore.metadata.commands import KeepAccount
from bleepstore.settings import AuthSettings, ConfigError, UserSettings

PAGE_SIZE = 1000
"""Buckets per page of a listing."""
MAX_NAMES = 10
"""Maximum number of owners, and of buckets of each owner, in a log line."""


@dataclass(slots=True, eq=False, repr=False)
class Holdings(Value):
    """The buckets of one owner."""

    buckets: int = 0
    names: list[str] = field(default_factory=list)
    """The names of at most :data:`MAX_NAMES` buckets."""


async def fill_account_ids(
    auth: AuthSettings,
    metadata: MetadataEngine,
    *,
    new_id: Callable[[], str],
    clock: Callable[[], int],
    record: bool = True,
) -> AuthSettings:
    """Fill in the id of each account. Raises ConfigError if a user has the id of the first account.

    The first account has the id ``auth.user_id``, or else the id that was recorded in the store at its first
    start. By default no other account gets one of these two ids. A user can have the recorded id if it is
    configured.

    ``record``: false for commands whose configuration may differ from the server's. They must not decide
    which id is recorded.
    """
    kept = await metadata.first_account()
    if kept == "":
        chosen = await _choose(auth, metadata)
        command = KeepAccount(id=new_id(), at=clock(), account=chosen)
        try:
            kept = await metadata.apply(command) if record else chosen
        except MetadataFull:
            # The next start records it. A server with a full disk must start, so that objects can be deleted.
            kept = chosen
        except MetadataBusy:
            if not metadata.replicated:
                raise
            kept = chosen  # a node must start while the others do not answer
    first = auth.user_id or kept or canonical_id(auth.access_key)
    for number, user in enumerate(auth.users):
        if user.user_id == first:
            raise ConfigError(
                f"auth.users[{number}].user_id: {first} is the root account's id in this store; remove this "
                "setting, or give the root account a different id with auth.user_id"
            )
    taken = {first, kept}
    users = tuple(
        replace(user, user_id=user.user_id or _user_id(user.access_key, taken)) for user in auth.users
    )
    return replace(auth, user_id=first, users=users)


def _user_id(access_key: str, taken: set[str | None]) -> str:
    """The default id for an access key. If the first account has or had this id, another one is derived."""
    derived = canonical_id(access_key)
    if derived not in taken:
        return derived
    return hashlib.sha256(b"bleepstore user " + access_key.encode()).hexdigest()


async def _choose(auth: AuthSettings, metadata: MetadataEngine) -> str:
    """The id to record for the first account in a store that has not recorded one yet."""
    derived = canonical_id(auth.access_key)
    candidates = [auth.user_id, derived] if auth.user_id else [derived]
    owners = await _owners(metadata)
    for candidate in candidates:
        if candidate in owners:
            return candidate
    # The access key may have been changed with the upgrade, or before. Then the only unknown owner is the
    # first account.
    unknown = owners.keys() - _configured(auth)
    return unknown.pop() if len(unknown) == 1 else candidates[0]


def _configured(auth: AuthSettings) -> set[str]:
    accounts: tuple[AuthSettings | UserSettings, ...] = (auth, *auth.users)
    return {account.user_id or canonical_id(account.access_key) for account in accounts}


async def _owners(metadata: MetadataEngine) -> dict[str, Holdings]:
    """The owners of buckets; empty if the engine cannot list the buckets of all accounts."""
    owners: dict[str, Holdings] = {}
    after = ""
    truncated = True
    while truncated:
        try:
            page = await metadata.all_buckets(after=after, limit=PAGE_SIZE)
        except MetadataUnavailable:
            return {}
        truncated = page.truncated and bool(page.entries)
        for bucket in page.entries:
            if isinstance(bucket, str):
                continue
            holdings = owners.setdefault(bucket.owner, Holdings())
            holdings.buckets += 1
            if len(holdings.names) < MAX_NAMES:
                holdings.names.append(bucket.name)
            after = bucket.name
    return owners


async def unowned_buckets(auth: AuthSettings, metadata: MetadataEngine) -> str | None:
    """A log line with the buckets whose owner is not configured. ``auth``: from :func:`fill_account_ids`."""
    configured = _configured(auth)
    owners = await _owners(metadata)
    unknown = [owner for owner in owners if owner not in configured]
    if not unknown:
        return None
    descriptions = [f"{_names(owners[owner])} (user_id: {owner})" for owner in unknown[:MAX_NAMES]]
    if len(unknown) > MAX_NAMES:
        descriptions.append(f"and the buckets of {len(unknown) - MAX_NAMES} more owners")
    return (
        f"the owners of these buckets are not configured: {'; '.join(descriptions)}. To use them, set "
        "auth.user_id, or user_id in auth.users, to the owner's id"
    )


def _names(holdings: Holdings) -> str:
    more = holdings.buckets - len(holdings.names)
    return ", ".join(holdings.names) + (f" and {more} more" if more else "")
