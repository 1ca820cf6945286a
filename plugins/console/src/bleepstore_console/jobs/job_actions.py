"""What a job can do: the operation for a form, and the words for the operation of a stored job."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, NamedTuple

from bleepstore.client import job_requests
from bleepstore.client.job_requests import JobOperation
from bleepstore.client.rights import bucket_and_folder
from bleepstore.kms import UnknownKey
from bleepstore.terminal import format_time

Form = Mapping[str, str]
MAX_TAGS = 10
"""Maximum number of tags of an object."""
ACL_NOTES = {
    "": "The list is not shown here, and can make them public.",
    "public-read": "This ACL lets anyone read them, without a key.",
    "public-read-write": "This ACL lets anyone read them, without a key.",
    "authenticated-read": "This ACL lets every account of this server read them.",
}
STILL_REPLACEABLE = "The lock protects these versions. A deletion or a newer version can still hide them."


class JobAction(NamedTuple):
    title: str
    operation: Callable[[Form], JobOperation]
    """Raises ValueError."""
    permission: str = ""
    """The action is offered only if the visitor has this permission in the folder."""
    needs_lock: bool = False


class Effect(NamedTuple):
    """What an operation does."""

    sentence: str
    """The text has no final period. ``{objects}`` stands for the number of objects."""
    note: str = ""
    is_destructive: bool = False

    def on(self, objects: str) -> str:
        return self.sentence.replace("{objects}", objects, 1)


def bucket_and_folder_of(text: str) -> tuple[str, str]:
    """Split ``archive/2026`` or ``s3://archive/2026``. Raises ValueError."""
    return bucket_and_folder(text.strip().removeprefix("s3://"))


def _tags(text: str) -> list[tuple[str, str]]:
    tags = []
    for number, line in enumerate(text.splitlines(), 1):
        key, equals, value = line.partition("=")
        if equals and key.strip() and line.isprintable():
            tags.append((key.strip(), value.strip()))
        elif line.strip():
            raise ValueError(f"line {number} of the tags must have the form key=value")
    if not 1 <= len(tags) <= MAX_TAGS:
        raise ValueError(f"enter 1 to {MAX_TAGS} tags, such as kind=photo")
    return tags


def _copy(form: Form) -> JobOperation:
    if not form.get("destination", "").strip():
        raise ValueError("enter the bucket or folder for the copies")
    return job_requests.copy_to(*bucket_and_folder_of(form["destination"]), form.get("storage_class") or None)


def _acl(form: Form) -> JobOperation:
    if form.get("acl") not in job_requests.ACLS:
        raise ValueError("select an ACL")
    return job_requests.set_acl(form["acl"])


def _retention(form: Form) -> JobOperation:
    mode = form.get("mode", "")
    bypass = "bypass" in form
    if mode == "none":
        return job_requests.set_retention(None, None, bypass_governance=bypass)
    try:
        until = datetime.fromisoformat(form.get("until", ""))
        until = until.replace(tzinfo=until.tzinfo or UTC).astimezone(UTC)
    except (ValueError, OverflowError):
        raise ValueError("enter the end of the retention, such as 2030-01-31 12:00") from None
    if until <= datetime.now(UTC):
        raise ValueError("the end of the retention must be in the future")
    return job_requests.set_retention(mode, f"{until:%Y-%m-%dT%H:%M:%S}Z", bypass_governance=bypass)


def _encrypt(form: Form) -> JobOperation:
    try:
        return job_requests.change_key(form.get("kms_key", "").strip())
    except UnknownKey:
        raise ValueError("enter the name or the ARN of a KMS key") from None


def _add_tags(form: Form) -> JobOperation:
    return job_requests.add_tags(_tags(form.get("added_tags", "")))


def _replace_tags(form: Form) -> JobOperation:
    return job_requests.replace_tags(_tags(form.get("tags", "")))


def _legal_hold(form: Form) -> JobOperation:
    return job_requests.set_legal_hold(is_on=form.get("hold") != "off")


ACTIONS = {
    "add-tags": JobAction("Add tags", _add_tags, "s3:PutObjectTagging"),
    "tag": JobAction("Replace all tags", _replace_tags, "s3:PutObjectTagging"),
    "untag": JobAction("Remove all tags", lambda _: job_requests.remove_tags(), "s3:DeleteObjectTagging"),
    "copy": JobAction("Copy", _copy),
    "retention": JobAction("Lock until a date", _retention, "s3:PutObjectRetention", needs_lock=True),
    "legal-hold": JobAction("Legal hold", _legal_hold, "s3:PutObjectLegalHold", needs_lock=True),
    "acl": JobAction("Replace the ACL", _acl, "s3:PutObjectAcl"),
    "encrypt": JobAction("Change the encryption key", _encrypt, "s3:UpdateObjectEncryption"),
    "delete": JobAction("Delete", lambda _: job_requests.delete(), "s3:DeleteObject"),
}
"""The first is the default."""


def effect_of(operation: JobOperation | None, *, deletion_note: str = "") -> Effect:
    """Describe what an operation does to its objects.

    ``deletion_note`` says whether deleted objects can be restored.
    """
    operation = operation or JobOperation()
    if operation.s3_delete_object:
        return Effect("Delete {objects}", deletion_note, is_destructive=True)
    if copy := operation.s3_put_object_copy:
        folder = f"{copy.target_key_prefix.removesuffix('/')}/" if copy.target_key_prefix else ""
        place = f"{(copy.target_resource or '').rpartition(':')[2].removesuffix('/')}/{folder}"
        kind = f", in the storage class {copy.storage_class}" if copy.storage_class else ""
        note = "Each copy has the whole path of its source below this folder. It replaces an object there."
        return Effect(f"Copy {{objects}} to {place}{kind}", note)
    if acl := operation.s3_put_object_acl:
        name = acl.access_control_policy and acl.access_control_policy.canned_access_control_list
        note = ACL_NOTES.get(name or "", "Access that a policy allows does not change.")
        sentence = f"Replace the ACL of {{objects}} with {name or 'a list of grants'}"
        return Effect(sentence, f"{note} Their present grants are removed.", is_destructive=True)
    if change := operation.s3_update_object_encryption:
        kms = change.object_encryption and change.object_encryption.ssekms
        key = (kms.kms_key_arn or "").rpartition("/")[2] if kms else ""
        return Effect(f"Change {{objects}} to the key {key}", "It fails for objects that are not encrypted.")
    return _of_tags(operation) or _of_lock(operation) or Effect("Change {objects}")


def _of_tags(operation: JobOperation) -> Effect | None:
    def listed(tags: Any) -> str:
        return ", ".join(f"{tag.key}={tag.value or ''}" for tag in tags.tag_set or ()) or "no tags"

    if added := operation.s3_add_object_tagging:
        note = "They keep their other tags. A tag with the same key gets the new value."
        return Effect(f"Tag {{objects}} with {listed(added)}", note)
    if tags := operation.s3_put_object_tagging:
        note = "They lose all other tags. This cannot be undone."
        return Effect(f"Replace all tags of {{objects}} with {listed(tags)}", note, is_destructive=True)
    if operation.s3_delete_object_tagging:
        return Effect("Remove all tags of {objects}", "This cannot be undone.", is_destructive=True)
    return None


def _of_lock(operation: JobOperation) -> Effect | None:
    if hold := operation.s3_put_object_legal_hold:
        if hold.legal_hold and hold.legal_hold.status == "ON":
            return Effect("Put {objects} on legal hold", STILL_REPLACEABLE)
        return Effect("Remove the legal hold of {objects}")
    change = operation.s3_put_object_retention
    if change is None or change.retention is None:
        return None
    bypass = (
        "This also shortens a retention in governance mode." if change.bypass_governance_retention else ""
    )
    mode = change.retention.mode
    until = change.retention.retain_until_date
    if not mode or not until:
        return Effect("Remove the retention of {objects}", is_destructive=True)
    sentence = f"Lock {{objects}} until {_time(until)}, in {mode.lower()} mode"
    if mode == "COMPLIANCE":
        note = f"No account can shorten or remove this retention. {STILL_REPLACEABLE}"
        return Effect(sentence, note, is_destructive=True)
    return Effect(sentence, f"{STILL_REPLACEABLE} Users who may bypass the lock can remove it. {bypass}")


def _time(text: str) -> str:
    try:
        time = datetime.fromisoformat(text)
        return format_time(time.replace(tzinfo=time.tzinfo or UTC))
    except (ValueError, OverflowError):
        return text
