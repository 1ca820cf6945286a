"""The background task for lifecycle rules.

It checks a bucket after each midnight UTC, and after its rules changed. Its state is not stored. So after a
restart all buckets with rules are checked again, which changes nothing if the last check was complete.
The buckets of an account are checked one after the other. Accounts take turns after each page of versions.

Each removal contains the number of the record that the decision was based on. So an object that was
overwritten in the meantime is kept, and an interrupted walk can start again.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any

from bleepstore.exchange import Services
from bleepstore.metadata import (
    AgedVersion,
    BucketRecord,
    MetadataDamaged,
    MetadataFull,
    Refused,
    UploadRecord,
)
from bleepstore.metadata.commands import AbortUpload, DeleteObject, PutObjectDocument
from bleepstore.metadata.lifecycle_rules import Action, Due, Rules
from bleepstore.metadata.replication import REPLICATION
from bleepstore.monitoring.failing_work import FailingWork, by_account
from bleepstore.pacer import Pacer
from bleepstore.problems import Problem
from bleepstore.shares import ACCOUNT, Slots
from bleepstore.storage import AccessRefused, ReadOnly, StorageFault
from bleepstore.terminal import counted, format_duration
from bleepstore.turns import cancel_all, next_turn
from bleepstore.upkeep.due_work import DueWorkFailed, exclusive, is_expiry_paused
from bleepstore.upkeep.keep_deleted import KEEP_DELETED, forget_if_versioned
from bleepstore.upkeep.store_listing import readable_buckets
from bleepstore.upkeep.stored_rules import DOCUMENTS, PAGE, StoredRules, aged_versions, stored_rules, uploads

from bleepstore_features.lifecycle.metrics import ACTIONS

AT_ONCE = 100
"""Maximum of concurrent removals, so that clients do not wait long for the writer of the database."""
LOW_SPACE = 0.1
"""With less than this part of the disk free, a walk does not give way to clients."""
POLL_INTERVAL = 5.0
"""Seconds between two checks whether rules changed or a new day began."""
PAUSED_INTERVAL = 1.0
"""Seconds between two checks whether expiry is still paused after a jump of the clock."""
BUCKETS_PER_SECOND = 1000
"""The pause after a round is one second for this many buckets, as configurations may change all the time."""
RETRY_INTERVAL = 60.0
"""Seconds until the next attempt after an error."""
MAX_WALKS = 10
"""Maximum of walks after a bucket was aged. One action can make another one due."""
REFUSED = "lifecycle-refused"

log = logging.getLogger("bleepstore.upkeep")


class RulesChanged(Exception):
    """The rules of the bucket were changed or deleted during the walk."""


async def _is_space_low(services: Services) -> bool:
    with suppress(StorageFault, OSError):
        disk = {measure.name: measure.value for measure in await services.storage.measures()}
        return disk.get("disk_free_bytes", 0) < LOW_SPACE * disk.get("disk_bytes", 0)
    return False


class Walk:
    """Does what is due in a bucket when the walk starts."""

    def __init__(
        self,
        services: Services,
        bucket: BucketRecord,
        stored: StoredRules,
        turns: Slots,
        *,
        paced: bool = True,
    ) -> None:
        """``turns``: one slot for all walks of a process. ``paced``: give way to clients."""
        self._turns = turns
        self._is_paced = paced
        self._has_turn = self._is_urgent = False
        self._pacer = Pacer.of(services)
        self._services = services
        self._bucket = bucket
        self._stored = stored
        self.now = services.clock()
        self._waiting: list[Callable[[], Awaitable[Any]]] = []
        self.seen = 0
        """Number of checked versions."""
        self.done: Counter[Action] = Counter()
        self.left = 0
        """Number of due actions that were refused because the version changed, ended, is locked, or waits
        for replication."""
        self.without_room = 0
        """Number of due actions that failed because the disk is full. The walk continues, because removing
        older versions frees space."""
        self.damaged = 0
        """Number of keys and uploads that were skipped because their metadata is damaged."""
        self.refusal = ""
        """The last cause for which a served folder refused a removal. The walk continues."""

    async def run(self) -> None:
        """Raises RulesChanged and the errors of the engines."""
        rules = await self._stored.read_in_turns(self._services.settings.lifecycle.day)
        try:
            await self._begin_turn()
            await self._walk(rules)
        finally:
            self._end_turn()

    async def _begin_turn(self) -> None:
        await self._turns.acquire(self._bucket.owner)
        self._has_turn = True
        self._is_urgent = not self._is_paced or await _is_space_low(self._services)

    def _end_turn(self) -> None:
        if self._has_turn:
            self._has_turn = False
            self._turns.release(self._bucket.owner)

    async def _pace(self) -> None:
        await (next_turn() if self._is_urgent else self._pacer.pace())

    async def _next_turn(self) -> None:
        """Let clients and the walks of other accounts continue."""
        await self._pace()
        self._end_turn()
        await self._begin_turn()

    async def _walk(self, rules: Rules) -> None:
        metadata = self._services.metadata
        await metadata.bucket(self._bucket.name)  # checks its row, which came from a listing
        async for row, version in aged_versions(metadata, self._bucket, rules, skipped=self._skip):
            self.seen += 1
            due = rules.due(version, self.now)
            if due is not None and not await self._must_wait(row):
                await self._add(partial(self._act, due, row))
            if self.seen % PAGE == 0:
                await self._next_turn()
        count = 0
        async for listed in uploads(metadata, self._bucket):
            upload = await self._checked(listed)
            due = None if upload is None else rules.upload_expiration(upload.key, upload.created)
            if upload is not None and due is not None and due.at <= self.now:
                await self._add(partial(self._abort, upload))
            if (count := count + 1) % PAGE == 0:
                await self._next_turn()
        await self._finish()

    def _skip(self, count: int = 1) -> None:
        self.damaged += count

    async def _checked(self, listed: UploadRecord) -> UploadRecord | None:
        try:
            bucket, upload = await self._services.metadata.upload(self._bucket.name, listed.key, listed.id)
        except MetadataDamaged:
            self._skip()
            return None
        return upload if bucket and bucket.id == self._bucket.id and upload and not upload.completed else None

    async def _must_wait(self, row: AgedVersion) -> bool:
        """It counts the versions that must."""
        try:
            is_queued = await self._awaits_replication(row)
        except MetadataDamaged:
            self._skip()
            return True
        self.left += is_queued
        return is_queued

    async def _awaits_replication(self, row: AgedVersion) -> bool:
        """Rules do not act on versions with the replication status PENDING or FAILED, as on AWS."""
        metadata = self._services.metadata
        bucket = await metadata.bucket(self._bucket.name)  # it may have got rules during the walk
        if bucket is None or REPLICATION not in bucket.documents or metadata.replication is None:
            return False
        return await metadata.replication.is_queued(self._bucket.id, row.key, row.seq)

    async def _add(self, work: Callable[[], Awaitable[Any]]) -> None:
        self._waiting.append(work)
        if len(self._waiting) >= AT_ONCE * (1 if self._is_urgent else self._pacer.scale):
            await self._finish()
            await self._pace()

    async def _finish(self) -> None:
        """Do the waiting actions if the rules are still the same. Raises the errors of :meth:`run`."""
        waiting, self._waiting = self._waiting, []
        if not waiting:
            return
        if await stored_rules(self._services.metadata, self._bucket.id) != self._stored:
            raise RulesChanged
        for result in await asyncio.gather(*(work() for work in waiting), return_exceptions=True):
            if isinstance(result, Refused):
                self.left += 1
            elif isinstance(result, MetadataDamaged):
                self._skip()
            elif isinstance(result, MetadataFull):
                self.without_room += 1
            elif isinstance(result, AccessRefused | ReadOnly) and self._services.objects.is_watched:
                self.refusal = str(result)
            elif isinstance(result, BaseException):
                raise result
            else:
                self.done[result] += 1

    async def _act(self, due: Due, row: AgedVersion) -> Action:
        version = None if due.action is Action.EXPIRE else row.version or "null"
        common = self._common(row.key)
        if due.action is Action.CHANGE_CLASS:
            name = "class"
            body = due.storage_class.encode()
            command = PutObjectDocument(**common, version=version, seq=row.seq, name=name, body=body)
            await self._services.metadata.apply(command)
        else:
            match = {"seq": row.seq}
            if due.action is Action.REMOVE_VERSION and not row.marker:
                match["latest"] = 0  # a client may have restored it by removing the delete marker
            delete = DeleteObject(**common, version=version, match=match, event="s3:LifecycleExpiration")
            await self._services.objects.remove(self._bucket, delete)
        return due.action

    async def _abort(self, upload: UploadRecord) -> Action:
        command = AbortUpload(**self._common(upload.key), upload=upload.id, generation=upload.generation)
        await self._services.objects.abort_upload(self._bucket, upload, command)
        return Action.ABORT_UPLOAD

    def _common(self, key: str) -> dict[str, Any]:
        services = self._services
        return {**services.stamp(), "bucket": self._bucket.id, "key": key}


class Lifecycle:
    def __init__(self) -> None:
        self._walked: dict[int, tuple[int, int]] = {}
        """The last complete check of each bucket, by its id: the day, and the hash of the rules."""
        self._turns = Slots(1)
        self._refusals: dict[int, tuple[str, str]] = {}
        """The owner and the cause for each bucket whose expired files cannot be deleted, by its id."""

    async def run(self, services: Services) -> None:
        """Check buckets whenever the day or a configuration changes. Each account has its own task."""
        metadata = services.metadata
        length = services.settings.lifecycle.day
        checks: dict[str, asyncio.Task[None]] = {}
        try:
            while True:
                await _wait_for_trusted_clock(services)
                state = metadata.iam_seq, services.clock() // length
                total, due = await self._due(services)
                for owner in due.keys() - checks.keys():
                    checks[owner] = asyncio.create_task(self._check_and_rest(services, due[owner]))
                await asyncio.sleep(total / BUCKETS_PER_SECOND)
                while not (ended := [owner for owner, check in checks.items() if check.done()]):
                    if state != (metadata.iam_seq, services.clock() // length):
                        break
                    await asyncio.sleep(min(POLL_INTERVAL, length / 4000))
                for owner in ended:
                    checks.pop(owner).result()
        finally:
            await cancel_all(checks.values())

    async def round(self, services: Services) -> tuple[int, bool]:
        """Check the buckets that are due, and wait for the end.

        Returns the number of all buckets, and whether all checks were complete.
        """
        total, due = await self._due(services)
        results = [await self._check(services, buckets) for buckets in due.values()]
        return total, all(results)

    async def _due(self, services: Services) -> tuple[int, dict[str, list[BucketRecord]]]:
        """The number of all buckets, and by owner those whose rules changed, or all after midnight."""
        total = 0
        found = set[int]()
        due = dict[str, list[BucketRecord]]()
        async for bucket in readable_buckets(services):
            total += 1
            if DOCUMENTS.isdisjoint(bucket.documents):
                continue
            await next_turn()
            if KEEP_DELETED in bucket.documents:
                with suppress(MetadataDamaged):
                    await forget_if_versioned(services, bucket.id)
            stored = await _intact_rules(services, bucket)
            if stored is None:
                continue
            found.add(bucket.id)
            if self._walked.get(bucket.id) != _state(services, stored):
                due.setdefault(bucket.owner, []).append(bucket)
        for deleted in self._walked.keys() - found:
            del self._walked[deleted]
            await self._set_refusal(services, deleted, None)
        return total, due

    async def _check_and_rest(self, services: Services, buckets: list[BucketRecord]) -> None:
        ACCOUNT.set(buckets[0].owner)
        if not await self._check(services, buckets):
            await asyncio.sleep(RETRY_INTERVAL)

    async def _check(self, services: Services, buckets: list[BucketRecord]) -> bool:
        """Returns whether all checks were complete."""
        whole = True
        for bucket in buckets:
            stored = await _intact_rules(services, bucket)
            if stored is None:
                continue
            state = _state(services, stored)
            if self._walked.get(bucket.id) == state:
                continue
            async with exclusive(services, bucket.id):
                walk = Walk(services, bucket, stored, self._turns)
                if await is_expiry_paused(services, walk.now):
                    break  # the buckets stay due, and `run` waits for the end of the pause
                if await _walk(services, bucket, walk):
                    self._walked[bucket.id] = state
                    refusal = (
                        (bucket.owner, f"bucket {bucket.name} ({walk.refusal})") if walk.refusal else None
                    )
                    await self._set_refusal(services, bucket.id, refusal)
                else:
                    whole = False
        return whole

    async def _set_refusal(self, services: Services, bucket: int, refusal: tuple[str, str] | None) -> None:
        if self._refusals.pop(bucket, None) is None and refusal is None:
            return
        if refusal is not None:
            self._refusals[bucket] = refusal
        problems = by_account(services, self._refusals.values(), _refused)
        await FailingWork.of(services).set_all(REFUSED, problems, at_once=True, is_of_store=False)


async def _intact_rules(services: Services, bucket: BucketRecord) -> StoredRules | None:
    try:
        return await stored_rules(services.metadata, bucket.id)
    except MetadataDamaged:
        services.report("lifecycle", f"{bucket.name}: skipped because its rules are damaged")
        return None


async def _wait_for_trusted_clock(services: Services) -> None:
    if await is_expiry_paused(services, services.clock()):
        services.report("lifecycle", "paused, because the clock has jumped")
        while await is_expiry_paused(services, services.clock()):  # noqa: ASYNC110 - the clock can be set
            await asyncio.sleep(PAUSED_INTERVAL)
        services.report("lifecycle", "runs")


def _refused(account: str, cases: str) -> Problem:
    return Problem(
        kind=REFUSED,
        subject=account,
        severity="warning",
        text=f"Lifecycle rules cannot delete expired files: {cases}.",
        remedy="Delete the rules, or let the server write to the folder. It tries again each day, and at "
        "each start.",
    )


def _state(services: Services, stored: StoredRules) -> tuple[int, int]:
    return services.clock() // services.settings.lifecycle.day, hash(stored)


async def _walk(services: Services, bucket: BucketRecord, walk: Walk) -> bool:
    """Check one bucket. Returns ``False`` if that must be repeated."""
    services.report("lifecycle", f"checking {bucket.name}")
    problem = ""
    whole = True
    try:
        await walk.run()
        if walk.refusal:
            problem = f"; expired files were not deleted: {walk.refusal}"
        if walk.without_room:
            problem = f"; {walk.without_room:,} failed because the disk is full, will try again"
            whole = False
    except RulesChanged:
        problem = "; stopped because the rules changed"  # the next round uses the new rules
    except MetadataDamaged as fault:
        problem = f"; stopped: {fault}"
    except StorageFault as fault:
        problem = f"; stopped, will try again in {format_duration(RETRY_INTERVAL)}: {fault}"
        whole = False
    _report(services, bucket, walk, problem)
    return whole


def _report(services: Services, bucket: BucketRecord, walk: Walk, problem: str = "") -> None:
    done = ", ".join(f"{action} {count:,}" for action, count in sorted(walk.done.items())) or "nothing due"
    left = f"; {walk.left:,} skipped because they changed or are locked" if walk.left else ""
    if walk.damaged:
        problem += f"; {walk.damaged:,} skipped because their metadata is damaged: see `bleepstore status`"
    text = f"{bucket.name}: {done}{left}; {counted(walk.seen, 'version')} checked{problem}"
    services.report("lifecycle", text)
    for action, count in walk.done.items():
        ACTIONS.add(services, str(action), count=count)
    log.log(logging.WARNING if problem else logging.INFO, "lifecycle of %s", text)


async def apply_now(services: Services, bucket: BucketRecord, _milliseconds: int) -> dict[str, int]:
    """Do all that is due in a bucket that was aged. Raises DueWorkFailed and the errors of the engines."""
    done = Counter[str]()
    for _ in range(MAX_WALKS):
        stored = await stored_rules(services.metadata, bucket.id)
        if stored is None:
            return done
        if services.settings.lifecycle.paused:
            log.warning("the rules of %s are not applied, because lifecycle.paused is set", bucket.name)
            return {"paused": 1}
        walk = Walk(services, bucket, stored, Slots(1), paced=False)
        try:
            await walk.run()
        except RulesChanged:
            continue
        finally:
            done.update(map(str, walk.done.elements()))
            if walk.done:
                _report(services, bucket, walk)
        if walk.without_room:
            raise DueWorkFailed(f"{counted(walk.without_room, 'action')} failed because the disk is full")
        if not walk.done:
            return {**done, "skipped": walk.left + walk.damaged}
    raise DueWorkFailed(f"the bucket or its rules still changed after {MAX_WALKS} checks")


async def run(services: Services) -> None:
    await Lifecycle().run(services)
