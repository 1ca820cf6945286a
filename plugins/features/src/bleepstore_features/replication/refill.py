"""Fills a target that has lost copies: compares both sides, and queues the versions that are missing."""

from __future__ import annotations

import enum
import logging
from collections.abc import Sequence
from dataclasses import replace

from bleepstore.client import ClientError
from bleepstore.errors import S3Error
from bleepstore.metadata import BucketRecord, VersionEntry
from bleepstore.metadata.lifecycle_rules import Rules as LifecycleRules
from bleepstore.metadata.lifecycle_rules import Version, read_rules_in_turns
from bleepstore.metadata.replication import DATA, PENDING, ReplicationReads, TargetState
from bleepstore.metadata.replication_rules import Rules
from bleepstore.metadata.version_ids import place_id
from bleepstore.turns import in_turns

from bleepstore_features.replication import failures
from bleepstore_features.replication.comparison.calls import queue_again
from bleepstore_features.replication.comparison.copy import CopyCheck
from bleepstore_features.replication.comparison.findings import (
    MISSING,
    NOT_LATEST,
    UNREADABLE,
    Finding,
    Results,
)
from bleepstore_features.replication.comparison.merge import CheckRequest, Cursor, Merge
from bleepstore_features.replication.problems import record_incomplete
from bleepstore_features.shared.key_prefixes import common_prefix

PAGE = 1000

log = logging.getLogger("bleepstore.replication")


class Absence(enum.Enum):
    """Why a copy is missing."""

    LOST = enum.auto()
    EXPIRED = enum.auto()
    UNKNOWN = enum.auto()
    """The rules of the target cannot be read, and the version is old enough for them."""


class TargetExpiry:
    """Decides whether the lifecycle rules of a target explain a missing copy. Its methods raise ClientError.

    It applies these rules to the versions of the source. A copy is never older than its source, so every copy
    that the target has expired is among the results.
    Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html
    """

    def __init__(self, copies: CopyCheck) -> None:
        self._copies = copies
        self._is_read = False
        self._rules: LifecycleRules | None = None
        """``None``: the target does not show them."""
        self._expired: tuple[str, int] | None = None
        """The last key, and the seq up to which its versions have expired."""

    async def absence(self, key: str, seq: int) -> Absence:
        if not self._is_read:
            self._rules = await self._read_rules()
            self._is_read = True
        if self._rules is not None and not any(rule.expires for rule in self._rules.all):
            return Absence.LOST
        if self._expired is None or self._expired[0] != key:
            self._expired = key, await self._last_expired(key)
        _, last_expired_seq = self._expired
        if seq > last_expired_seq:
            return Absence.LOST
        return Absence.UNKNOWN if self._rules is None else Absence.EXPIRED

    async def _read_rules(self) -> LifecycleRules | None:
        destination = self._copies.destination
        try:
            return await read_rules_in_turns(b"\n" + await destination.lifecycle(), destination.day)
        except S3Error:  # a document that this server does not understand
            return None
        except ClientError as error:
            if failures.is_temporary(error):
                raise
            return LifecycleRules(()) if error.status in (404, 501) else None

    async def _last_expired(self, key: str) -> int:
        """The seq up to which the copies of a key have expired at the target, or 0.

        Only the oldest versions count: without a newer delete marker, an older copy would be visible.
        """
        now = self._copies.services.clock()
        last = 0
        versions = await self._versions(key)
        async for number, (entry, tags) in in_turns(enumerate(versions)):
            successor = versions[number + 1][0].modified if number + 1 < len(versions) else None
            newer = max(0, len(versions) - number - 2)
            version = Version(key, entry.size, entry.modified, tags, marker=entry.marker, alone=True)
            removed = self._removal(version, successor, newer)
            if removed is None or removed > now:
                break
            last = entry.seq
        return last

    def _removal(self, version: Version, successor: int | None, newer: int) -> int | None:
        """The time at which the target deletes a copy permanently.

        ``successor`` is the date of the next version.
        """
        if self._rules is None:
            return version.modified + self._copies.destination.day
        expiration = self._rules.expiration(version)
        expires_at = None if expiration is None else expiration.at
        if version.marker and successor is None:
            return expires_at

        # A version becomes noncurrent when it is replaced or expires. A rule can delete it only afterwards.
        ends = [at for at in (successor, expires_at) if at is not None]
        if not ends:
            return None
        noncurrent = version._replace(since=min(ends), newer=newer)
        removal = self._rules.expiration(noncurrent)
        return None if removal is None else removal.at

    async def _versions(self, key: str) -> Sequence[tuple[VersionEntry, bytes | None]]:
        """The versions of a key with their tags, the oldest first."""
        copies = self._copies
        target = self._copies.target
        versions = list[tuple[VersionEntry, bytes | None]]()
        after = ("", "")
        while True:
            page = await copies.services.metadata.list_versions(
                target.bucket, prefix=key, delimiter="", after=after, limit=PAGE if versions else 16
            )
            entries = [entry for entry in page.entries if not isinstance(entry, str) and entry.key == key]
            places = [(key, entry.seq) for entry in entries]
            standings = await copies.reads.standings(target.bucket, target.target, places)
            for entry in entries:
                standing = standings.get((key, entry.seq))
                tags = standing.properties.tags if standing and standing.properties else None
                versions.append((entry, tags))
            if not page.truncated or len(entries) < len(page.entries):
                return versions[::-1]
            after = key, place_id(entries[-1].seq)


class Comparison:
    """One comparison of a bucket with a target. After an error, :meth:`run` continues it."""

    def __init__(self, target: TargetState, now: int) -> None:
        self._cursor = Cursor(target=target.target, started=now)
        self._queued = self._expired = 0

    async def run(self, bucket: BucketRecord, rules: Rules, copies: CopyCheck) -> None:
        """Compare a bucket with its target, and queue the lost versions.

        Raises ClientError and the errors of the engine.
        """
        prefixes = [rule.prefix for rule in rules.by_target[copies.target.target]]
        request = CheckRequest(common_prefix(prefixes))
        expiry = TargetExpiry(copies)
        has_more = True
        while has_more:
            cursor = replace(self._cursor)
            results = Results()
            has_more = await Merge(request, rules, copies, cursor, results).run()
            lost = [finding for finding in results.findings if await self._is_lost(copies, expiry, finding)]
            self._queued += await queue_again(copies.services, copies.target, lost)
            self._cursor = cursor
        text = "queued %d lost versions of %s for the replication target %s; %d others have expired there"
        log.info(text, self._queued, bucket.name, copies.target.target, self._expired)

    async def _is_lost(self, copies: CopyCheck, expiry: TargetExpiry, finding: Finding) -> bool:
        if finding.kind not in (MISSING, UNREADABLE):
            return finding.kind == NOT_LATEST
        absence = await expiry.absence(finding.key, finding.seq)
        if absence is Absence.EXPIRED:
            self._expired += 1
        elif absence is Absence.UNKNOWN or finding.kind == UNREADABLE:
            record_incomplete(copies.services, copies.target.target)
        return absence is Absence.LOST


async def is_sent(reads: ReplicationReads, target: TargetState, since: int) -> bool:
    """Whether no version from before ``since`` waits. Failed versions are a problem of their own."""
    place = target.bucket, target.target
    states = await reads.targets(target.bucket)
    is_walking = any(state.walked is not None for state in states if state.target == target.target)
    if is_walking:
        return False
    keys = await reads.queued_keys(*place, PENDING, after="", limit=PAGE)
    async for key in in_turns(keys):
        for queued in await reads.queued_versions(*place, key, state=PENDING, limit=1):
            if queued.work & DATA and queued.modified <= since:
                return False
    return len(keys) < PAGE
