"""The ASGI application of the console: the routes of all screens, behind the guards."""

from __future__ import annotations

from collections.abc import Iterable

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.types import ASGIApp

from bleepstore_console import buckets, connect, settings, static_files
from bleepstore_console.backups import backup_files, backups_page
from bleepstore_console.console_server import ConsoleServer
from bleepstore_console.folders import archive, ask_before_deletion, folder, object_changes, search
from bleepstore_console.guards import Guards
from bleepstore_console.history import deleted_page, past_folder, versions
from bleepstore_console.jobs import job_pages, new_job
from bleepstore_console.manual import manual_pages, manual_search
from bleepstore_console.moving import destinations, moves, new_folder
from bleepstore_console.objects import files, query_download, share
from bleepstore_console.objects.markdown_preview import markdown_pool
from bleepstore_console.policies import policy_editor, policy_list
from bleepstore_console.rendering import render
from bleepstore_console.s3_clients import RefuseS3Clients
from bleepstore_console.server import (
    activity,
    background_tasks,
    encryption_keys,
    notification_targets,
    overview,
    server_page,
)
from bleepstore_console.signing_in import sign_in
from bleepstore_console.signing_in.sessions import FailedSignIns, Sessions
from bleepstore_console.snapshots import forks, snapshot_folder, snapshot_list
from bleepstore_console.thumbnails import requests as thumbnails
from bleepstore_console.uploads import resumable_uploads, upload
from bleepstore_console.users import groups, user_keys, users

SCREENS = (
    sign_in,
    buckets,
    connect,
    folder,
    ask_before_deletion,
    search,
    files,
    query_download,
    thumbnails,
    object_changes,
    moves,
    destinations,
    new_folder,
    upload,
    resumable_uploads,
    archive,
    users,
    user_keys,
    groups,
    policy_list,
    policy_editor,
    new_job,  # before job_pages, whose /jobs/ID also matches /jobs/new
    job_pages,
    settings,
    versions,
    deleted_page,
    past_folder,
    snapshot_list,
    snapshot_folder,
    forks,
    share,
    activity,
    overview,
    server_page,
    background_tasks,
    notification_targets,
    encryption_keys,
    backups_page,
    backup_files,
    manual_search,  # before the pages, whose route matches every path below /manual
    manual_pages,
)
"""Each has ``routes``."""


def create_console(
    server: ConsoleServer, *, names: Iterable[str] = (), public_url: str | None = None
) -> ASGIApp:
    """The console of a server.

    ``names``: host names under which it may be opened, besides names that nobody can register.
    """
    application = Starlette(
        routes=[*(route for screen in SCREENS for route in screen.routes), *static_files.routes],
        exception_handlers={404: not_found, 405: not_a_page},
    )
    application.state.server = server
    application.state.sessions = Sessions()
    application.state.failures = FailedSignIns()
    application.state.thumbnails = thumbnails.thumbnail_pool()
    application.state.markdown = markdown_pool()
    return RefuseS3Clients(Guards(application, names, public_url), server)


async def not_found(request: Request, error: Exception) -> Response:
    return HTMLResponse(render("not_found.html", server=request.app.state.server), 404)


async def not_a_page(request: Request, error: Exception) -> Response:
    """Lead to the page above, if a visitor opens or reloads the address to which a form was sent."""
    if request.method != "GET":
        return Response(status_code=405)
    return RedirectResponse(request.scope["raw_path"].decode("latin-1").rpartition("/")[0] or "/", 303)
