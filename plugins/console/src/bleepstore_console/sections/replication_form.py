"""Replication: the rules of a bucket with their status, and the forms that change them."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.client import Client, ClientError
from bleepstore.client.replication import ReplicationRule, ReplicationRules
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections import replication_rules
from bleepstore_console.sections.deleted_objects import set_versioning
from bleepstore_console.sections.destinations import bucket_names, destination
from bleepstore_console.sections.documents import (
    REPLICATION,
    VERSIONING,
    read_element,
    read_if_allowed,
    write_text,
)
from bleepstore_console.sections.form_values import invalid, key_part, text

DONE = {"pause": "Paused", "resume": "Resumed", "remove": "Removed", "save": "Saved", "add": "Added"}
"""The buttons, and the verbs of their messages."""


class Replication(NamedTuple):
    """The state of the section."""

    rules: list[ReplicationRule]
    statuses: dict[str, replication_rules.ShownReplicationRule]
    """The status of each rule, by id. Other servers report none."""
    targets: list[str]
    """The configured targets that the bucket may use."""
    buckets: list[str] | None
    lacks_versioning: bool


async def read(client: Client, bucket: str) -> Replication:
    rules = ReplicationRules(await read_element(client, bucket, REPLICATION)).rules()
    statuses = {status.id: status for status in await replication_rules.read(client, bucket) or ()}
    targets, buckets = await _targets(client, bucket), await bucket_names(client)
    if buckets is not None:  # a target has precedence over a bucket with its name
        buckets = [name for name in buckets if name != bucket and name not in targets]
    return Replication(rules, statuses, targets, buckets, await _lacks_versioning(client, bucket))


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Change the rules as the pressed button asks. All buttons except ``add`` need the ``id`` of a rule."""
    button = text(form, "do")
    id = str(form.get("id", ""))
    if button not in DONE:
        raise invalid("Nothing was changed: the form has no action.")
    rules = ReplicationRules(await read_element(client, bucket, REPLICATION))
    rule = (
        _add(rules, form) if button == "add" else next((one for one in rules.rules() if one.id == id), None)
    )
    if rule is None:
        raise invalid(f"The rule {id} does not exist any more.")
    versioned: list[str] = []
    if button == "remove":
        rules.remove(id)
    elif button in ("pause", "resume"):
        rules.replace(rule._replace(is_enabled=button == "resume"))
    else:
        rule = _edited(rule, form)
        rules.replace(rule)
    try:
        if button in ("add", "save"):
            for name in await _without_versioning(client, bucket, rule.target, form):
                await set_versioning(client, name, "Enabled")
                versioned.append(name)
        await write_text(client, bucket, REPLICATION, rules.document().decode() if rules.rules() else "")
    except ClientError as error:
        if not versioned:
            raise
        raise ClientError(error.status, error.code, error.message + _versioning_note(versioned)) from error
    return f"{DONE[button]} the rule {rule.id}.{_versioning_note(versioned)}"


def _add(rules: ReplicationRules, form: FormData) -> ReplicationRule:
    target = destination(form)
    prefix = key_part(form, "prefix")
    if (existing := rules.find(target, prefix)) is not None:
        raise invalid(f"The rule {existing.id} already copies these objects to {target}. Edit it instead.")
    return rules.add(target, prefix)


def _edited(rule: ReplicationRule, form: FormData) -> ReplicationRule:
    return rule._replace(
        target=destination(form),
        prefix=key_part(form, "prefix", rule.prefix),
        copies_existing=text(form, "existing") == "on",
        copies_markers=text(form, "markers") == "on",
    )


async def _without_versioning(client: Client, bucket: str, target: str, form: FormData) -> list[str]:
    """The buckets of a rule that need versioning. Raises ClientError unless the visitor has agreed."""
    is_local = target not in await _targets(client, bucket)
    if is_local and target == bucket:
        raise invalid("Destination: select another bucket than this one.")
    names = [name for name in (bucket, target)[: 1 + is_local] if await _lacks_versioning(client, name)]
    if names and text(form, "versioning") != "on":
        raise invalid(f"Replication needs versioning in {' and '.join(names)}. Select the box to turn it on.")
    return names


async def _lacks_versioning(client: Client, bucket: str) -> bool:
    """Whether versioning is known not to be enabled. If that is unknown, the server checks it."""
    root = await read_if_allowed(client, bucket, VERSIONING)
    return root is not None and root.findtext("Status") != "Enabled"


def _versioning_note(buckets: list[str]) -> str:
    return f" Turned versioning on in {' and '.join(buckets)}." if buckets else ""


async def _targets(client: Client, bucket: str) -> list[str]:
    with suppress_error(400, 403, 404, 405, 501):
        return list((await client.admin("GET", "buckets", bucket, "replication", "targets"))["targets"])
    return []
