"""Inventory: the reports that list the objects of a bucket. Each has a document of its own.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketInventoryConfiguration.html
"""

from __future__ import annotations

from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections.destinations import bucket_names, destination, destination_warnings
from bleepstore_console.sections.documents import (
    child,
    is_true,
    new_element,
    read_resource,
    remove_children,
    texts,
    xml_text,
)
from bleepstore_console.sections.form_values import invalid, key_part, text
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts

PERMISSION = "s3:PutInventoryConfiguration"
MAX_PAGES = 10
"""S3 has at most 1,000 configurations in a bucket, and lists 100 in a page."""
DESTINATION = "Destination/S3BucketDestination"
FIELDS = {
    "Size": "Size",
    "LastModifiedDate": "Last change",
    "ETag": "ETag",
    "StorageClass": "Storage class",
    "EncryptionStatus": "Encryption",
    "ReplicationStatus": "Replication status",
}
"""The optional fields that the form offers."""
DONE = {"pause": "Paused", "resume": "Resumed", "remove": "Removed", "save": "Saved", "add": "Added"}
"""The buttons that change a configuration, and the verbs of their messages."""


class Inventory(NamedTuple):
    """A configuration. The defaults are those of the form for a new one."""

    id: str = ""
    is_enabled: bool = True
    target: str = ""
    target_prefix: str = ""
    format: str = "CSV"
    frequency: str = "Daily"
    has_versions: bool = False
    prefix: str = ""
    fields: tuple[str, ...] = ("Size", "LastModifiedDate", "ETag")


class Inventories(NamedTuple):
    """The state of the section."""

    inventories: list[Inventory]
    manifests: dict[str, str | None] | None
    """The key of the last report of each id. ``None``: the visitor is not an administrator."""
    buckets: list[str] | None
    field_names: dict[str, str]
    new: Inventory = Inventory()


async def read(client: Client, bucket: str) -> Inventories:
    inventories = [_inventory(element) for element in await _elements(client, bucket)]
    manifests = await _manifests(client, bucket) if inventories else None
    return Inventories(inventories, manifests, await bucket_names(client), FIELDS)


async def stored(client: Client, bucket: str) -> str:
    return "".join(map(xml_text, await _elements(client, bucket)))


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    reports = [_inventory(element) for element in await _elements(client, bucket)]
    enabled = [report for report in reports if report.is_enabled]
    if not enabled:
        return PresentValue("off", "Paused" if reports else "Off")
    return PresentValue(
        "on",
        f"{counted(len(enabled), 'report')} scheduled",
        entries=[f"{report.frequency}, to {report.target}/{report.target_prefix}" for report in enabled],
        warnings=await destination_warnings(client, [report.target for report in enabled]),
    )


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Apply the button that was pressed: one of DONE, or ``run``."""
    button = text(form, "do")
    id = text(form, "id")
    element = next((one for one in await _elements(client, bucket) if one.findtext("Id") == id), None)
    if button == "add":
        if not id or element is not None:
            raise invalid("Name: enter a name that no other report of this bucket has.")
        element = new_element(
            "InventoryConfiguration", new_element("Id", id), new_element("IsEnabled", "true")
        )
    elif element is None:
        raise invalid(f"The report {id} does not exist any more.")
    if button == "run":
        await client.admin("POST", "buckets", bucket, "inventories", id)
        return f"Wrote the report {id} to {_inventory(element).target}."
    if button not in DONE:
        raise invalid("Nothing was changed: the form has no action.")
    if button in ("add", "save"):
        _edit(element, form)
    else:
        child(element, "IsEnabled").text = "true" if button == "resume" else "false"
    method, body = ("DELETE", b"") if button == "remove" else ("PUT", xml_text(element).encode())
    await client.document(method, f"/{bucket}", {"inventory": "", "id": id}, body)
    return f"{DONE[button]} the report {id}."


def _edit(element: Element, form: FormData) -> None:
    """Apply the form to a configuration. The encryption, the account and fields outside FIELDS stay."""
    before = _inventory(element)
    if (target := destination(form)) != before.target:
        child(element, f"{DESTINATION}/Bucket").text = f"arn:aws:s3:::{target}"
    child(element, f"{DESTINATION}/Format").text = text(form, "format") or "CSV"
    child(element, "Schedule/Frequency").text = text(form, "frequency") or "Daily"
    child(element, "IncludedObjectVersions").text = "All" if text(form, "versions") == "on" else "Current"
    remove_children(child(element, DESTINATION), "Prefix")
    if folder := key_part(form, "target_prefix", before.target_prefix):
        child(element, f"{DESTINATION}/Prefix").text = folder
    remove_children(element, "Filter")
    if prefix := key_part(form, "prefix", before.prefix):
        child(element, "Filter/Prefix").text = prefix
    selected = [name for name in FIELDS if name in form.getlist("field")]
    kept = [name for name in before.fields if name not in FIELDS or name in selected]
    remove_children(element, "OptionalFields")
    if fields := dict.fromkeys([*kept, *selected]):
        element.append(new_element("OptionalFields", *(new_element("Field", name) for name in fields)))


def _inventory(element: Element) -> Inventory:
    return Inventory(
        id=element.findtext("Id", ""),
        is_enabled=is_true(element, "IsEnabled"),
        target=element.findtext(f"{DESTINATION}/Bucket", "").rpartition(":")[2],
        target_prefix=element.findtext(f"{DESTINATION}/Prefix", ""),
        format=element.findtext(f"{DESTINATION}/Format", ""),
        frequency=element.findtext("Schedule/Frequency", ""),
        has_versions=element.findtext("IncludedObjectVersions") == "All",
        prefix=element.findtext("Filter/Prefix", ""),
        fields=tuple(texts(element, "OptionalFields/Field")),
    )


async def _elements(client: Client, bucket: str) -> list[Element]:
    elements: list[Element] = []
    query = {"inventory": ""}
    for _ in range(MAX_PAGES):
        page = await read_resource(client, bucket, query)
        elements += page.findall("InventoryConfiguration")
        if not (token := page.findtext("NextContinuationToken")):
            break
        query["continuation-token"] = token
    return elements


async def _manifests(client: Client, bucket: str) -> dict[str, str | None] | None:
    # The call lists the buckets after a name. This one sorts just before the bucket.
    before = f"{bucket[:-1]}{chr(ord(bucket[-1]) - 1)}~"
    with suppress_error(400, 403, 404, 405, 501):
        listed = (await client.admin("GET", "inventories", after=before))["inventories"]
        return {entry["id"]: entry["last_manifest"] for entry in listed if entry["bucket"] == bucket}
    return None
