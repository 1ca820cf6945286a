"""Notices targets that have lost their copies, even while nothing is sent, and starts their refill.

=================================  =====================================  ================================
target                             sign                                   remedy
=================================  =====================================  ================================
a BleepStore, with a new bucket    another identity                       the sender starts a new walk
restored, or any other new bucket  a missing copy (``witnesses``)         a comparison (``refill``)
=================================  =====================================  ================================

A bucket of this server cannot be restored without its source, so only its identity is compared.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from time import monotonic

from bleepstore.client import ClientError
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged
from bleepstore.metadata.replication import (
    DATA,
    REPLICATION,
    WORKING,
    LedgerEntry,
    ReplicationReads,
    TargetState,
)
from bleepstore.metadata.replication_rules import Rules, read_rules
from bleepstore.monitoring.failing_work import report_crash
from bleepstore.s3.other_servers.replica_protocol import identity
from bleepstore.shares import ACCOUNT
from bleepstore.turns import in_turns

from bleepstore_features.replication import failures
from bleepstore_features.replication.comparison.copy import CopyCheck
from bleepstore_features.replication.destination import Destination, open_destination
from bleepstore_features.replication.refill import Absence, Comparison, TargetExpiry, is_sent
from bleepstore_features.replication.refill_record import Refill, read_refill, write_refill
from bleepstore_features.replication.remote_target import remote_target
from bleepstore_features.replication.sender import BUSY
from bleepstore_features.replication.settings import replication_settings
from bleepstore_features.replication.witnesses import Witnesses, all_witnesses, witnesses_of

PROBE_DELAY = 0.2
"""Seconds between the probes of two buckets with the same target."""
FILL_DELAYS = 0.0, 0.0, 0.0, 3600.0, 24 * 3600.0
"""Seconds before the first comparisons within :data:`FILL_PERIOD`, and before all further ones. So a target
whose copies are deleted again and again is not filled all the time."""
FILL_PERIOD = 7 * 24 * 3600.0

log = logging.getLogger("bleepstore.replication")


class ReplicaWatch:
    """Probes the targets for lost copies. It runs next to the senders."""

    def __init__(
        self, services: Services, reads: ReplicationReads, suspects: set[tuple[int, str]], interval: float
    ) -> None:
        """Create a watch that adds targets to ``suspects`` if their senders must probe them.

        Only the senders store the state of a target.
        """
        self._suspects = suspects
        self._interval = interval
        self._services = services
        self._reads = reads
        self._losses = defaultdict[tuple[int, str], list[float]](list)
        """When the recent losses were noticed."""
        self._comparisons: dict[tuple[int, str], Comparison] = {}

    async def run(self) -> None:
        """Watch until cancelled. A target that hangs delays no other."""
        try:
            async with asyncio.TaskGroup() as group:
                for name in (None, *replication_settings(self._services.settings).targets):
                    group.create_task(self._watch(name), name=f"probes of {name or 'local targets'}")
        finally:
            all_witnesses(self._services).clear()  # another node sends now

    async def _watch(self, name: str | None) -> None:
        """Watch the target ``name`` on another server, or for ``None`` all target buckets of this server."""
        while True:
            await asyncio.sleep(self._interval)
            begun = monotonic()
            try:
                targets = await self._reads.targets()
                if name is None:
                    await self._local_round(targets)
                else:
                    await self._remote_round([target for target in targets if target.target == name])
            except BUSY as error:
                log.debug("will probe the replication targets again later: %r", error)
            except Exception as error:
                log.exception("probing the replication targets failed; retrying in %g s", self._interval)
                ran = monotonic() - begun
                report_crash(self._services, "replication", error, ran=ran, delay=self._interval, per="store")

    async def _local_round(self, targets: Sequence[TargetState]) -> None:
        """Check the targets on this server, and end the finished refills of all targets."""
        services = self._services
        metadata = self._services.metadata
        configured = replication_settings(services.settings).targets
        async for target in in_turns(targets):
            with suppress(MetadataDamaged):
                is_local = target.target not in configured
                bucket = await metadata.bucket(target.target) if is_local else None
                if bucket and target.identity not in ("", identity(metadata.store_id, bucket.id)):
                    self._suspect(target)
                await self._end_refill_if_sent(target)

    async def _end_refill_if_sent(self, target: TargetState) -> None:
        services = self._services
        refill = await read_refill(services, target)
        if refill is None or refill.needs_comparison:
            return
        # A new record can be a moment ahead of its walk.
        is_new = services.clock() - refill.since < 1000 * self._interval
        if is_new or not await is_sent(self._reads, target, refill.since):
            return

        # Another loss may have been recorded while the queue was read. Its record must stay.
        is_unchanged = refill == await read_refill(services, target)
        if is_unchanged:
            await write_refill(services, target, None)
            log.info("replication target %s has all versions of %s again", target.target, target.bucket_name)

    def _suspect(self, target: TargetState) -> None:
        if target.state == WORKING:  # otherwise its sender is probing it already
            self._suspects.add((target.bucket, target.target))

    async def _remote_round(self, targets: Sequence[TargetState]) -> None:
        """Check targets that have the same name. They share one probe of the bucket."""
        working = [target for target in targets if target.state == WORKING]
        usable: list[tuple[BucketRecord, TargetState]] = []
        destination = None
        async for target in in_turns(working):
            if bucket := await self._services.metadata.bucket(target.bucket_name):
                try:
                    destination = await open_destination(self._services, bucket, target.target)
                    usable.append((bucket, target))
                except ClientError:
                    self._suspect(target)
        if destination is None:
            return
        try:
            await destination.probe()
        except ClientError:
            for target in working:
                self._suspect(target)
        else:
            await self._examine_all(destination, usable)
        finally:
            remote = remote_target(self._services, targets[0].target)
            if remote is not None and not remote.is_current(destination.client):
                await destination.aclose()

    async def _examine_all(
        self, destination: Destination, usable: Sequence[tuple[BucketRecord, TargetState]]
    ) -> None:
        # All probes come first, because a comparison can take hours.
        settled = []
        for bucket, target in usable:
            if destination.identity and target.identity not in ("", destination.identity):
                self._suspect(target)
            elif target.walked is None:
                settled.append((bucket, CopyCheck(self._services, destination, target, deep=False)))
        for step in (self._probe, self._compare):
            for bucket, copies in settled:
                ACCOUNT.set(bucket.owner)
                document = await self._services.metadata.bucket_document(bucket.id, REPLICATION)
                if document is None:
                    continue
                rules = read_rules(document)
                if copies.target.target in rules.by_target:
                    await step(bucket, rules, copies)

    async def _probe(self, bucket: BucketRecord, rules: Rules, copies: CopyCheck) -> None:
        services = self._services
        target = copies.target
        witnesses = witnesses_of(services, target)
        await witnesses.load()
        try:
            lost = await _lost_witness(witnesses, rules, copies)
        except ClientError as error:
            log.debug("copies at the replication target %s cannot be probed: %s", target.target, error)
            lost = None
        if lost is not None:
            text = "replication target %s has lost copies of %s, such as %r, and is being refilled"
            log.warning(text, target.target, bucket.name, lost.key)
            await write_refill(services, target, Refill(services.clock(), needs_comparison=True))
            witnesses.clear()
            place = (target.bucket, target.target)
            now = monotonic()
            recent_losses = [at for at in self._losses[place] if now - at < FILL_PERIOD]
            self._losses[place] = [*recent_losses, now]
            self._comparisons.pop(place, None)
        await asyncio.sleep(PROBE_DELAY)

    async def _compare(self, bucket: BucketRecord, rules: Rules, copies: CopyCheck) -> None:
        services = self._services
        target = copies.target
        place = (target.bucket, target.target)
        refill = await read_refill(services, target)
        if refill is None or not refill.needs_comparison:
            return
        losses = self._losses[place]
        if losses:
            delay = FILL_DELAYS[min(len(losses), len(FILL_DELAYS)) - 1]
            if monotonic() < losses[-1] + delay:
                return
        comparison = self._comparisons.setdefault(place, Comparison(target, services.clock()))
        try:
            await comparison.run(bucket, rules, copies)
        except ClientError as error:
            text = failures.message(error)
            if text != refill.error:
                await write_refill(services, target, refill._replace(error=text))
        else:
            await write_refill(services, target, Refill(refill.since, needs_comparison=False))
            del self._comparisons[place]


async def _lost_witness(witnesses: Witnesses, rules: Rules, copies: CopyCheck) -> LedgerEntry | None:
    """A copy that is missing, and was not deleted on purpose as far as that is known. Raises ClientError."""
    start = copies.destination.start
    expiry = TargetExpiry(copies)
    due = witnesses.due()
    present = list[LedgerEntry]()
    while due:
        missing = [witness for witness in due if not await copies.has_copy(witness.key, witness.version)]
        present += [witness for witness in due if witness not in missing]
        if missing and not await _has_run_since(copies.destination, witnesses.start):
            for witness in missing:
                if not await _is_needed(witness, rules, copies):
                    continue
                absence = await expiry.absence(witness.key, witness.seq)
                if absence is not Absence.EXPIRED:
                    return witness
        due = await witnesses.older(due[-1].seq) if due[-1] in missing else ()
    # The last ones, because after a start it is not known which entry of the ledger was sent last.
    witnesses.keep(present[-2:])
    witnesses.start = start
    return None


async def _has_run_since(destination: Destination, start: str) -> bool:
    """Whether the server of a target has not stopped, so that it cannot have been restored."""
    if not start:
        return False
    identity = destination.identity
    await destination.probe()
    return (destination.start, destination.identity) == (start, identity)


async def _is_needed(witness: LedgerEntry, rules: Rules, copies: CopyCheck) -> bool:
    """Whether the source has the version, a rule covers it, and it is not being sent again."""
    target = copies.target
    place = (witness.key, witness.seq)
    standings = await copies.reads.standings(target.bucket, target.target, [place])
    standing = standings.get(place)
    if standing is None:
        return False
    is_queued = standing.work & DATA
    is_recorded_copy = standing.copy is not None and standing.copy.version == witness.version
    if is_queued or not is_recorded_copy:
        return False
    return rules.for_target(target.target, witness.key, standing.properties) is not None
