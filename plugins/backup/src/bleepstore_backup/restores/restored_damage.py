"""What a restore prints and records about the objects that its backup does not have intact."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from typing import NamedTuple

from bleepstore.backups.found_damage import describe_holder, record_damaged_blobs
from bleepstore.exchange import Services
from bleepstore.metadata import Holder
from bleepstore.terminal import counted

from bleepstore_backup.blobs import BlobCopy
from bleepstore_backup.restores.missing_inline import SavedDatabases, last_intact


class RestoredDamage(NamedTuple):
    blobs: Sequence[str] = ()
    holders: Sequence[Holder] = ()
    intact_in: Mapping[str, str] = {}
    """The last backup that has a blob intact, by the name of the blob."""

    @classmethod
    async def of(cls, copy: BlobCopy, saved: SavedDatabases) -> RestoredDamage:
        """Collect the damage that a copy has found. Raises CommandFailed, and the errors of ``failures``."""
        return cls([*copy.faulty_blobs], copy.damaged, await last_intact(copy.faulty_inline, saved))

    def lines(self, backup: str, command: str) -> Iterator[str]:
        """Lines that list the unreadable objects, and say how to get them back.

        ``backup`` is the name of the restored backup. ``command`` is ``restore --missing`` for the new store.
        """
        if not (objects := {*map(describe_holder, self.holders)}):
            return
        yield f"{counted(len(objects), 'object')} in {backup} cannot be read:"
        lines = {f"  {describe_holder(holder)}: {self._place_of(holder)}": None for holder in self.holders}
        yield from lines
        if self.intact_in:
            yield "To restore the intact copies, run:"
        else:
            yield "If you can put their files back into the backup, run:"
        yield f"  {command}"

    def _place_of(self, holder: Holder) -> str:
        if backup := self.intact_in.get(holder.blob):
            return f"{backup} has the most recent intact copy"
        return "no intact copy was found"

    async def record(
        self, open_store: Callable[..., AbstractAsyncContextManager[Services]], backup: Sequence[str]
    ) -> None:
        """Record the damaged objects as problems of the new store.

        The new store knows no backup yet, so ``backup`` has the arguments that name it in remedies.
        """
        if not self.blobs:
            return
        async with open_store(shared=True) as services:
            await record_damaged_blobs(services, self.blobs, "the backup had no intact data")
            for problem in services.problems.recorded("damaged-object"):
                remedy = problem.remedy.replace(" BACKUP --missing", f" {shlex.join(backup)} --missing")
                services.problems.record(replace(problem, remedy=remedy))
