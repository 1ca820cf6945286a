"""The routes that begin, watch, continue, cancel and undo a rename, a move or a copy.

``static/moving/operation.js`` first asks for the id, so that it can show the progress while the work runs.
A form without scripts does both in one request, and gets a page for a question or for failures.
"""

from __future__ import annotations

import re
from typing import Any

from bleepstore.client import ClientError
from starlette.datastructures import FormData
from starlette.responses import JSONResponse, RedirectResponse, Response

from bleepstore_console.folders.deletions import versioning
from bleepstore_console.moving.entry_names import name_of, parent_of
from bleepstore_console.moving.journal import Journal
from bleepstore_console.moving.operation import Operation
from bleepstore_console.moving.plan import VERBS, read_plan
from bleepstore_console.moving.remembered import recall, remember
from bleepstore_console.moving.reversal import Reversal
from bleepstore_console.moving.transfer import ANSWERS, Transfer
from bleepstore_console.notices import Undo
from bleepstore_console.objects.object_mover import MAX_KEY
from bleepstore_console.rendering import address, render
from bleepstore_console.sections.form_values import invalid
from bleepstore_console.visitor import Visitor, screen

MAX_SELECTED = 100_000
"""Objects and folders that a form can name. The folders can have any size."""


async def begin(visitor: Visitor) -> Response:
    form = await visitor.large_form(MAX_SELECTED)
    if (action := visitor.query.get("ask")) in VERBS:
        return await _ask(visitor, action, form)
    prefix = str(form.get("prefix", ""))[:MAX_KEY]
    transfer = Transfer(await read_plan(visitor.client, visitor.bucket, form), prefix)
    transfer.page = address(f"/buckets/{visitor.bucket}", prefix=prefix)
    remember(visitor.session, transfer)
    return await _begun(visitor, transfer)


async def _ask(visitor: Visitor, action: str, form: FormData) -> Response:
    """The page that takes the place of a dialog if scripts are off."""
    selected = [(name, str(text)) for name, text in form.multi_items() if name in ("key", "folder")]
    if not selected:
        raise invalid("Select objects or folders first.")
    first = selected[0][1]
    values: dict[str, Any] = {
        "action": action,
        "selected": selected,
        "name": name_of(first).removesuffix("/"),
    }
    return await visitor.page("moving/ask.html", bucket=visitor.bucket, prefix=parent_of(first), **values)


async def undo(visitor: Visitor) -> Response:
    original = _operation(visitor)
    if original.state == "running":
        raise ClientError(409, "OperationAborted", f"The {original.action} is still running.")
    original.cancel()
    if not original.journal.count:
        raise invalid("There is nothing left to undo.")
    remember(visitor.session, reversal := Reversal(original))
    original.journal = Journal()  # a second click must not undo the changes again
    return await _begun(visitor, reversal)


async def _begun(visitor: Visitor, operation: Operation) -> Response:
    page = visitor.page_address
    if re.fullmatch(r"/buckets/[^/]+(/search)?", page.partition("?")[0]):
        operation.page = page
    return await (_state(visitor, operation) if visitor.wants_data() else _run(visitor, operation))


async def run(visitor: Visitor) -> Response:
    """Begin the work, or continue it with the answer to its question."""
    operation, answer = _operation(visitor), (await visitor.form()).get("existing", "")
    if operation.state == "asking":
        if operation.has_warnings:
            if answer != "continue":
                raise invalid("The answer must be continue.")
        elif isinstance(operation, Transfer) and answer in ANSWERS:
            operation.answer = answer
        else:
            raise invalid("The answer must be skip, keep or replace.")
    return await _run(visitor, operation)


async def _run(visitor: Visitor, operation: Operation) -> Response:
    await operation.run(visitor.client, is_bleepstore=visitor.server.is_bleepstore)
    return await _result(visitor, operation)


async def cancel(visitor: Visitor) -> Response:
    operation = _operation(visitor)
    operation.cancel()
    return await _result(visitor, operation)


async def _result(visitor: Visitor, operation: Operation) -> Response:
    if operation.state != "running":  # also for a question: the browser may have left
        can_undo = isinstance(operation, Transfer) and operation.journal.count
        visitor.tell(operation.summary, Undo(f"/moves/{operation.id}/undo", {}) if can_undo else None)
    if visitor.wants_data():
        return await _state(visitor, operation)
    return RedirectResponse(operation.page if _is_settled(operation) else f"/moves/{operation.id}", 303)


async def show(visitor: Visitor) -> Response:
    operation = _operation(visitor)
    if visitor.wants_data():
        return await _state(visitor, operation)
    return await visitor.page("moving/operation.html", **await _values(visitor, operation))


async def _state(visitor: Visitor, operation: Operation) -> Response:
    """The state as JSON for scripts. ``html``: the question, or the report of failures."""
    fields = ("id", "state", "title", "handled", "total")
    state = {name: getattr(operation, name) for name in fields}
    needs_visitor = operation.state in ("asking", "ended") and not _is_settled(operation)
    html = render("moving/outcome.html", **await _values(visitor, operation)) if needs_visitor else ""
    return JSONResponse({**state, "html": html})


async def _values(visitor: Visitor, operation: Operation) -> dict[str, Any]:
    state = ""
    if isinstance(operation, Transfer) and operation.state == "asking":
        state = await versioning(visitor.client, *operation.plan.destination)
    is_undo = isinstance(operation, Reversal)
    return {"operation": operation, "versioning": state, "is_undo": is_undo}


def _is_settled(operation: Operation) -> bool:
    """Whether a short message says all."""
    is_half_undone = isinstance(operation, Reversal) and operation.journal.count > 0
    is_incomplete = operation.failed or operation.is_refused or operation.left_behind or is_half_undone
    return operation.state == "ended" and not is_incomplete


def _operation(visitor: Visitor) -> Operation:
    return recall(visitor.session, visitor.request.path_params["id"])


routes = [
    screen("/buckets/{bucket}/moves", begin, methods=["POST"]),
    screen("/moves/{id}", show),
    screen("/moves/{id}/run", run, methods=["POST"]),
    screen("/moves/{id}/cancel", cancel, methods=["POST"]),
    screen("/moves/{id}/undo", undo, methods=["POST"]),
]
