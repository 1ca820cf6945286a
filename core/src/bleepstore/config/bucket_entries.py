"""Reads the setting ``buckets``."""

from __future__ import annotations

from typing import Any, get_args

from bleepstore.config.parsing.setting_values import Place, convert, read_list, read_section
from bleepstore.settings import BucketDocument, BucketSettings


def read_buckets(value: Any, place: Place) -> tuple[str | BucketSettings, ...]:
    """All entries. Raises ConfigError."""
    return read_list(value, str, place, lambda item, _, inside: bucket(item, inside))


def bucket(value: Any, place: Place) -> str | BucketSettings:
    """An entry of ``buckets``: ``NAME``, ``NAME:public-read``, or ``{NAME: {public: read, ...}}``.

    Raises ConfigError.
    """
    if isinstance(value, str):
        name, colon, access = value.partition(":")
        if colon and access != "public-read":
            raise place.wrong("NAME or NAME:public-read", value)
        return BucketSettings(name=name, public="read") if colon else name
    if not isinstance(value, dict) or len(value) != 1:
        raise place.wrong("NAME or {NAME: {public: read}}", value)
    ((name, options),) = value.items()
    if options == "public-read":  # YAML reads ``NAME: public-read`` as a section
        return BucketSettings(name=str(name), public="read")
    found: BucketSettings = read_section(
        options or {}, BucketSettings, place.inside(str(name)), _option, name=str(name)
    )
    return found


def _option(value: Any, kind: Any, place: Place) -> Any:
    if BucketDocument not in get_args(kind):
        return convert(value, kind, place)
    if value is None:
        return None
    if value == "":  # a forgotten variable would lift the Denies of a policy
        raise place.error("is empty; set it, or remove the option")
    from bleepstore.config.bucket_documents import read_document  # most servers have none

    return read_document(value, place)
