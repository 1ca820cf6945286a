"""Problems: the one list that tells an operator whether the store is safe. See ``specs/server/problems.md``.

A problem gets on the list in one of two ways:

- A ``plugin.ProblemCheck`` returns it for as long as it exists, such as a disk that is nearly full.
- Any process records it with :meth:`Problems.record` when it happens, such as a read that finds damage.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import json
import logging
import os
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, fields, replace
from pathlib import Path
from typing import Any, Literal, TypeAlias

from bleepstore._values import HashableValue
from bleepstore.interprocess.status_files import write_status_file
from bleepstore.storage.disks import DiskStatus

Severity: TypeAlias = Literal["warning", "critical"]
"""``critical``: data is lost or damaged, or requests fail. ``warning``: that will happen unless an operator
acts, or background work is not done."""
FileState: TypeAlias = Literal["counting", "fetching", "complete", "incomplete"]
"""Whether a node has the files that it should have. ``incomplete``: copies are missing, and waiting does not
help."""

MAX_RECORDS = 100
"""Maximum number of recorded problems of one kind. All further ones share the subject :data:`MORE`."""
MORE = "more"
"""The subject of a problem that stands for several others."""
BACKED_UP = Path("status", "backed-up")
"""This file, next to a gateway's database, has the time at which its last backup started."""
_RETRY_SECONDS = 5.0

log = logging.getLogger("bleepstore.problems")


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Problem(HashableValue):
    """Something that an operator must fix. Only administrators see it, but it must contain no secret."""

    kind: str
    """Lower-case words with hyphens, such as ``disk-full``. It is a label of the gauge."""
    subject: str = ""
    """Tells problems of one kind apart, such as the name of a target. It stays the same while they last."""
    severity: Severity
    text: str
    """What is wrong and what follows from it, in whole sentences."""
    remedy: str
    """The command or step that fixes it, in whole sentences."""
    since: int = 0
    """Milliseconds since 1970. 0: the time when it was first reported."""
    is_loss: bool = False
    """It has happened and cannot be fixed. Record it: it stays until the operator acknowledges it."""
    fails_requests: bool = False
    """Requests to this node fail. The node is not ready while another node does not have this problem."""
    state: str = ""
    """What the reporter of a recorded problem needs to find out whether it is fixed. It is never shown."""

    @property
    def id(self) -> str:
        """The name of the problem: ``KIND`` or ``KIND:SUBJECT``."""
        return f"{self.kind}:{self.subject}" if self.subject else self.kind


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class BackupRun(HashableValue):
    """One run of ``bleepstore backup``. Times are milliseconds since 1970."""

    place: str
    """The URL of the target, or the absolute path of the folder without symbolic links."""
    began: int
    finished: int = 0
    """0 while it runs, and if it was killed."""
    outcome: Literal["running", "complete", "failed", "ended"] = "running"
    """``ended``: the operator has said that backups to this place, and to those below it, have ended."""
    failure: str = ""
    command: str = ""
    """A command line that updates this backup."""
    store: str = ""
    """The id of the store. Empty if the run failed before it was known."""
    same_disk: bool | None = None
    """Whether the backup is lost with a disk of the store. ``None`` if that is unknown."""
    file_system: str = ""
    """``store``, ``root`` or ``other``. Empty if the run failed before it accepted the place."""
    mount_point: str = ""
    metadata_only: bool = False
    """It has no blobs, because the storage backend is not ``local``."""
    every: int = 0
    """The setting ``backup.every``, if the server has started the run."""
    number: int = 0
    """The number of the newest backup at a URL after the run. This and later fields are only for URLs."""
    newest: int = 0
    """The time of that backup. It is before ``began`` if the store has not changed."""
    seq: int = 0
    """The number of the last change that is in that backup."""
    copy_time: int = 0
    """How long it took to copy and hash the database."""
    checked: int = 0
    """When the files of the target were last checked. 0: never."""
    findings: str = ""
    """What that check has found, as a sentence."""
    check_summary: str = ""
    """What that check has compared and read."""
    resent: str = ""
    """Sentences about the files that had to be sent again in the last days."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class BackupSchedule(HashableValue):
    """The backups that a server is configured to make. Times are milliseconds."""

    place: str
    """The URL of the target."""
    every: int
    started: int
    """When the server has started."""
    command: str = ""
    """A command line that makes a backup now."""
    mark: str | None = None
    """A text that is equal on the nodes of a cluster that see the same backup folder."""
    confirmed: int = 0
    """When the server last found the store unchanged since its newest backup, without a run."""
    sent_bytes: int = 0
    """The bytes that the run in progress has sent."""
    at: str = ""
    """The time of day of the runs in the server's time zone, if it is set."""
    next_run: int = 0
    """When the next run is due; 0 during a run, and if another node has the task."""

    def pause_after(self, run: BackupRun | None) -> int:
        """The pause is ``every``, or 20 times the run's time to copy and hash the database if longer."""
        return max(self.every, 0 if run is None else 20 * run.copy_time)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class NodeStatus(HashableValue):
    """The state of a single server, or of one node of a cluster. Times are milliseconds since 1970."""

    node: str = ""
    """Empty without a cluster."""
    answers: bool = True
    """Whether the node answers. If not, ``problems`` has the reason and the other values are unknown."""
    problems: Sequence[Problem] = ()
    disk_bytes: int | None = None
    """The size of the metadata's disk or of all disks for objects, whichever has less free space."""
    disk_free_bytes: int | None = None
    last_backup: int | None = None
    last_scrub: int | None = None
    storage_bytes: int | None = None
    """The capacity for objects: the size of their disks together. A missing disk does not count.

    ``None`` in a gateway.
    """
    storage_free_bytes: int | None = None
    """The free space on the disks for objects."""
    disks: Sequence[DiskStatus] = ()
    """The result of ``StorageBackend.disks``: empty with one disk."""
    backups: Sequence[BackupRun] = ()
    """The recorded runs of ``bleepstore backup`` on this node, oldest first."""
    weight: int | None = None
    """This and the following values are set by :meth:`OtherNodes.with_shares`."""
    zone: str = ""
    share: float | None = None
    """The part of all copies of files that it should hold, from 0 to 1."""
    suggested_weight: int | None = None
    """Set if the cluster could store much more with other weights."""
    alerts: Sequence[str] = ()
    """The URLs of the section ``alerts`` that the node has: ``url``, ``heartbeat_url``."""
    backup_schedule: BackupSchedule | None = None
    """The node's schedule of backups."""
    last_alert: int = 0
    """When the node last sent an alert or a test. 0: not since its start."""
    alert_failure: str = ""
    """Why that message did not arrive."""
    checksum_progress: float | None = None
    """The part of its rows of metadata that have checksums, 0 to 1, if it is known."""
    machine: str = ""
    """A text that is equal on the nodes that share a machine. Empty if it is unknown."""

    def to_json(self) -> dict[str, Any]:
        """The status as a JSON object for other processes and nodes."""
        return asdict(self)

    @classmethod
    def from_json(cls, document: Mapping[str, Any]) -> NodeStatus:
        """The reverse of :meth:`to_json`. Members of later releases are ignored."""
        problems = [Problem(**_known(Problem, problem)) for problem in document["problems"]]
        disks = tuple(DiskStatus(**_known(DiskStatus, disk)) for disk in document.get("disks", ()))
        backups = tuple(BackupRun(**_known(BackupRun, run)) for run in document.get("backups", ()))
        document = {**document, "alerts": tuple(document.get("alerts", ()))}
        if schedule := document.get("backup_schedule"):
            document["backup_schedule"] = BackupSchedule(**_known(BackupSchedule, schedule))
        return cls(**{**_known(cls, document), "problems": problems, "disks": disks, "backups": backups})


class OtherNodes(ABC):
    """Connects the lists of the nodes of a cluster. The methods work in every process of a node."""

    @abstractmethod
    async def statuses(self) -> Sequence[NodeStatus]:
        """The result of :attr:`Problems.own_status` of each other member, within 10 seconds.

        A member that does not answer has ``answers=False`` and a problem that says so.
        """

    @abstractmethod
    async def acknowledge(self, name: str) -> Sequence[str]:
        """Call :meth:`Problems.acknowledge` on each other member that answers. Returns all their results."""

    def with_shares(self, nodes: Sequence[NodeStatus]) -> Sequence[NodeStatus]:
        """The statuses of all members in the same order, with their weights, zones and shares."""
        return nodes

    async def own_files(self) -> FileState:
        """Whether this node has received its files from the others, within 3 seconds."""
        return "complete"


class Problems:
    """The recorded problems of a node: ``Services.problems``. Every process and command can use them.

    Each is a small file in ``status/`` next to the database, so it is kept when the server restarts.
    """

    other_nodes: OtherNodes | None = None
    """The plugin of a cluster sets it in ``bleepstore_start``."""
    own_status: Callable[[], Awaitable[NodeStatus]] | None = None
    """Runs the checks of this node now. The server sets it; call it in the process with the writer role."""
    backup_schedule: BackupSchedule | None = None
    """The plugin that makes backups sets it, in the process with the writer role."""

    def __init__(self, directory: Path | None = None) -> None:
        """Keep the records next to the database in ``directory``, or only in memory if it is ``None``."""
        self._directory = None if directory is None else directory / "status"
        self._unwritten: dict[str, Any] = {}
        """Documents that are not on the disk, by file name."""
        self._retry: asyncio.TimerHandle | None = None

    def record(self, problem: Problem) -> None:
        """Keep a problem until it is resolved or acknowledged. It replaces one with the same id.

        This writes and syncs a file if the problem has changed, so do not call it often with a new text. It
        raises nothing: on a full disk the record waits in memory.
        """
        name = _file_name(problem.kind, problem.subject)
        existing = self._read(name)
        if existing is None and len(self._names(problem.kind)) >= MAX_RECORDS:
            text = f"There are more than {MAX_RECORDS} problems of this kind, and the others are not listed."
            problem, name = replace(problem, subject=MORE, text=text), _file_name(problem.kind, MORE)
            existing = self._read(name)
        since = (existing or {}).get("since") or problem.since or time.time_ns() // 1_000_000
        if (document := asdict(replace(problem, since=since))) != existing:
            self._write(name, document)

    def recorded(self, kind: str = "") -> Sequence[Problem]:
        """The recorded problems of a kind, or of all kinds."""
        documents = filter(None, map(self._read, self._names(kind)))
        return [Problem(**_known(Problem, document)) for document in documents]

    def resolve(self, kind: str, subject: str = "") -> None:
        """Remove a recorded problem that is fixed, if it exists."""
        name = _file_name(kind, subject)
        self._unwritten.pop(name, None)
        if self._directory is not None:
            with contextlib.suppress(OSError):
                (self._directory / name).unlink()

    def acknowledge(self, name: str) -> Sequence[str]:
        """Remove the losses with this id or kind, or all losses for ``all``. Returns their ids."""
        losses = [loss for loss in self.recorded() if loss.is_loss and name in (loss.id, loss.kind, "all")]
        for loss in losses:
            self.resolve(loss.kind, loss.subject)
        return [loss.id for loss in losses]

    def _names(self, kind: str) -> Sequence[str]:
        names = set(self._unwritten)
        if self._directory is not None:
            with contextlib.suppress(OSError):
                names.update(os.listdir(self._directory))  # noqa: PTH208
        prefix = f"problem.{kind}." if kind else "problem."
        return sorted(name for name in names if name.startswith(prefix) and name.endswith(".json"))

    def _read(self, name: str) -> dict[str, Any] | None:
        document = self._unwritten.get(name)
        if document is None and self._directory is not None:
            with contextlib.suppress(OSError, ValueError):
                document = json.loads((self._directory / name).read_bytes())
        needed = {"kind", "severity", "text", "remedy"}
        return document if isinstance(document, dict) and needed <= document.keys() else None

    def _write(self, name: str, document: Mapping[str, Any]) -> None:
        self._unwritten[name] = document
        self._flush()

    def _flush(self) -> None:
        if self._directory is None:
            return
        if self._retry is not None:
            self._retry.cancel()
        try:
            for name, document in list(self._unwritten.items()):
                write_status_file(self._directory / name, json.dumps(document).encode())
                self._unwritten.pop(name, None)
        except OSError as error:
            log.debug("%s cannot be written now: %s", self._directory, error)
            with contextlib.suppress(RuntimeError):  # no event loop
                self._retry = asyncio.get_running_loop().call_later(_RETRY_SECONDS, self._flush)


def _file_name(kind: str, subject: str) -> str:
    return f"problem.{kind}.{hashlib.sha256(subject.encode(errors='replace')).hexdigest()[:16]}.json"


def _known(cls: Any, document: Mapping[str, Any]) -> dict[str, Any]:
    return {field.name: document[field.name] for field in fields(cls) if field.name in document}
