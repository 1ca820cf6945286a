"""Tags of users and of managed policies."""

from __future__ import annotations

from bleepstore_iam.call import Call, Result
from bleepstore_iam.iam_errors import IamError

MAX_TAGS = 50


def requested_tags(call: Call) -> dict[str, str | None]:
    """The tags that a call sets or removes. A removed tag has the value ``None``."""
    removed: dict[str, str | None] = dict.fromkeys(call.listed("TagKeys"))
    return removed | dict(zip(call.listed("Tags", "Key"), call.listed("Tags", "Value"), strict=False))


def set_tags(call: Call, tags: dict[str, str]) -> None:
    """Add the tags in a call. Raises IamError InvalidInput, LimitExceeded."""
    for key, value in zip(call.listed("Tags", "Key"), call.listed("Tags", "Value"), strict=False):
        if not 1 <= len(key) <= 128 or len(value) > 256:
            raise IamError(
                "InvalidInput", "A tag key must be 1 to 128 characters long, and a tag value at most 256."
            )
        tags[key] = value
    if len(tags) > MAX_TAGS:
        raise IamError("LimitExceeded", f"Cannot exceed quota for Tags: {MAX_TAGS}")


def remove_tags(call: Call, tags: dict[str, str]) -> None:
    for key in call.listed("TagKeys"):
        tags.pop(key, None)


def tag_list(tags: dict[str, str]) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in sorted(tags.items())]


def tag_page(call: Call, tags: dict[str, str]) -> Result:
    return call.page("Tags", {key: {"Key": key, "Value": value} for key, value in tags.items()})
