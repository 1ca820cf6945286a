"""CORS by origin: the web pages that may use the bucket from a browser."""

from __future__ import annotations

from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import (
    CORS,
    new_element,
    read_element,
    read_if_allowed,
    remove_children,
    texts,
    write_element,
)
from bleepstore_console.sections.form_values import invalid, text
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts, server_setting

METHODS = ("DELETE", "GET", "HEAD", "POST", "PUT")
MAX_ORIGINS = 2000


class Origins(NamedTuple):
    """The state of the section."""

    origins: list[str]
    is_simple: bool
    """Whether the rules are those that this section writes: all methods and headers for some origins."""


async def read(client: Client, bucket: str) -> Origins:
    root = await read_element(client, bucket, CORS)
    rules = [] if root is None else root.findall("CORSRule")
    return Origins(texts(root, "CORSRule/AllowedOrigin"), all(map(_is_simple, rules)) and len(rules) < 2)


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    origins = (await read(client, bucket)).origins
    if origins:
        return _allowed_origins(origins)
    defaults = await server_setting(client, "server.cors_origins") if store.is_bleepstore else None
    if defaults is None:
        return PresentValue("off", "No rules", ["Whether the server allows origins by default is unknown."])
    if not defaults:
        return PresentValue("off", "No rules")
    note = f"The bucket has no rules, so server.cors_origins applies: {', '.join(defaults)}"
    return PresentValue("on", "Default of the server", [note])


def _allowed_origins(origins: list[str]) -> PresentValue:
    if "*" in origins:
        return PresentValue("on", "All origins")
    return PresentValue("on", "Selected origins", entries=list(dict.fromkeys(origins)))


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Set the origins of the rule that the form shows, and keep its other parts. Other rules are replaced."""
    origins = text(form, "origins").split(maxsplit=MAX_ORIGINS)
    if len(origins) > MAX_ORIGINS:
        raise invalid(f"Enter at most {MAX_ORIGINS:,} origins.")
    if not origins:
        await write_element(client, bucket, CORS, Element("CORSConfiguration"))
        return "Removed the CORS rules."
    root = await read_if_allowed(client, bucket, CORS)
    rule = root[0] if root is not None and len(root) == 1 and _is_simple(root[0]) else _new_rule()
    remove_children(rule, "AllowedOrigin")
    rule.extend([new_element("AllowedOrigin", origin.rstrip("/")) for origin in origins])
    await write_element(client, bucket, CORS, new_element("CORSConfiguration", rule))
    return "Saved the CORS rules."


def _new_rule() -> Element:
    return new_element(
        "CORSRule",
        new_element("AllowedHeader", "*"),
        *(new_element("AllowedMethod", method) for method in METHODS),
        new_element("ExposeHeader", "ETag"),
        new_element("MaxAgeSeconds", "3600"),
    )


def _is_simple(rule: Element) -> bool:
    return sorted(texts(rule, "AllowedMethod")) == list(METHODS) and texts(rule, "AllowedHeader") == ["*"]
