"""The tags of the bucket."""

from __future__ import annotations

from xml.etree.ElementTree import Element

from bleepstore.client import Client
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import TAGS, new_element, read_element, write_element
from bleepstore_console.sections.form_values import named_values
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts


async def read(client: Client, bucket: str) -> list[tuple[str, str]]:
    """Names and values."""
    root = await read_element(client, bucket, TAGS)
    tags = [] if root is None else root.findall("TagSet/Tag")
    return [(tag.findtext("Key") or "", tag.findtext("Value") or "") for tag in tags]


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    tags = await read(client, bucket)
    if not tags:
        return PresentValue("off", "No tags")
    return PresentValue("on", counted(len(tags), "tag"), entries=[f"{name}={value}" for name, value in tags])


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Replace all tags. Rows without a name are left out."""
    tags = [(name, value.strip()) for name, value in named_values(form)]
    await write_element(client, bucket, TAGS, new_element("Tagging", tag_set(tags) if tags else None))
    return "Saved the tags." if tags else "Removed the tags."


def tag_set(tags: list[tuple[str, str]]) -> Element:
    members = (new_element("Tag", new_element("Key", key), new_element("Value", text)) for key, text in tags)
    return new_element("TagSet", *members)
