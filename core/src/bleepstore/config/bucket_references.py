"""Finds and checks the settings that name buckets. ``auth/policies/named_buckets.py`` has the rule."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from bleepstore.access import Account
from bleepstore.auth.policies.named_buckets import ALL, NamedBucket
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.config.parsing.file import KeyPath
from bleepstore.config.parsing.mistakes import Reporter
from bleepstore.errors import S3Error
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.settings import BucketSettings, Settings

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


def check_bucket_references(settings: Settings, report: Reporter) -> None:
    """Check all settings that name buckets."""
    for at, entries in bucket_references(settings):
        is_list = at[-1] == SOURCES and at[0] != "server"
        for n, entry in enumerate(entries):
            _check_reference(settings, entry, (*at, f"[{n}]") if is_list else at, report, allows_all=is_list)
    _check_buckets(settings, report)


def check_buckets(settings: Settings, source: Callable[[int], str]) -> None:
    """Check the setting ``buckets``. ``source`` maps an index to its origin. Raises ConfigError."""
    _check_buckets(settings, Reporter(lambda _, index: source(int(index.strip("[]")))))


def _check_buckets(settings: Settings, report: Reporter) -> None:
    accounts = ConfiguredAccounts(settings.auth)
    owners: dict[str, Account | None] = {}
    for n, configured in enumerate(settings.buckets):
        at = ("buckets", f"[{n}]")
        entry = configured.name if isinstance(configured, BucketSettings) else configured
        if not _check_reference(settings, entry, at, report):
            continue
        bucket = NamedBucket.parse(entry)
        owner = bucket.account(accounts)
        if owners.setdefault(bucket.name, owner) != owner:
            report(at, f"an earlier entry gives the bucket {bucket.name} a different owner")


def _check_reference(
    settings: Settings, entry: str, at: KeyPath, report: Reporter, *, allows_all: bool = False
) -> bool:
    """Whether an entry is a valid bucket name with a configured owner."""
    if fault := _name_fault(entry, allows_all=allows_all):
        report(at, fault)
        return False
    bucket = NamedBucket.parse(entry)
    if bucket.owner is not None and bucket.account(ConfiguredAccounts(settings.auth)) is None:
        text = (
            f"{entry!r}: no account in auth has the access_key or user_id {bucket.owner!r}; write "
            "BUCKET for a bucket owned by the root account, or OWNER/BUCKET"
        )
        report(at, text, ("auth", "access_key"), ("auth", "user_id"), ("auth", "users"))
        return False
    return True


def _name_fault(entry: str, *, allows_all: bool) -> str:
    bucket = NamedBucket.parse(entry)
    if bucket.owner == "":
        return f"{entry!r}: expected BUCKET or OWNER/BUCKET"
    if bucket.name == ALL and allows_all:
        return "" if bucket.owner else "'*' needs an owner: write OWNER/* for all buckets of an account"
    try:
        check_bucket_name(bucket.name)
    except S3Error:
        return (
            f"{bucket.name!r} is not a valid bucket name: use 3 to 63 lowercase letters, digits, dots and "
            "hyphens"
        )
    return ""
