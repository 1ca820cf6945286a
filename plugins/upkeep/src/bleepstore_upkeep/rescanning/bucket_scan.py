"""Compares one bucket of a watched backend with its rows, and adopts the differences.

Both sides come in the order of the keys, so only a page of each is in memory. A difference is only a
suspicion: ``adopt_file`` asks the backend again, and the engine refuses a row that has changed since.
The rows of missing files are deleted in a later step, because the files may have been moved.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataDamaged, Reason, Refused
from bleepstore.objects.gateway.foreign_files import MAX_BATCHED, Reading, adopt_file
from bleepstore.objects.gateway.hidden_rows import excluded_part
from bleepstore.pacer import Pacer
from bleepstore.storage import NotMounted, StorageFault, Unavailable
from bleepstore.storage.native import UpstreamObject
from bleepstore.storage.watched import Seen, Skipped, WatchedBackend
from bleepstore.upkeep.findings import INVALID_KEY, NO_RIGHT, UNREACHABLE, is_key
from bleepstore.upkeep.upstream_listing import gateway_of

from bleepstore_upkeep.rescanning.moved_files import MissingRows
from bleepstore_upkeep.rescanning.scan_round import MAX_SKIPPED, Round

ROWS = 2000
"""Rows in a page."""
BATCH = 256
"""Differences that are adopted together, so that they share commits."""


class _VanishedError(Exception):
    """A file that the walk has seen is gone."""


class _KeepingRows(Reading):
    """A reading with which ``adopt_file`` deletes no row."""

    async def stat(self, name: str) -> UpstreamObject | None:
        upstream = await super().stat(name)
        if upstream is None:
            raise _VanishedError
        return upstream


@contextlib.contextmanager
def _unless_bucket_is_deleted() -> Iterator[None]:
    try:
        yield
    except Refused as refused:
        if refused.reason is not Reason.NO_SUCH_BUCKET:
            raise


def _is_older_form(token: str, seen: Seen) -> bool:
    """Whether a small file has the token of 0.5, without ``+``. Its row stays, so it is not read again."""
    return seen.size <= MAX_BATCHED and token == seen.token.partition("+")[0]


class BucketScan:
    def __init__(self, services: Services, bucket: BucketRecord, current: Round, *, is_first: bool) -> None:
        # With ``is_first``, files are adopted even if they are still being written.
        gateway = gateway_of(services)
        assert gateway is not None
        assert isinstance(gateway.storage, WatchedBackend)
        self._services = services
        self._engines = gateway.engines
        self._storage = gateway.storage
        self._bucket = bucket
        self._round = current
        self._is_first = is_first
        self._reading: Reading = _KeepingRows(self._storage, current.budget)
        self._pacer = Pacer.of(services)
        self._differences: list[tuple[str, int, int]] = []
        """Keys, each with the seq of its row or 0, and its size."""
        self._is_complete = True
        self.has_missing = False
        """Whether a row has no file."""
        self.has_waiting = False
        """Whether a file or a row was left for a later round."""

    async def run(self, missing: MissingRows | None = None) -> bool:
        """Adopt new and changed files, and add the rows without a file to ``missing``.

        Returns ``False`` if the engine or the backend was too busy for a difference. Raises StorageFault for
        the whole bucket, and the errors of the engine.
        """
        with _unless_bucket_is_deleted():
            await self._compare(missing)
        return self._is_complete

    async def delete(
        self, missing: MissingRows, oldest_listing: float, only: MissingRows | None = None
    ) -> bool:
        """Delete the rows whose files are still missing, and that wait for no new key. Raises as ``run``.

        If ``only`` is given, a row must also be in that set. Returns whether no row waits.
        """
        self._reading = Reading(self._storage, self._round.budget)
        current = self._round
        with _unless_bucket_is_deleted():
            async for page in self._rows():
                for key, size, _, seq in page:
                    if seq not in missing or current.is_hidden(f"{self._bucket.name}/{key}"):
                        continue
                    may_have_moved = current.new_keys.keeps(key, size, oldest_listing)
                    is_newly_missing = only is not None and seq not in only
                    if may_have_moved or is_newly_missing:
                        self.has_waiting = True
                    else:
                        self._differences.append((key, seq, size))
                await self._adopt_differences()
        return self._is_complete and not self.has_waiting

    async def _compare(self, missing: MissingRows | None) -> None:
        pages = self._rows()
        new_keys = self._round.new_keys
        rows = iter(await anext(pages))
        row = next(rows, None)
        async for files in self._files():
            for seen in files:
                # Take the rows up to the key of this file. The last `seen` is None, and takes all the rest.
                while row is not None and (seen is None or row[0] <= seen.key):
                    key, size, token, seq = row
                    row = next(rows, None)
                    if row is None:
                        rows = iter(await anext(pages))
                        row = next(rows, None)

                    if seen is not None and key == seen.key:
                        if seq > new_keys.known_seq:
                            new_keys.note_row(key, size, seq)
                        has_changed = token != seen.token or size != seen.size
                        if has_changed and not _is_older_form(token, seen):
                            self._note_file(seen, seq)
                        break

                    # The walk has not seen a file for this row.
                    if self._storage.is_excluded(f"{self._bucket.name}/{key}"):
                        self._note_excluded(key)
                    elif missing is not None and not self._round.is_hidden(f"{self._bucket.name}/{key}"):
                        missing.add(self._bucket.id, seq)
                        self.has_missing = True
                else:  # no row has the key of this file
                    if seen is not None:
                        self._note_file(seen, 0)
                if len(self._differences) >= BATCH:
                    await self._adopt_differences()
        await self._adopt_differences()

    async def _files(self) -> AsyncIterator[list[Seen] | list[None]]:
        """Yield pages of files, and at the end ``None``, which sorts after all keys."""
        async for page in self._storage.scan(self._bucket.name):
            files = []
            for entry in page:
                if isinstance(entry, Skipped):
                    self._round.skip(entry)
                    continue
                files.append(entry)
                if not entry.is_readable:
                    self._round.skip(Skipped("unreadable", f"{self._bucket.name}/{entry.key}", NO_RIGHT))
            self._round.count_page(self._bucket.id, len(files), getattr(page, "folders", 0))
            yield files
            await self._pace()
        yield [None]

    async def _rows(self) -> AsyncIterator[list[tuple[str, int, str, int]]]:
        """Yield pages of rows, and at the end an empty one."""
        read = self._services.metadata.upstream_states
        after = ""
        while page := await read(self._bucket, after=after, limit=ROWS):
            yield list(page)
            after = page[-1][0]
            await self._pace()
        yield []

    async def _pace(self) -> None:
        with self._round.not_comparing():
            await self._pacer.pace()

    def _note_excluded(self, key: str) -> None:
        name = self._bucket.name
        known = self._round.excluded
        self._round.hiding.add(self._bucket.id)
        if len(known) < MAX_SKIPPED and not f"{name}/{key}".startswith(tuple(known)):
            known.append(f"{name}/{excluded_part(self._storage, name, key)}")

    def _note_file(self, seen: Seen, seq: int) -> None:
        path = f"{self._bucket.name}/{seen.key}"
        dialect = self._services.dialect
        if not is_key(seen.key):
            self._round.skip(Skipped("unusable", path, INVALID_KEY))
        elif dialect is not None and dialect.stored_key(seen.key) != seen.key:
            self._round.skip(Skipped("unusable", path, UNREACHABLE))
        elif (
            self._is_first
            or self._round.is_stable(path, seen, self._services.clock())
            or (not seq and self._round.new_keys.is_awaited(seen.key, seen.size))
        ):
            self._differences.append((seen.key, seq, seen.size))
        else:
            self.has_waiting = True
            if not seq:
                self._round.new_keys.note_unlisted(seen.key, seen.size)

    async def _adopt_differences(self) -> None:
        differences = self._differences
        self._differences = []
        while differences:
            count = max(int(BATCH * self._pacer.scale**2), 1)
            batch = differences[:count]
            differences = differences[count:]
            with self._round.not_comparing():
                names = [self._storage.name_of(self._bucket.name, key) for key, _, _ in batch]
                await self._reading.prepare(names)
                results = await asyncio.gather(
                    *(self._adopt(key, seq) for key, seq, _ in batch), return_exceptions=True
                )
            self._round.budget = self._reading.budget
            new_keys = self._round.new_keys
            for (key, seq, size), result in zip(batch, results, strict=True):
                if isinstance(result, BaseException):
                    raise result
                has_damaged_row = result is None
                if seq or has_damaged_row:
                    continue  # the key is not new
                if result:
                    new_keys.note_adopted(key, size)
                else:
                    new_keys.note_unlisted(key, size)
                    self.has_waiting = True
            await self._pace()

    async def _adopt(self, key: str, seq: int) -> bool | None:
        """Adopt the file of a key, and return whether that was done.

        Returns ``None`` for a key with a damaged row. Its file is not new, so no row must wait for it.
        """
        bucket = self._bucket
        current = self._round
        is_adopted = False
        try:
            name = self._storage.name_of(bucket.name, key)
            is_adopted = await adopt_file(
                self._engines,
                name,
                bucket=bucket.id,
                key=key,
                seq=seq,
                owner=bucket.owner,
                reading=self._reading,
            )
            current.adopted += is_adopted
        except _VanishedError:
            pass  # the next walk finds its row without a file
        except NotMounted:
            current.failures += 1  # the walk reports the folder
        except MetadataDamaged:  # the engine has recorded the problem
            current.failures += 1
            return None
        except (MetadataBusy, Unavailable):
            current.failures += 1
            self._is_complete = False
        except StorageFault as fault:
            current.failures += 1
            path = f"{bucket.name}/{key}"
            current.skip(Skipped("unreadable", path, str(fault).removeprefix(f"{path}: ")))
        return is_adopted
