"""The jobs of the admin calls for backups, as the templates and ``static/jobs.js`` need them."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from bleepstore.terminal import counted, format_bytes

from bleepstore_console.server.protection import parsed_time

Json = Mapping[str, Any]
BUSY = ("waiting", "running", "cancelling")
RESULT_AGE = timedelta(hours=1)
"""The page shows a result for this long. An older one may say wrong things about the store."""


def shown_job(job: Json | None) -> Json | None:
    """The job with ``is_busy``, and with the members that the script follows."""
    if job is None:
        return None
    is_busy = job["state"] in BUSY
    progress = job["progress"] or {}
    return {
        **job,
        "is_busy": is_busy,
        "finished": parsed_time(job["finished"]),
        "stage": "busy" if is_busy else job["state"],
        "progress": "Cancelling." if job["state"] == "cancelling" else _progress_text(progress),
        "done": progress.get("done", 0),
        "total": progress.get("total") or 0,
    }


def age(job: Json | None) -> timedelta:
    """The time since the end of a result of :func:`shown_job`."""
    now = datetime.now(UTC)
    return timedelta.max if job is None else now - (job["finished"] or now)


def followed(job: Json) -> Json:
    """The part of a result of :func:`shown_job` that the script gets."""
    return {name: job[name] for name in ("id", "stage", "progress", "done", "total")}


def _progress_text(progress: Json) -> str:
    if not progress:
        return "Starting."
    step = progress["step"]
    done = progress["done"]
    total = progress["total"]
    if step == "send":
        return f"{format_bytes(done)} sent"
    if step == "search":
        return f"{done:,} of {counted(total, 'backup')} read"
    return f"{format_bytes(done)} of {format_bytes(total)} copied"
