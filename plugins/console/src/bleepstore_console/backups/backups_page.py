"""The page, and *Back up now*. A part is missing if the visitor may not make its call."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

from bleepstore.client import ClientError
from starlette.responses import JSONResponse, RedirectResponse, Response

from bleepstore_console.backups.backup_files import PATH, file_jobs, file_values
from bleepstore_console.backups.backup_jobs import RESULT_AGE, Json, age, followed, shown_job
from bleepstore_console.client_calls import suppress_error
from bleepstore_console.rendering import render
from bleepstore_console.server.protection import (
    backup_target,
    parsed_time,
    protection_of,
    read_status,
)
from bleepstore_console.server.risks import backup_risks
from bleepstore_console.visitor import Visitor, screen

STATUS_AGE = timedelta(seconds=30)
"""The last round of checks may not include a requested backup that is younger than this."""
OTHER_SERVER = "This page needs a BleepStore. Use the tools of this server for its backups."


async def show(visitor: Visitor) -> Response:
    if not visitor.server.is_bleepstore:
        raise ClientError(404, "NoSuchPage", OTHER_SERVER)
    run, files = await _run(visitor), await file_jobs(visitor)
    if visitor.wants_data():
        return JSONResponse({"jobs": [followed(job) for job in (run, *(files or {}).values()) if job]})
    run_age = age(run)
    node = await _node(visitor)
    status = await read_status(visitor.client, node, cached=run_age > STATUS_AGE)
    target, listed = backup_target(status), await _list(visitor, wait=0)
    protection = status["protection"]
    return await visitor.page(
        "backups/backups.html",
        target=target,
        next_run=target and parsed_time(target["next_run"]),
        protection=protection_of(status, node),
        risks=await backup_risks(visitor, status, node),
        unlisted_problems=() if node else _backup_problems(status),
        is_trial=bool(status.get("trial")),
        has_only_metadata=protection["metadata_only"],
        is_native=protection["copies"] is None,
        serves_folder="folder" in status,
        alerts=_alerts(status),
        run=run if run_age < RESULT_AGE else None,
        may_start=await _may_start(visitor),
        **listed,
        **file_values(files),
    )


async def show_list(visitor: Visitor) -> Response:
    """The list alone, for ``static/backups.js``. The server answers when it has read the target."""
    if not visitor.wants_data():
        return RedirectResponse(PATH, 303)
    return JSONResponse({"html": render("backups/list.html", **await _list(visitor, wait=None))})


async def start_backup(visitor: Visitor) -> Response:
    await visitor.client.admin("POST", "backups", "run")
    return RedirectResponse(PATH, 303)


async def _list(visitor: Visitor, wait: int | None) -> dict[str, Any]:
    """The template values for the list of backups.

    ``access`` is ``allowed``, ``refused``, or ``missing`` if the server does not have the call.
    """
    values: dict[str, Any] = {"access": "refused", "url": None, "listing": None, "backups": ()}
    with suppress_error(403):
        reply: Json | None = None
        with suppress_error(404):
            reply = await visitor.client.admin("GET", "backups", wait=wait)
        if reply is None:
            return values | {"access": "missing"}
        listing = shown_job(reply["listing"])
        rows = listing["result"]["backups"] if listing and listing["result"] else ()
        backups = [{**row, "time": parsed_time(row["time"])} for row in rows]
        return {"access": "allowed", "url": reply["url"], "listing": listing, "backups": backups}
    return values


async def _node(visitor: Visitor) -> Json:
    with suppress_error(403):
        node: Json = await visitor.client.admin("GET", "server")
        return node
    return {}


def _backup_problems(status: Json) -> list[Json]:
    """The problems of backups, for a visitor who has no banner because GetServer is refused."""
    return [problem for problem in status["problems"] if problem["kind"].startswith("backup-")]


async def _run(visitor: Visitor) -> Json | None:
    with suppress_error(403, 404):
        return shown_job((await visitor.client.admin("GET", "backups", "run")).get("run"))
    return None


async def _may_start(visitor: Visitor) -> bool:
    """Whether the visitor may start a backup.

    The probe starts none, because it has an unknown parameter. The server checks the permission first.
    """
    with suppress_error(403, 404):
        with suppress_error("InvalidArgument"):
            await visitor.client.admin("POST", "backups", "run", unknown="1")
        return True
    return False


def _alerts(status: Json) -> Json:
    """The state of the alerts for the template."""
    alerts = status["alerts"]
    has_heartbeat_fault = any(problem["kind"] == "heartbeat-failing" for problem in status["problems"])
    return {**alerts, "time": parsed_time(alerts["last_sent"]), "has_heartbeat_fault": has_heartbeat_fault}


routes = [
    screen(PATH, show),
    screen(f"{PATH}/list", show_list),
    screen(f"{PATH}/run", start_backup, ["POST"]),
]
