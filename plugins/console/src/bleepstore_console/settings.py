"""The settings of a bucket: a summary, and tabs. Each tab has a form, and can show its document as text.

A form has a digest of the setting that its page showed. If the setting has changed since, nothing is saved,
and the page says so. S3 has no conditional writes of these documents, so a change within the same request is
not noticed.
"""

from __future__ import annotations

import hashlib
from typing import Any

from bleepstore.client import Client, ClientError
from starlette.datastructures import FormData
from starlette.responses import RedirectResponse, Response

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import SIGNED_OUT, suppress_error
from bleepstore_console.forms import SMALL_FORM, FormLimits
from bleepstore_console.notices import Undo
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import address
from bleepstore_console.sections import deletion, lifecycle_rules, summary, website
from bleepstore_console.sections.cached_reads import with_cached_reads
from bleepstore_console.sections.documents import read_text, write_text
from bleepstore_console.sections.form_values import MAX_DAYS, Entered, text
from bleepstore_console.sections.store_facts import read_store_facts
from bleepstore_console.sections.tabs import SECTIONS, Section, section_of
from bleepstore_console.sidebar import places
from bleepstore_console.visitor import Visitor, screen

MAX_TEXT = 1024 * 1024
"""Maximum size of a document in a form, in bytes."""
FORM = FormLimits(fields=200, size=2 * MAX_TEXT, field_size=MAX_TEXT)
DELETE = "delete"
"""The last tab. It is not a section."""
NOT_READABLE = (400, 403, 404, 405, 501)
"""Statuses if the visitor may not read a setting, or the server does not have it."""
CHANGED = "SettingChanged"
REMOVALS = ("delete", "off", "remove")
"""Buttons whose message offers Undo."""
OWN_STATE = ("readers", "website")
"""The sections whose tabs show their state in more detail than the summary, and do not repeat it."""
MAX_UNDO = 64 * 1024
"""Characters of a document that the session keeps for that."""


async def save(visitor: Visitor) -> Response:
    """Change one section by its form, and show its tab again: with the error, if there is one."""
    bucket = visitor.bucket
    client = visitor.client
    section = section_of(visitor.request.path_params["section"])
    if section is None:
        return RedirectResponse(address(f"/buckets/{bucket}/settings"), 303)
    form = await visitor.fields(FORM)
    try:
        await _check_unchanged(visitor, section, form)
        before = await _text_to_restore(visitor, section, form)
        if section.document is not None and "document" in form:
            await write_text(client, bucket, section.document, str(form["document"]))
            message = f"{'Saved' if text(form, 'document') else 'Removed'} the {section.noun}."
        else:
            message = await section.change(client, bucket, form)
    except ClientError as error:
        return await show(visitor, problem=error, form=form)
    path = address(f"/buckets/{bucket}/settings/{section.tab}")
    undo = None
    if before:
        with suppress_error(*NOT_READABLE):
            undo = Undo(path, {"document": before, "seen": _digest(await section.stored(client, bucket))})
    visitor.tell(message, undo)
    return RedirectResponse(path, 303)


async def _text_to_restore(visitor: Visitor, section: Section, form: FormData) -> str:
    """The document, if a button removes it or a rule, with the parts that the form does not show."""
    if section.document is None or section.name == "deleted" or text(form, "do") not in REMOVALS:
        return ""
    with suppress_error(*NOT_READABLE):
        document = await read_text(visitor.client, visitor.bucket, section.document)
        return document if len(document) <= MAX_UNDO else ""
    return ""


async def _check_unchanged(visitor: Visitor, section: Section, form: FormData) -> None:
    """Refuse a change if the setting has changed since the page was opened.

    A new rule overwrites nothing, so its form needs no digest.
    """
    if text(form, "do") == "add":
        return
    if text(form, "seen") != _digest(await section.stored(visitor.client, visitor.bucket)):
        message = (
            f"Nothing was saved: the {section.noun} changed after you opened this page. "
            "Check the current state below, then repeat your change."
        )
        raise ClientError(409, CHANGED, message)


def _digest(stored: str) -> str:
    return hashlib.sha256(stored.encode(errors="replace")).hexdigest()[:32]


async def delete(visitor: Visitor) -> Response:
    form = await visitor.fields(SMALL_FORM)
    try:
        await deletion.delete(visitor, form)
    except ClientError as error:
        return await show(visitor, problem=error, requested=DELETE)
    visitor.tell(f"Deleted the bucket {visitor.bucket}.")
    return RedirectResponse("/", 303)


async def show(
    visitor: Visitor, *, problem: ClientError | None = None, form: FormData | None = None, requested: str = ""
) -> Response:
    """The summary or one tab, and links to all tabs that the visitor may read.

    ``problem``: why a setting was not changed. ``form``: the fields that the visitor sent for it.
    """
    bucket = visitor.bucket
    requested = requested or visitor.request.path_params.get("section", "")
    wanted = section_of(requested)
    # The digest of a form and the state that it shows come from the same replies.
    client = with_cached_reads(visitor.client)
    # On the first page of a session, this learns which features a remote server has.
    await places(visitor.server, client, visitor.session.notes)
    readable = await _readable(visitor, client)
    store = await read_store_facts(visitor.server, client)
    allowed = await allowed_actions(visitor.client, bucket)
    may_delete = bool(readable) and "s3:DeleteBucket" in allowed
    is_deletion = requested == DELETE and may_delete
    section = wanted if wanted in readable else None
    if requested and not is_deletion and section is None and problem is None:
        return RedirectResponse(address(f"/buckets/{bucket}/settings"), 303)
    values: dict[str, Any] = {"summary": None, "present": None}
    if section is not None:
        values |= await _tab_values(visitor, client, section, readable[section], form)
        values["may"] = not section.permission or section.permission in allowed
        if section.name not in OWN_STATE:
            values["present"] = await summary.present_value(section, client, bucket, store)
    elif not is_deletion:
        values["summary"] = await summary.rows(client, bucket, store)
    return await visitor.page(
        "settings.html",
        problem.status or 502 if problem else 200,
        bucket=bucket,
        tabs=list(readable),
        section=section,
        may_delete=may_delete,
        snapshots=await deletion.count_snapshots(visitor) if is_deletion else 0,
        may_have_locks=is_deletion and await deletion.may_have_locks(client, bucket),
        store=store,
        problem=problem,
        is_conflict=problem is not None and problem.code == CHANGED,
        permissions=allowed,
        **values,
    )


async def _readable(visitor: Visitor, client: Client) -> dict[Section, str | None]:
    """The sections that the visitor may read, each with its stored text. ``None``: the server failed."""

    async def read(section: Section) -> dict[Section, str | None]:
        try:
            return {section: await section.stored(client, visitor.bucket)}
        except ClientError as error:
            if error.code in ("NoSuchBucket", *SIGNED_OUT):
                raise
            return {} if error.status in NOT_READABLE else {section: None}

    enabled = [section for section in SECTIONS if section.feature not in visitor.server.disabled_features]
    return {section: stored for one in await gather(*map(read, enabled)) for section, stored in one.items()}


async def _tab_values(
    visitor: Visitor, client: Client, section: Section, stored: str | None, form: FormData | None
) -> dict[str, Any]:
    bucket = visitor.bucket
    query = visitor.query
    stored = await section.stored(client, bucket) if stored is None else stored
    state = await section.read(client, bucket)
    values = {"state": state, "document": None, "seen": _digest(stored), "entered": Entered(form)}
    if section.document is not None and ("edit" in query or "document" in (form or ())):
        values["document"] = await read_text(client, bucket, section.document)
    elif section.name == "lifecycle":
        days = query.get("days", "1")
        is_number = days.isascii() and days.isdecimal() and len(days) < 9
        days = min(max(int(days), 1), MAX_DAYS) if is_number else 1
        # The replies of the check can be large, so they are not cached.
        values["check"] = await lifecycle_rules.check(
            visitor.client, bucket, days, disabled="disabled" in query
        )
    elif section.name == "website":
        values["links"] = []
        with suppress_error(*NOT_READABLE):
            values["links"] = await website.links(client, bucket, visitor.server.endpoint(visitor.request))
    return values


async def show_deletion(visitor: Visitor) -> Response:
    return await show(visitor, requested=DELETE)


routes = [
    screen("/buckets/{bucket}/settings", show),
    screen("/buckets/{bucket}/settings/delete", show_deletion),
    screen("/buckets/{bucket}/settings/delete", delete, methods=["POST"]),
    screen("/buckets/{bucket}/settings/{section}", show),
    screen("/buckets/{bucket}/settings/{section}", save, methods=["POST"]),
]
