"""The elements that ``metadata=true`` adds to each object of a listing.

Authority: the replies of MinIO, and ``Object.fromxml`` of minio-py. Clients look names up in the spelling of
these replies: ``X-Amz-Meta-My-Colour``, but ``content-type``.
"""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.plugin import ObjectDetails


def metadata_elements(details: ObjectDetails) -> dict[str, str | Mapping[str, str]]:
    """The elements ``UserMetadata`` and ``UserTags``, if they are not empty."""
    headers = {
        _capitalized(name) if name.startswith("x-amz-server-side-") else name: value
        for name, value in details.headers.items()
    }
    headers |= {_capitalized(f"x-amz-meta-{name}"): value for name, value in details.metadata.items()}
    elements: dict[str, str | Mapping[str, str]] = {"UserMetadata": headers, "UserTags": details.tags}
    return {name: content for name, content in elements.items() if content}


def _capitalized(name: str) -> str:
    return "-".join(word.capitalize() for word in name.split("-"))
