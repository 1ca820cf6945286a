"""Completes the commands in remedies and refusals, so that they run as printed.

A message names a command in backticks, without the paths of the store. The process that knows them adds the
data directory, the place of the last backup, ``--config`` and, if necessary, ``--endpoint`` and
``--key-file``.

See ``specs/server/problems.md``.
"""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import pairwise, takewhile
from pathlib import Path

from bleepstore.interprocess.system import command_line
from bleepstore.optional.parts import FEATURES
from bleepstore.problems import BackupRun
from bleepstore.settings import Settings

PROGRAM = "bleepstore"
DIRECTORY = "DIR"
BACKUP = "BACKUP"
URL = "URL"
STORE_COMMANDS = {
    **dict.fromkeys(("serve", "status", "scrub", "rekey", "key rotate", "rescan", "compact"), 0),
    **dict.fromkeys(("disks", "disks list", "cluster status", "cluster join", "cluster restart-log"), 0),
    **dict.fromkeys(("backup", "restore", "salvage", "import", "export"), 1),
    **dict.fromkeys(("disks add", "disks drain", "disks forget", "cluster drain", "cluster remove"), 1),
    **dict.fromkeys(("cluster leave", "cluster rescue-log", "cluster finish-upgrade"), 0),
    "backups list": 1,
    "backups check": 1,
    "backups remove": 2,
}
"""The commands whose first argument is the data directory, each with its number of further arguments."""
SERVER_COMMANDS = {"admin", "alerts", "trace", "user"}.union(*(part.commands for part in FEATURES))
"""The commands that connect to a running server. They have ``--config`` and ``--endpoint``."""
_WITH_KEY = ("backup", "backups", "restore", "salvage")
"""These commands need the key of the backups if an argument is a URL."""
_ADDRESS = ("server.host", "server.port", "server.tls.certificate")
_COMMAND = rf"`{PROGRAM} ([^`]+)`"


@dataclass(frozen=True, slots=True, kw_only=True)
class PrintedCommands:
    """The arguments with which commands find one store and its server."""

    directory: str | None = None
    """``""`` if the configuration locates the store. ``None`` if it is unknown."""
    config: str = ""
    endpoint: str = ""
    """The server's address, if the configuration file does not have it."""
    backup: str = BACKUP
    """The folder of the last backup."""
    target: Sequence[str] = ()
    """The URL of a later backup, and the option for its key."""
    url: str = URL
    """The backups that the running command was given."""
    key_file: str = ""
    """The key file of these backups, unless the configuration file names it."""
    is_node: bool = False
    has_local_storage: bool = True
    has_directory: bool = field(default=True, compare=False)
    """False if the data directory does not exist, as before a restore or on an operator's machine."""

    @classmethod
    def of(
        cls, settings: Settings, runs: Iterable[BackupRun] = (), url: str = "", key_file: Path | None = None
    ) -> PrintedCommands:
        """Find the arguments that commands for this store need.

        ``runs``: the recorded backups of this node. ``url`` and ``key_file`` are from the command line.
        """
        file = settings.server.configuration_file
        sources = (settings.sources[name] for name in _ADDRESS if name in settings.sources)
        is_in_file = all(source != "command line" and source not in os.environ for source in sources)
        endpoint = "" if is_in_file else settings.server.url
        backup, target = _last_backups(runs)
        section = settings.sections.get("backup")
        is_node = settings.metadata.engine != "sqlite"
        if key_file is None and (is_node or ":" not in settings.sources.get("backup.key_file", "")):
            key_file = getattr(section, "key_file", None)
        configured = str(getattr(section, "to", None) or "")
        if backup == BACKUP and not target and configured:  # a restored store has made no backup yet
            target = (configured,)
        directory = _directory(settings)
        return cls(
            directory=directory,
            config=file,
            endpoint=endpoint,
            backup=backup,
            target=target,
            url=url or configured or URL,
            key_file="" if key_file is None else str(key_file.absolute()),
            is_node=is_node,
            has_local_storage=settings.storage.backend == "local",
            has_directory=Path(directory).is_dir(),
        )

    def complete(self, text: str) -> str:
        """The text with complete commands. Completing it again changes nothing."""
        return re.sub(_COMMAND, self._completed, text) if f"`{PROGRAM} " in text else text

    def _completed(self, match: re.Match[str]) -> str:
        try:
            words = shlex.split(match[1])
        except ValueError:
            return match[0]
        if words and {"--help", "--config", "--endpoint"}.isdisjoint(words):
            words = self._with_key(self._with_arguments(self._with_url(words)))
        return f"`{command_line((_program(), *words))}`"

    def _with_url(self, words: list[str]) -> list[str]:
        if words[0] != "backups" or self.url == URL:
            return words
        if words[1:] in ([], ["list"], ["check"]):
            words = ["backups", *(words[1:] or ["list"]), URL]
        return [self.url if word == URL else word for word in words]

    def _with_key(self, words: list[str]) -> list[str]:
        needs_key = words[0] in _WITH_KEY and any("://" in word for word in words)
        if not (self.key_file and needs_key) or "--key-file" in words:
            return words
        at = words.index("--config") if "--config" in words else len(words)
        return [*words[:at], "--key-file", self.key_file, *words[at:]]

    def _with_arguments(self, words: list[str]) -> list[str]:
        config = ["--config", self.config] if self.config else []
        if words[0] in SERVER_COMMANDS:
            return [*words, *config, *(("--endpoint", self.endpoint) if self.endpoint else ())]
        length = 2 if " ".join(words[:2]) in STORE_COMMANDS else 1
        name = words[:length]
        rest = words[length:]
        is_without_source = name == ["import"] and rest[-1:] == [DIRECTORY]
        if is_without_source and self.directory is not None:
            return [*name, *rest[:-1], *filter(None, [self.directory]), *config]
        needed = STORE_COMMANDS.get(" ".join(name))
        given = len(list(takewhile(lambda word: not word.startswith("-"), rest)))
        if needed is None or given < needed:  # it is only mentioned
            return words
        if name in (["restore"], ["salvage"]) and BACKUP in rest and self.target:
            rest = [*(self.target[0] if word == BACKUP else word for word in rest), *self.target[1:]]
        if name in (["restore"], ["salvage"]):
            rest = [self.backup if word == BACKUP else word for word in rest]
        directory = [DIRECTORY] if self.directory is None else [self.directory] if self.directory else []
        asks_nodes = name[0] == "cluster" and name[1] not in ("join", "leave")
        if (name[0] == "backups" or asks_nodes) and not self.has_directory:
            directory = []
        if name == ["restore"] and self.is_node and self.has_local_storage and "--missing" not in rest:
            config = []  # local files can be restored only for a single server
        if given > needed:
            rest = [*directory, *rest[1:]] if rest[0] == DIRECTORY else rest
        elif self.directory is None and name == ["status"]:
            config += ("--endpoint", self.endpoint) if self.endpoint else ()
        else:
            rest = [*directory, *rest] if needed else [*rest, *directory]
        return [*name, *rest, *config]


def _directory(settings: Settings) -> str:
    """The absolute ``DIR`` of commands. Empty if the database and the objects are not in one directory."""
    database = getattr(settings.sections.get(f"metadata.{settings.metadata.engine}"), "path", None)
    if not isinstance(database, Path) or database.name != "metadata.db":
        return ""
    local = settings.sections.get("storage.local") if settings.storage.backend == "local" else None
    is_together = local is None or local.root_dir == database.parent / "objects"
    return str(database.parent.absolute()) if is_together else ""


def _last_backups(runs: Iterable[BackupRun]) -> tuple[str, Sequence[str]]:
    """The values of ``backup`` and ``target``, from the complete backups that have not ended."""
    from bleepstore.monitoring.backup_history import BackupHistory

    history = BackupHistory(runs)
    usable = [run for run in reversed(history.complete) if not history.has_ended(run)]
    usable = usable or history.last_backups()[::-1]  # these have damaged objects
    folder = next((run.place for run in usable if not run.number), BACKUP)
    if not usable or not usable[0].number:
        return folder, ()
    key = next((pair for pair in pairwise(shlex.split(usable[0].command)) if pair[0] == "--key-file"), ())
    return folder, (usable[0].place, *key)


def _program() -> str:
    """The name of the program, or its path if a shell would not find it."""
    path = os.path.abspath(sys.argv[0]) if sys.argv else ""  # noqa: PTH100 - Path.absolute keeps ".."
    if not path.endswith(f"/{PROGRAM}"):
        return PROGRAM
    is_found = any(os.access(f"{folder}/{PROGRAM}", os.X_OK) for folder in os.get_exec_path() if folder)
    return PROGRAM if is_found else path
