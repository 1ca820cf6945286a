"""Terms of policies that handlers and built-in policies need without the policy language."""

from collections.abc import Mapping

ARN = "arn:aws:s3:::"
"""Prefix of a bucket's name in the ARN of a resource."""
NO_LISTING = "none"
"""``s3:max-keys`` when a client only asks whether a bucket or a key exists. No listing can have this value,
so a policy can allow ``s3:ListBucket`` for it without showing keys. An extension of BleepStore."""
LOCATION = "s3:locationconstraint"
OBJECT_TAG = "s3:requestobjecttag"
"""The condition key for the tags that a request sets on an object."""
RESOURCE_TAG = "aws:requesttag"
"""The condition key for the tags that a request sets on other resources."""


def request_tag_facts(tags: Mapping[str, str | None], key: str = OBJECT_TAG) -> dict[str, str | None]:
    """The ``Access.facts`` for tags that a body sets. A removed tag has the value ``None``."""
    return {f"{key}/{name}": value for name, value in tags.items()}
