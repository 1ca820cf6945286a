"""Replication: the rules of a bucket with their status, and the forms that change them."""

from __future__ import annotations

from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError
from bleepstore.client.replication import ReplicationRule, ReplicationRules
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections import replication_rules
from bleepstore_console.sections.deleted_objects import set_versioning
from bleepstore_console.sections.destinations import (
    bucket_names,
    destination,
    destination_warnings,
    public_warning,
)
from bleepstore_console.sections.documents import (
    ENCRYPTION,
    REPLICATION,
    VERSIONING,
    read_element,
    read_if_allowed,
    texts,
    write_text,
)
from bleepstore_console.sections.form_values import invalid, key_part, text
from bleepstore_console.sections.present_value import PresentValue, or_unknown
from bleepstore_console.sections.store_facts import StoreFacts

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
    targets = await _targets(client, bucket) or []
    buckets = await bucket_names(client)
    if buckets is not None:  # a target has precedence over a bucket with its name
        buckets = [name for name in buckets if name != bucket and name not in targets]
    return Replication(rules, statuses, targets, buckets, await _lacks_versioning(client, bucket))


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    root = await read_element(client, bucket, REPLICATION)
    rules = ReplicationRules(root).rules()
    enabled = [rule for rule in rules if rule.is_enabled]
    if root is None or not enabled:
        return PresentValue("off", "Paused" if rules else "Off")
    headline = counted(len(enabled), "enabled rule")
    if len(enabled) < len(rules):
        headline += f", {len(rules) - len(enabled):,} paused"
    notes, warnings = _progress(await replication_rules.read(client, bucket))
    targets = await or_unknown(_targets(client, bucket))
    if targets is not None and (local := {rule.target for rule in enabled} - set(targets)):
        notes.append(f"A copy on the same server ({', '.join(sorted(local))}) is lost with the server.")
        warnings += await destination_warnings(client, local)
    if not store.is_bleepstore:
        notes.append("This server might not copy existing or encrypted objects.")
    elif _skips_kms_objects(root):
        encryption = await or_unknown(read_element(client, bucket, ENCRYPTION))
        if any(name.startswith("aws:kms") for name in texts(encryption, ".//SSEAlgorithm")):
            warnings.append("A rule skips objects with SSE-KMS, which is the default of this bucket.")
        else:
            notes.append("Objects with SSE-KMS are skipped unless a rule includes them.")
    return PresentValue("on", headline, notes, warnings, [_coverage(rule) for rule in enabled])


def _progress(statuses: list[replication_rules.ShownReplicationRule] | None) -> tuple[list[str], list[str]]:
    """Notes and warnings about the queues of the rules."""
    if not statuses:
        return ["Whether the copies arrive is unknown."], []
    notes = []
    if pending := sum(status.pending for status in statuses):
        notes.append(f"{counted(pending, 'version')} pending.")
    if any(status.is_walking for status in statuses):
        notes.append("Existing objects are still being queued.")
    warnings = []
    for status in statuses:
        if status.warning:
            warnings.append(f"{status.target}: {status.warning}")
        elif status.is_target_failing:
            warnings.append(f"{status.target}: The last request to the target failed.")
    return notes, warnings


def _skips_kms_objects(root: Element) -> bool:
    option = "SourceSelectionCriteria/SseKmsEncryptedObjects/Status"
    return any(rule.findtext(option) != "Enabled" for rule in root.iterfind("Rule[Status='Enabled']"))


def _coverage(rule: ReplicationRule) -> str:
    parts = [f"To {rule.target}"]
    if rule.prefix:
        parts.append(f"only names that begin with {rule.prefix}")
    parts += [f"only with the tag {name}={value}" for name, value in rule.tags]
    if not rule.copies_existing:
        parts.append("without older objects")
    parts.append("including deletions" if rule.copies_markers else "without deletions")
    return ", ".join(parts)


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
        await _confirm_public_destination(client, bucket, rule.target, form)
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


async def _confirm_public_destination(client: Client, bucket: str, target: str, form: FormData) -> None:
    """Refuse a public destination until the visitor agrees, because a rule starts to copy at once."""
    is_remote = target in (await _targets(client, bucket) or ())
    if is_remote or text(form, "public") == "on":
        return
    if warning := await public_warning(client, target):
        raise ClientError(409, "PublicDestination", f"Nothing was saved. {warning} Confirm this below.")


async def _without_versioning(client: Client, bucket: str, target: str, form: FormData) -> list[str]:
    """The buckets of a rule that need versioning. Raises ClientError unless the visitor has agreed."""
    is_local = target not in (await _targets(client, bucket) or ())
    if is_local and target == bucket:
        raise invalid("Destination: select a different bucket.")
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


async def _targets(client: Client, bucket: str) -> list[str] | None:
    """The names of the configured targets, or ``None`` if they are unknown."""
    with suppress_error(400, 403, 404, 405, 501):
        return list((await client.admin("GET", "buckets", bucket, "replication", "targets"))["targets"])
    return None
