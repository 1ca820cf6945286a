"""The output of a command: a line for each finding, the summary, and the progress line."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from bleepstore.imports import IdentityResult
from bleepstore.terminal import DONE, FOUND, Line, counted, print_error, printable

from bleepstore_transfer.progress import MIB, Progress

PLANNED = ("to create", "to import", "to delete", "to set")
"""What a dry run counts. For ``--verify``, these are differences."""


class ObjectFault(Exception):
    """One object cannot be read or written. Others may still work. The message has the reason."""

    def __init__(self, text: str, *, answered: bool = True) -> None:
        """Describe a failure.

        ``answered`` says whether the other side reported it. If not, that side may be down for all objects.
        """
        super().__init__(text)
        self.answered = answered


@dataclass(slots=True)
class Tally:
    objects: int = 0
    size: int = 0


@dataclass(slots=True)
class Report:
    line: Line | None
    """``None``: nothing is printed."""
    json: bool
    progress: Progress = field(default_factory=Progress)
    counts: dict[str, int] = field(default_factory=dict)
    """Objects without problems, by kind. They have no line of their own."""
    found: dict[str, int] = field(default_factory=dict)
    """Findings, by kind."""
    omitted: int = 0
    """Settings of buckets that are not copied."""
    faulty_omissions: int = 0
    """Those of them that make the exit code 1."""
    identical: Tally | None = None
    """The objects that are the same as their source. ``None``: the command does not compare both sides."""

    @classmethod
    def silent(cls) -> Report:
        return cls(None, False)

    def count(self, kind: str, number: int = 1) -> None:
        """Count objects without problems."""
        self.counts[kind] = self.counts.get(kind, 0) + number

    def count_object(self) -> None:
        """Count an object that was checked."""
        self.progress.objects += 1

    def promise_verdict(self) -> None:
        """End the output with whether source and copy are identical. Each finding is a difference."""
        self.identical = Tally()

    def count_identical(self, size: int) -> None:
        assert self.identical is not None
        self.identical.objects += 1
        self.identical.size += size

    def add_finding(self, kind: str, bucket: str, key: str, detail: str, **more: Any) -> None:
        """Print a finding. The exit code will be 1."""
        self.found[kind] = self.found.get(kind, 0) + 1
        self._print(kind, bucket, key, detail, more)

    def add_version_finding(self, kind: str, bucket: str, key: str, version: str | None, detail: str) -> None:
        """Print a finding that names the version, if it has an id."""
        if version is None:
            self.add_finding(kind, bucket, key, detail)
        else:
            self.add_finding(kind, bucket, key, f"version {version}: {detail}", version=version)

    def add_note(
        self, kind: str, bucket: str, key: str, detail: str, *, number: int = 1, **more: Any
    ) -> None:
        """Print information that is not a problem, and does not change the exit code."""
        self.count(kind, number)
        self._print(kind, bucket, key, detail, more)

    def warn(self, text: str) -> None:
        """Clear the progress line, and write a line to standard error."""
        if self.line is not None:
            self.line.show("")
            print_error(text)

    def add_identity(self, result: IdentityResult) -> None:
        counts = self.found if result.is_problem else self.counts
        counts[result.kind] = counts.get(result.kind, 0) + 1
        if result.detail:
            self._print(result.kind, "", "", result.detail, {"identity": result.name})

    def add_omission(self, bucket: str, names: Sequence[str], remedy: str, *, is_fault: bool = False) -> None:
        """Print what is not copied of a bucket. ``is_fault``: it should be, so the exit code will be 1."""
        self.faulty_omissions += len(names) if is_fault else 0
        self.omitted += len(names)
        self._print("not copied", bucket, "", f"{', '.join(names)}: {remedy}", {"settings": names})

    def mention(self, names: Sequence[str], remedy: str) -> None:
        """After the objects, name what the command never copies. A run that copies nothing is quiet."""
        if not self.counts.keys().isdisjoint(("imported", "to import", "exported", "to export")):
            self._print("not copied", "*", "", f"{', '.join(names)}: {remedy}", {"settings": names})

    def _print(self, kind: str, bucket: str, key: str, detail: str, more: dict[str, Any]) -> None:
        if self.line is None:
            return
        detail = detail.removeprefix(f"{bucket}/{key}: ")  # errors of cloud backends have this prefix
        if self.json:
            self.line.say(json.dumps({"kind": kind, "bucket": bucket, "key": key, "detail": detail, **more}))
        else:
            name = f"{bucket}/{key}" if key else more.get("identity", bucket)
            self.line.say(f"{kind} {printable(name)}: {printable(detail)}")

    def __str__(self) -> str:
        """The summary."""
        moved = self.progress.moved
        done = [counted(self.progress.objects, "object")] + (
            [f"{moved / MIB:,.1f} MiB read"] if moved else []
        )
        done += [
            counted(number, kind.removesuffix("s"))
            if kind in ("older versions", "snapshots", "unfinished forks")
            else f"{number:,} {kind.replace('identities', 'identity') if number == 1 else kind}"
            for kind, number in self.counts.items()
        ]
        omitted = f"{self.omitted:,} not copied" if self.omitted else ""
        return f"{', '.join(done)}: {', '.join(filter(None, (_listed(self.found), omitted))) or 'clean'}"

    def progress_line(self) -> str:
        told = _listed(self.found)
        return f"{self.progress}" + (f": {told}" if told else "")

    def _differences(self) -> dict[str, int]:
        planned = {kind: self.counts[kind] for kind in PLANNED if kind in self.counts}
        omitted = {"not copied": self.faulty_omissions} if self.faulty_omissions else {}
        return self.found | planned | omitted

    def _verdict(self, identical: Tally) -> str:
        if differences := self._differences():
            return f"source and copy differ: {_listed(differences)}"
        totals = f"{counted(identical.objects, 'object')}, {counted(identical.size, 'byte')}"
        return f"source and copy are identical: {totals}"

    def finish(self, *, whole: bool = True, has_failed: bool = False) -> int:
        """Print the summary and return the exit code. ``whole``: the command was not interrupted."""
        identical = self.identical if whole else None
        differs = identical is not None and self._differences()
        totals = {"objects": self.progress.objects, "bytes_read": self.progress.moved}
        if self.line is not None and self.json:
            omitted = {"not copied": self.omitted} if self.omitted else {}
            ended = totals | self.counts | self.found | omitted
            if identical is not None:
                ended["identical"] = not self._differences()
                ended |= {"verified_objects": identical.objects, "verified_bytes": identical.size}
            self.line.say(json.dumps({"kind": "summary", **({} if whole else {"cut_off": True}), **ended}))
        elif self.line is not None:
            summary = str(self) if whole and not differs else str(self).removesuffix(": clean")
            self.line.say(f"{summary}: failed" if has_failed else summary)
            if identical is not None:
                self.line.say(self._verdict(identical))
        return FOUND if self.found or self.faulty_omissions or differs else DONE


def _listed(counts: dict[str, int]) -> str:
    return ", ".join(f"{number:,} {kind}" for kind, number in counts.items())
