"""Finds and checks the settings that name buckets. ``auth/policies/named_buckets.py`` has the rule."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from bleepstore.access import Account
from bleepstore.auth.policies.named_buckets import ALL, NamedBucket
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.config.parsing.file import KeyPath
from bleepstore.errors import S3Error
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.settings import BucketSettings, ConfigError, Settings

SOURCES = "sources"


class BucketReferences(NamedTuple):
    """A setting with names of buckets."""

    at: KeyPath
    entries: Sequence[str]


class SectionWithBuckets:
    """The base class of a plugin's section whose settings name buckets."""

    __slots__ = ()

    def bucket_references(self) -> Iterator[BucketReferences]:
        raise NotImplementedError


def bucket_references(settings: Settings) -> Iterator[BucketReferences]:
    """All such settings except ``buckets``."""
    for host, entry in settings.server.websites.items():
        yield BucketReferences(("server", "websites", host), (entry,))
    for section in settings.sections.values():
        if isinstance(section, SectionWithBuckets):
            yield from section.bucket_references()
    for name, receiver in settings.notifications.targets.items():
        yield BucketReferences(("notifications", "targets", name, SOURCES), receiver.sources)


def check_bucket_references(settings: Settings, where: Callable[..., str]) -> None:
    """Check all settings that name buckets. Raises ConfigError."""
    for at, entries in bucket_references(settings):
        is_list = at[-1] == SOURCES and at[0] != "server"
        for n, entry in enumerate(entries):
            source = where(*at, f"[{n}]") if is_list else where(*at)
            check_reference(settings, entry, source, allows_all=is_list)
    check_buckets(settings, lambda n: where("buckets", f"[{n}]"))


def check_buckets(settings: Settings, source: Callable[[int], str]) -> None:
    """Check the setting ``buckets``. ``source`` maps an index to its origin. Raises ConfigError."""
    accounts = ConfiguredAccounts(settings.auth)
    owners: dict[str, Account | None] = {}
    for n, configured in enumerate(settings.buckets):
        entry = configured.name if isinstance(configured, BucketSettings) else configured
        check_reference(settings, entry, source(n))
        bucket = NamedBucket.parse(entry)
        owner = bucket.account(accounts)
        if owners.setdefault(bucket.name, owner) != owner:
            raise ConfigError(
                f"{source(n)}: an earlier entry gives the bucket {bucket.name} a different owner"
            )


def check_reference(settings: Settings, entry: str, source: str, *, allows_all: bool = False) -> None:
    """Check that an entry is a valid bucket name with a configured owner. Raises ConfigError."""
    bucket = NamedBucket.parse(entry)
    if bucket.owner == "":
        raise ConfigError(f"{source}: {entry!r}: expected BUCKET or OWNER/BUCKET")
    if bucket.name == ALL and allows_all:
        if bucket.owner is None:
            raise ConfigError(f"{source}: '*' needs an owner: write OWNER/* for all buckets of an account")
    else:
        try:
            check_bucket_name(bucket.name)
        except S3Error:
            raise ConfigError(
                f"{source}: {bucket.name!r} is not a valid bucket name: use 3 to 63 lowercase letters, "
                "digits, dots and hyphens"
            ) from None
    if bucket.owner is not None and bucket.account(ConfiguredAccounts(settings.auth)) is None:
        raise ConfigError(
            f"{source}: {entry!r}: no account in auth has the access_key or user_id {bucket.owner!r}; write "
            "BUCKET for a bucket owned by the root account, or OWNER/BUCKET"
        )
