"""The problems of a node with the cluster's log, for ``bleepstore status``."""

from __future__ import annotations

from collections.abc import Iterator

from bleepstore.problems import Problem
from bleepstore.sqlite.integrity import is_damage

from bleepstore_metadata_raft.log import Log
from bleepstore_metadata_raft.log_recovery import CONTESTED, SET_ASIDE, LogRecovery
from bleepstore_metadata_raft.node_identity import IdTaken, Removed
from bleepstore_metadata_raft.replica import Diverged
from bleepstore_metadata_raft.writer import LogWriter

STOPPED = "The node answers no requests"
NEW_LOG_FOLDER = (
    "If another program uses its ports, stop that program. Otherwise stop this node, delete the directory "
    "metadata.db-log next to its database, and start it."
)
OTHER_FAILURE = (
    "If other nodes have a newer release, upgrade this node. Otherwise check its disk, then stop it, move "
    "metadata.db* out of its data directory, and start it."
)


def stop_problems(writer: LogWriter, recovery: LogRecovery) -> Iterator[Problem]:
    """The reason why the node does not follow the log, if there is one."""
    if writer.failure is not None:
        yield _failure(writer.failure)
    elif recovery.reason:
        kind = "metadata-diverged" if recovery.reason == CONTESTED else "log-shortened"
        yield _stop(kind, f"{STOPPED}: {recovery.reason}.", _sentence(recovery.remedy))
    elif recovery.lacks_source and (need := writer.follower.need) and not is_damage(need):
        text = f"The node needs the metadata of another node, and none is in service: {need}."
        remedy = "Start all nodes. If none enters service, run `bleepstore cluster restart-log`."
        yield Problem(kind="log-unreadable", severity="critical", text=text, remedy=remedy)


def server_problems(log: Log | None) -> Iterator[Problem]:
    """A problem if the log server of the node ends after each start."""
    if log is not None and log.crash:
        text = f"The log server of this node ends after each start, and keeps no copy: {log.crash}."
        yield Problem(kind="log-server-failing", severity="critical", text=text, remedy=NEW_LOG_FOLDER)


def _failure(error: Exception) -> Problem:
    if isinstance(error, Diverged):
        text = f"{STOPPED}: its metadata differs from that of most other nodes."
        return _stop("metadata-diverged", text, _sentence(SET_ASIDE))
    if isinstance(error, Removed | IdTaken):
        reason, _, remedy = str(error).partition("; ")
        return _stop("node-stopped", f"{STOPPED}: {reason}.", _sentence(remedy))
    return _stop("node-stopped", f"{STOPPED}, as it cannot apply the cluster's log: {error}.", OTHER_FAILURE)


def _stop(kind: str, text: str, remedy: str) -> Problem:
    return Problem(kind=kind, severity="critical", text=text, remedy=remedy, fails_requests=True)


def _sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
