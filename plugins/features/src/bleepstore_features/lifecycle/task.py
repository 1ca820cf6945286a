"""The background task that applies lifecycle rules, and so deletes objects.

The *rules* of a bucket are its lifecycle configuration and its setting ``keep_deleted``. A *walk* goes once
through the versions and the unfinished multipart uploads of one bucket, and does each action that was due
when the walk was created. :class:`Rules` decides what is due. The actions are:

- Expire an object. With versioning enabled, this only adds a delete marker. Without, the data is deleted.
- Permanently remove an older version, or a delete marker that is the only version of its key.
- Change the storage class of a version.
- Abort an upload.

A bucket is walked after each midnight UTC, and after its rules changed. Progress is not stored. So after a
restart all buckets with rules are walked again, which changes nothing if the last walk was complete. The
buckets of an account are walked one after the other, and accounts take turns after each page.

A due version is kept if it:

- has changed since it was listed. Each command contains the *seq*, the number of the record on which the
  decision was based, and the metadata engine refuses a mismatch. Tags change without a new seq, so they are
  read again just before the command.
- is protected by object lock, which the engine also checks.
- still has to be replicated.
- has damaged metadata.

A walk stops before its next batch of actions if the rules have changed. The task starts no walk if the rules
are damaged, or while expiry is paused after a clock jump or a restore. With the setting ``lifecycle.paused``,
``plugin.py`` does not start the task at all. After a full disk or a storage fault, the walk is repeated in a
minute. Everything else that was skipped waits for the next regular walk.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from bleepstore._time_units import seconds_in_words
from bleepstore.exchange import Services
from bleepstore.metadata import (
    AgedVersion,
    BucketRecord,
    MetadataDamaged,
    MetadataFull,
    Reason,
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
from bleepstore.terminal import counted
from bleepstore.turns import cancel_all, next_turn
from bleepstore.upkeep.due_work import DueWorkFailed, exclusive, is_expiry_paused
from bleepstore.upkeep.keep_deleted import KEEP_DELETED, forget_if_versioned
from bleepstore.upkeep.store_listing import readable_buckets
from bleepstore.upkeep.stored_rules import DOCUMENTS, PAGE, StoredRules, aged_versions, stored_rules, uploads

from bleepstore_features.lifecycle.metrics import ACTIONS

AT_ONCE = 100
"""Maximum of actions in a batch, so that clients do not wait long for the writer of the database."""
LOW_SPACE = 0.1
"""With less than this fraction of the disk free, a walk does not slow down for clients."""
POLL_INTERVAL = 5.0
"""Seconds between two checks whether rules changed or a new day began."""
PAUSED_INTERVAL = 1.0
"""Seconds between two checks whether expiry is still paused after a jump of the clock."""
BUCKETS_PER_SECOND = 1000
"""After a search for due buckets, the task pauses for one second for this many buckets."""
RETRY_INTERVAL = 60.0
"""Seconds until the next attempt after an error."""
MAX_WALKS = 10
"""Maximum of walks in :func:`apply_now`."""
REFUSED = "lifecycle-refused"
"""The kind of problem that is reported if expired files cannot be deleted from a served folder."""

log = logging.getLogger("bleepstore.upkeep")


class RulesChanged(Exception):
    """The rules of the bucket were changed or deleted during the walk."""


class Walk:
    """One pass over a bucket, which does the due actions in batches and counts the results."""

    def __init__(
        self,
        services: Services,
        bucket: BucketRecord,
        stored: StoredRules,
        turns: Slots,
        *,
        paced: bool = True,
    ) -> None:
        """Prepare a walk with the ``stored`` rules.

        ``turns`` has one slot, which the walks of a process hold in turn. A ``paced`` walk slows down while
        clients use the server.
        """
        self._services = services
        self._bucket = bucket
        self._stored = stored
        self._turns = turns
        self._has_turn = False
        self._pacer = Pacer.of(services)
        self._is_paced = paced
        self._is_urgent = False
        """Whether the current turn runs at full speed."""
        self._batch: list[Callable[[], Awaitable[Any]]] = []
        """The actions that are due and have not been started."""

        self.now = services.clock()
        """The time that decides what is due, for the whole walk."""
        self.versions_checked = 0
        self.done: Counter[Action] = Counter()
        self.skipped = 0
        """Number of due actions whose version or upload has changed, is gone, is locked, or waits for
        replication."""
        self.failed_on_full_disk = 0
        """Number of due actions that failed because the disk is full."""
        self.damaged = 0
        """Number of keys and uploads that were skipped because their metadata is damaged."""
        self.folder_refusal = ""
        """The last reason for which a served folder refused to delete a file, or ``""``."""

    async def run(self) -> None:
        """Do all due actions. Raises RulesChanged, and the errors of the metadata engine and the storage."""
        rules = await self._stored.read_in_turns(self._services.settings.lifecycle.day)
        try:
            await self._begin_turn()
            await self._walk(rules)
        finally:
            self._end_turn()

    # Finding the due actions

    async def _walk(self, rules: Rules) -> None:
        # The bucket came from a listing, which does not verify row checksums. This read does.
        await self._services.metadata.bucket(self._bucket.name)

        await self._walk_versions(rules)
        await self._walk_uploads(rules)
        await self._run_batch()  # the last one, which is not full

    async def _walk_versions(self, rules: Rules) -> None:
        metadata = self._services.metadata
        async for row, version in aged_versions(metadata, self._bucket, rules, skipped=self._count_damaged):
            self.versions_checked += 1
            due = rules.due(version, self.now)
            if due is not None and not await self._must_skip(row):
                await self._add_to_batch(partial(self._act, due, row))

            if self.versions_checked % PAGE == 0:
                await self._next_turn()

    async def _walk_uploads(self, rules: Rules) -> None:
        uploads_checked = 0
        async for listed in uploads(self._services.metadata, self._bucket):
            # The listing verifies no dates, and a damaged date could make a new upload look old.
            upload = await self._verified_upload(listed)
            if upload is not None:
                expiration = rules.upload_expiration(upload.key, upload.created)
                if expiration is not None and expiration.at <= self.now:
                    await self._add_to_batch(partial(self._abort, upload))

            uploads_checked += 1
            if uploads_checked % PAGE == 0:
                await self._next_turn()

    async def _verified_upload(self, listed: UploadRecord) -> UploadRecord | None:
        """Read a listed upload again. Returns ``None`` if it is damaged, completed or gone."""
        try:
            bucket, upload = await self._services.metadata.upload(self._bucket.name, listed.key, listed.id)
        except MetadataDamaged:
            self._count_damaged()
            return None

        if bucket is None or bucket.id != self._bucket.id:  # a new bucket can have the same name
            return None
        if upload is None or upload.completed:
            return None
        return upload

    async def _must_skip(self, row: AgedVersion) -> bool:
        """Whether a version waits for replication, or damage hides whether it does. Counts both cases."""
        try:
            is_queued = await self._awaits_replication(row)
        except MetadataDamaged:
            self._count_damaged()
            return True

        if is_queued:
            self.skipped += 1
        return is_queued

    async def _awaits_replication(self, row: AgedVersion) -> bool:
        """Whether the replication status is PENDING or FAILED. As on AWS, no rule acts on such a version."""
        metadata = self._services.metadata
        # Read the bucket again, because replication may have been configured during the walk.
        bucket = await metadata.bucket(self._bucket.name)
        if bucket is None or REPLICATION not in bucket.documents or metadata.replication is None:
            return False
        return await metadata.replication.is_queued(self._bucket.id, row.key, row.seq)

    def _count_damaged(self, count: int = 1) -> None:
        self.damaged += count

    # Doing the actions

    async def _add_to_batch(self, action: Callable[[], Awaitable[Any]]) -> None:
        """Add an action, and run the batch if it is full. Batches shrink while clients use the server."""
        self._batch.append(action)
        scale = 1 if self._is_urgent else self._pacer.scale
        if len(self._batch) >= AT_ONCE * scale:
            await self._run_batch()
            await self._pace()

    async def _run_batch(self) -> None:
        """Do the collected actions concurrently. Raises the errors of :meth:`run`."""
        batch = self._batch
        self._batch = []
        if not batch:
            return

        # Compare the rules right before each batch. If a user removes a wrong rule, at most one more batch
        # is deleted, and not the rest of the bucket.
        current_rules = await stored_rules(self._services.metadata, self._bucket.id)
        if current_rules != self._stored:
            raise RulesChanged

        results = await asyncio.gather(*(action() for action in batch), return_exceptions=True)
        for result in results:
            self._count_result(result)

    def _count_result(self, result: Action | BaseException) -> None:
        """Count the result of an action, or raise it if it is an error that must stop the walk."""
        if isinstance(result, Refused):
            self.skipped += 1
        elif isinstance(result, MetadataDamaged):
            self._count_damaged()
        elif isinstance(result, MetadataFull):
            # The walk continues, because removing older versions frees space.
            self.failed_on_full_disk += 1
        elif isinstance(result, AccessRefused | ReadOnly) and self._services.objects.is_watched:
            # The store serves an ordinary folder, in which other files may still be deletable.
            self.folder_refusal = str(result)
        elif isinstance(result, BaseException):
            raise result
        else:
            self.done[result] += 1

    async def _act(self, due: Due, row: AgedVersion) -> Action:
        """Do the action that is due for a version, and return it."""
        await self._check_tags(row)
        if due.action is Action.CHANGE_CLASS:
            await self._change_class(row, due.storage_class)
        else:
            await self._delete(row, due.action)
        return due.action

    async def _check_tags(self, row: AgedVersion) -> None:
        """Raise Refused if the tags have changed. An action can wait in its batch for the whole walk."""
        if row.tags is None:
            return  # its rule asks for no tag, so new tags change nothing
        _, record = await self._services.metadata.object(self._bucket.name, row.key, _version_id(row))
        if record is None or record.properties.tags != row.tags:
            raise Refused(Reason.OBJECT_CHANGED)

    async def _change_class(self, row: AgedVersion, storage_class: str) -> None:
        command = PutObjectDocument(
            **self._command_fields(row.key),
            version=_version_id(row),
            seq=row.seq,
            name="class",
            body=storage_class.encode(),
        )
        await self._services.metadata.apply(command)

    async def _delete(self, row: AgedVersion, action: Action) -> None:
        # Like a client's DELETE, the command removes a version permanently if it has a version id. Without
        # one, it deletes the object, which in a bucket with versioning adds a delete marker.
        version_id = None if action is Action.EXPIRE else _version_id(row)

        conditions = {"seq": row.seq}
        if action is Action.REMOVE_VERSION and not row.marker:
            # It must still be an older version. A client may have restored it by removing the delete marker
            # above it, which does not change its seq.
            conditions["latest"] = 0

        command = DeleteObject(
            **self._command_fields(row.key),
            version=version_id,
            match=conditions,
            event="s3:LifecycleExpiration",
        )
        await self._services.objects.remove(self._bucket, command)

    async def _abort(self, upload: UploadRecord) -> Action:
        fields = self._command_fields(upload.key)
        command = AbortUpload(**fields, upload=upload.id, generation=upload.generation)
        await self._services.objects.abort_upload(self._bucket, upload, command)
        return Action.ABORT_UPLOAD

    def _command_fields(self, key: str) -> dict[str, Any]:
        """The fields that all commands share: a new id, the time, the bucket and the key."""
        return {**self._services.stamp(), "bucket": self._bucket.id, "key": key}

    # Sharing the server with clients and other walks

    async def _begin_turn(self) -> None:
        await self._turns.acquire(self._bucket.owner)
        self._has_turn = True  # before the next await, so that a cancelled walk releases the slot
        self._is_urgent = not self._is_paced or await _is_space_low(self._services)

    def _end_turn(self) -> None:
        if self._has_turn:
            self._has_turn = False
            self._turns.release(self._bucket.owner)

    async def _next_turn(self) -> None:
        """Let clients and the walks of other accounts continue."""
        await self._pace()
        self._end_turn()
        await self._begin_turn()

    async def _pace(self) -> None:
        """Pause according to the load from clients. An urgent walk only yields to the event loop."""
        if self._is_urgent:
            await next_turn()
        else:
            await self._pacer.pace()


def _version_id(row: AgedVersion) -> str:
    return row.version or "null"


async def _is_space_low(services: Services) -> bool:
    """Whether the storage is known to have less than :data:`LOW_SPACE` free."""
    with suppress(StorageFault, OSError):
        disk = {measure.name: measure.value for measure in await services.storage.measures()}
        return disk.get("disk_free_bytes", 0) < LOW_SPACE * disk.get("disk_bytes", 0)
    return False


class _DayAndRules(NamedTuple):
    """A bucket is due for a walk if one of these values has changed since its last walk."""

    day: int
    rules_hash: int


class Lifecycle:
    """Decides which buckets are due, and runs their walks."""

    def __init__(self) -> None:
        self._walked: dict[int, _DayAndRules] = {}
        """The last walk that needs no retry, by bucket id."""
        self._turns = Slots(1)
        self._refusals: dict[int, tuple[str, str]] = {}
        """The owner and the reason for each bucket whose expired files cannot be deleted, by bucket id."""

    async def run(self, services: Services) -> None:
        """Walk the due buckets whenever the day or a configuration changes, until cancelled."""
        tasks: dict[str, asyncio.Task[None]] = {}  # at most one for each account
        try:
            while True:
                await _wait_while_paused(services)

                # Read this before the search. Otherwise a change during the search would go unnoticed.
                trigger = _search_trigger(services)
                bucket_count, due_by_owner = await self._find_due_buckets(services)
                for owner in due_by_owner.keys() - tasks.keys():
                    tasks[owner] = asyncio.create_task(self._run_account(services, due_by_owner[owner]))

                # Configurations may change all the time, and each search lists all buckets.
                await asyncio.sleep(bucket_count / BUCKETS_PER_SECOND)
                await _wait_for_change(services, trigger, tasks.values())

                finished_owners = [owner for owner, task in tasks.items() if task.done()]
                for owner in finished_owners:
                    tasks.pop(owner).result()  # raises the task's error, if it has one
        finally:
            await cancel_all(tasks.values())

    async def round(self, services: Services) -> tuple[int, bool]:
        """Walk the due buckets once, one account after the other.

        Returns the number of all buckets, and whether no walk needs a retry.
        """
        bucket_count, due_by_owner = await self._find_due_buckets(services)
        results = [await self._walk_buckets(services, buckets) for buckets in due_by_owner.values()]
        return bucket_count, all(results)

    async def _find_due_buckets(self, services: Services) -> tuple[int, dict[str, list[BucketRecord]]]:
        """Return the number of all buckets, and the due buckets by owner."""
        bucket_count = 0
        ids_with_rules = set[int]()
        due_by_owner = dict[str, list[BucketRecord]]()
        async for bucket in readable_buckets(services):
            bucket_count += 1
            has_no_rules = DOCUMENTS.isdisjoint(bucket.documents)
            if has_no_rules:
                continue
            await next_turn()

            if KEEP_DELETED in bucket.documents:
                # The rule of `keep_deleted` stays after the setting is turned off. Drop it if a client has
                # enabled versioning since then, because that client's versions must not expire.
                with suppress(MetadataDamaged):
                    await forget_if_versioned(services, bucket.id)

            stored = await _intact_rules(services, bucket)
            if stored is None:
                continue
            ids_with_rules.add(bucket.id)
            if self._walked.get(bucket.id) != _day_and_rules(services, stored):
                due_by_owner.setdefault(bucket.owner, []).append(bucket)

        # Forget the buckets that were deleted, or no longer have usable rules.
        for bucket_id in self._walked.keys() - ids_with_rules:
            del self._walked[bucket_id]
            await self._clear_refusal(services, bucket_id)
        return bucket_count, due_by_owner

    async def _run_account(self, services: Services, buckets: list[BucketRecord]) -> None:
        """Walk the due buckets of one account, as work that counts against its share of the server."""
        ACCOUNT.set(buckets[0].owner)
        if not await self._walk_buckets(services, buckets):
            # A failed bucket stays due, so `run` starts the retry when this task ends.
            await asyncio.sleep(RETRY_INTERVAL)

    async def _walk_buckets(self, services: Services, buckets: list[BucketRecord]) -> bool:
        """Walk the buckets that are still due. Returns ``False`` if a walk needs a retry."""
        all_settled = True
        for bucket in buckets:
            # Read the rules again, because they may have changed while other buckets were walked.
            stored = await _intact_rules(services, bucket)
            if stored is None:
                continue

            # Note the day before the walk, so that a walk that lasts past midnight is followed by another.
            day_and_rules = _day_and_rules(services, stored)
            if self._walked.get(bucket.id) == day_and_rules:
                continue

            async with exclusive(services, bucket.id):  # keeps `apply_now` out, on a server for tests
                # Create the walk first, and check the very time that it will use. If it read the clock after
                # the check, a jump in between could expire objects too early.
                walk = Walk(services, bucket, stored, self._turns)
                if await is_expiry_paused(services, walk.now):
                    break  # the buckets stay due, and `run` waits for the end of the pause

                if await _run_and_report(services, bucket, walk):
                    self._walked[bucket.id] = day_and_rules
                    await self._update_refusal(services, bucket, walk)
                else:
                    all_settled = False
        return all_settled

    async def _update_refusal(self, services: Services, bucket: BucketRecord, walk: Walk) -> None:
        """Report a problem if the walk could not delete files of a served folder, or else withdraw it."""
        if not walk.folder_refusal:
            await self._clear_refusal(services, bucket.id)
            return

        self._refusals.pop(bucket.id, None)  # so that the newest refusal comes last
        self._refusals[bucket.id] = (bucket.owner, f"bucket {bucket.name} ({walk.folder_refusal})")
        await self._report_refusals(services)

    async def _clear_refusal(self, services: Services, bucket_id: int) -> None:
        if bucket_id in self._refusals:
            del self._refusals[bucket_id]
            await self._report_refusals(services)

    async def _report_refusals(self, services: Services) -> None:
        problems = by_account(services, self._refusals.values(), _refusal_problem)
        await FailingWork.of(services).set_all(REFUSED, problems, at_once=True, is_of_store=False)


def _refusal_problem(account: str, cases: str) -> Problem:
    return Problem(
        kind=REFUSED,
        subject=account,
        severity="warning",
        text=f"Lifecycle rules cannot delete expired files: {cases}.",
        remedy="Delete the rules, or let the server write to the folder. The server retries daily and at "
        "startup.",
    )


def _today(services: Services) -> int:
    """The number of the current day. The setting ``lifecycle.day`` can shorten the days for tests."""
    return services.clock() // services.settings.lifecycle.day


def _day_and_rules(services: Services, stored: StoredRules) -> _DayAndRules:
    return _DayAndRules(_today(services), hash(stored))


def _search_trigger(services: Services) -> object:
    """A value that changes at midnight, and with each change of a bucket's configuration or of IAM."""
    return services.metadata.iam_seq, _today(services)


async def _wait_for_change(
    services: Services, trigger: object, tasks: Collection[asyncio.Task[None]]
) -> None:
    """Wait until one of the tasks has ended, or :func:`_search_trigger` differs from ``trigger``."""
    day_seconds = services.settings.lifecycle.day / 1000
    while not any(task.done() for task in tasks):
        if trigger != _search_trigger(services):
            return
        await asyncio.sleep(min(POLL_INTERVAL, day_seconds / 4))


async def _wait_while_paused(services: Services) -> None:
    """Wait while expiry is paused. A wrong clock or a restored rule could delete the wrong objects."""
    if not await is_expiry_paused(services, services.clock()):
        return

    services.report("lifecycle", "paused, because the clock has jumped or the store was restored")
    while await is_expiry_paused(services, services.clock()):  # noqa: ASYNC110 - the clock can be set
        await asyncio.sleep(PAUSED_INTERVAL)
    services.report("lifecycle", "runs")


async def _intact_rules(services: Services, bucket: BucketRecord) -> StoredRules | None:
    """The rules of a bucket, or ``None`` if it has none or they are damaged."""
    try:
        return await stored_rules(services.metadata, bucket.id)
    except MetadataDamaged:
        services.report("lifecycle", f"{bucket.name}: skipped because its rules are damaged")
        return None


async def _run_and_report(services: Services, bucket: BucketRecord, walk: Walk) -> bool:
    """Run a walk, and report its result. Returns ``False`` if it needs a retry."""
    services.report("lifecycle", f"checking {bucket.name}")
    problem = ""
    needs_retry = False
    try:
        await walk.run()
        if walk.folder_refusal:
            problem = f"; expired files were not deleted: {walk.folder_refusal}"
        if walk.failed_on_full_disk:
            problem = f"; {walk.failed_on_full_disk:,} failed because the disk is full, will retry"
            needs_retry = True
    except RulesChanged:
        # No retry is needed, because new rules make the bucket due again.
        problem = "; stopped because the rules changed"
    except MetadataDamaged as fault:
        problem = f"; stopped: {fault}"
    except StorageFault as fault:
        problem = f"; stopped, will retry in {seconds_in_words(RETRY_INTERVAL)}: {fault}"
        needs_retry = True

    _report(services, bucket, walk, problem)
    return not needs_retry


def _report(services: Services, bucket: BucketRecord, walk: Walk, problem: str = "") -> None:
    """Show the counts of a walk in the state of the task, in the metrics and in the log."""
    summary = "nothing due"
    if walk.done:
        summary = ", ".join(f"{action} {count:,}" for action, count in sorted(walk.done.items()))
    if walk.skipped:
        summary += f"; {walk.skipped:,} skipped because they changed or are locked"
    if walk.damaged:
        problem += f"; {walk.damaged:,} skipped because their metadata is damaged: see `bleepstore status`"
    text = f"{bucket.name}: {summary}; {counted(walk.versions_checked, 'version')} checked{problem}"

    services.report("lifecycle", text)
    for action, count in walk.done.items():
        ACTIONS.add(services, str(action), count=count)
    level = logging.WARNING if problem else logging.INFO
    log.log(level, "lifecycle of %s", text)


async def apply_now(services: Services, bucket: BucketRecord, _milliseconds: int) -> dict[str, int]:
    """Do all due actions at once, after a test has *aged* the bucket by moving its dates into the past.

    Only a server for tests calls this. Returns the counts of the actions by name. Raises DueWorkFailed if the
    disk is full or the bucket keeps changing, and the errors of the metadata engine and the storage.
    """
    done = Counter[str]()
    # Repeat until a walk does nothing, because one action can make another one due. For example, removing
    # the last older version leaves a delete marker alone.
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
            # A walk that was stopped may already have done some actions.
            done.update(map(str, walk.done.elements()))
            if walk.done:
                _report(services, bucket, walk)

        if walk.failed_on_full_disk:
            actions = counted(walk.failed_on_full_disk, "action")
            raise DueWorkFailed(f"{actions} failed because the disk is full")
        if not walk.done:
            return {**done, "skipped": walk.skipped + walk.damaged}
    raise DueWorkFailed(f"the bucket or its rules were still changing after {MAX_WALKS} checks")


async def run(services: Services) -> None:
    """Run the background task until it is cancelled."""
    await Lifecycle().run(services)
