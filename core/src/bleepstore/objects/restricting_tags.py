"""Chooses the tags that stay when another program puts new bytes under a key of a gateway.

Policies can allow and deny by the tags of an object, so keeping a tag and removing it can both expose data:

- A tag stays if it meets a Deny.
- Otherwise it stays if it fails an Allow or a Deny names its key, unless it could give access itself.

Only the conditions of policies are compared, not their principals and actions, which errs towards keeping.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple
from urllib.parse import unquote

from bleepstore.metadata import BucketRecord, MetadataEngine
from bleepstore.metadata.iam_cache import IamCache
from bleepstore.turns import in_turns

SESSION_TAG = "session-tag/"
"""Prefix of an empty IAM document for each tag key by which a session policy has restricted access. The
policy itself is only in the session's token. The prefix alone stands for all keys."""
_EXISTING_TAG = "s3:existingobjecttag"
_REQUEST_TAG = "s3:requestobjecttag"
_REQUEST_TAG_KEYS = "s3:requestobjecttagkeys"


class TagCondition(NamedTuple):
    is_deny: bool
    operator: str
    tag_key: str | None
    """``None``: the condition compares the keys of all tags."""
    values: Sequence[str]
    resources: Sequence[str]

    @property
    def holds_without_tag(self) -> bool | None:
        """``None``: this depends on the dialect."""
        if self.operator.endswith("Null"):
            return "true" in map(str.lower, self.values)
        if "Not" in self.operator:
            return True if self.operator.startswith("String") else None
        return self.operator.endswith("IfExists") or self.operator.startswith("ForAllValues:")

    def holds_with_tag(self, key: str, value: str) -> bool | None:
        """``None``: this is not certain."""
        text = key if self.tag_key is None else value
        operator = self.operator.rpartition(":")[2].removesuffix("IfExists")
        if any("${" in wanted for wanted in self.values):
            return None
        match operator.replace("Not", ""):
            case "Null":
                return "false" in map(str.lower, self.values)
            case "StringEquals":
                matches = text in self.values
            case "StringEqualsIgnoreCase":
                matches = text.lower() in map(str.lower, self.values)
            case "StringLike" if text.isascii():  # in a dialect, `?` may match one byte
                matches = any(_is_like(text, pattern) for pattern in self.values)
            case _:
                return None
        return matches is not ("Not" in operator)

    def may_cover(self, arn: str) -> bool:
        is_certain = arn.isascii() and not any("${" in pattern for pattern in self.resources)
        return not is_certain or any(_is_like(arn, pattern) for pattern in self.resources)


class RestrictingTags:
    def __init__(self, metadata: MetadataEngine) -> None:
        self._metadata = metadata
        self._cache = IamCache[None, list[TagCondition]]()

    async def among(self, tags: bytes | None, bucket: BucketRecord, key: str) -> bytes | None:
        """The tags that stay. Both documents have the stored form (``s3.tags``)."""
        if not tags:
            return None
        has_dialect = bool(await self._metadata.recorded_dialect())
        conditions = await self._conditions_of_users(has_dialect=has_dialect)
        policy = await self._metadata.bucket_document(bucket.id, "policy")
        if policy is not None:
            conditions = [*conditions, *tag_conditions(policy, has_dialect=has_dialect)]

        arn = f"arn:aws:s3:::{bucket.name}/{key}"
        kept = []
        for tag in tags.decode().split("&"):
            tag_key, _, value = map(unquote, tag.partition("="))
            if await self._stays(tag_key, value, conditions, arn):
                kept.append(tag)
        return "&".join(kept).encode() or None

    async def _stays(self, key: str, value: str, conditions: Sequence[TagCondition], arn: str) -> bool:
        may_restrict = False
        may_give_access = False
        for condition in conditions:
            if condition.tag_key not in (key, None):
                continue
            if condition.is_deny and condition.tag_key == key:
                may_restrict = True
            if not condition.may_cover(arn):
                continue

            # A condition refuses access if it holds in a Deny, or fails in an Allow.
            refuses = condition.is_deny
            permits = not refuses
            with_tag = condition.holds_with_tag(key, value)
            without_tag = condition.holds_without_tag
            if with_tag is not permits and without_tag is not refuses:
                if condition.is_deny:
                    return True
                may_restrict = True
            if with_tag is not refuses and without_tag is not permits:
                may_give_access = True

        if may_give_access:
            return False
        notes = [await self._metadata.iam_document(name) for name in (SESSION_TAG + key, SESSION_TAG)]
        return may_restrict or any(note is not None for note in notes)

    async def _conditions_of_users(self, *, has_dialect: bool) -> list[TagCondition]:
        """The conditions of all managed policies, and of the policies of users, groups and access keys."""
        cached = self._cache.entries(self._metadata)
        if None in cached:
            return cached[None]

        conditions: list[TagCondition] = []
        for prefix in ("group/", "policy/", "user/"):
            after = ""
            has_more = True
            while has_more:
                page = await self._metadata.iam_documents(prefix, after=after)
                has_more = page.truncated
                async for document in in_turns(page.entries):
                    assert not isinstance(document, str)
                    after = document.name
                    for policy in _policies_in(json.loads(document.body)):
                        conditions += tag_conditions(policy, has_dialect=has_dialect)
        cached[None] = conditions
        return conditions


def _policies_in(record: dict[str, Any]) -> Iterator[str]:
    """The policies in a document of ``auth.users.iam_records``."""
    yield from record.get("policies", {}).values()
    for access_key in record.get("keys", ()):
        if access_key.get("policy"):
            yield access_key["policy"]
    for version in record.get("versions", ()):
        if version["id"] == record["default"]:
            yield version["document"]


def tag_conditions(policy: str | bytes, *, has_dialect: bool) -> Iterator[TagCondition]:
    """The conditions of a valid policy that depend on the tags of a stored object."""
    # MinIO's rules compare the stored tags with the keys for request tags too.
    names = (_EXISTING_TAG, _REQUEST_TAG, _REQUEST_TAG_KEYS) if has_dialect else (_EXISTING_TAG,)
    for item in _as_list(_elements(json.loads(policy)).get("statement")):
        statement = _elements(item)
        is_deny = str(statement.get("effect")).lower() == "deny"
        resources = _as_list(statement.get("resource") or "*")
        for operator, comparisons in (statement.get("condition") or {}).items():
            for condition_key, values in comparisons.items():
                name, _, tag_key = condition_key.partition("/")
                if name.lower() in names:
                    texts = [text if isinstance(text, str) else json.dumps(text) for text in _as_list(values)]
                    yield TagCondition(is_deny, operator, tag_key or None, texts, resources)


def _elements(item: dict[str, Any]) -> dict[str, Any]:
    # MinIO's rules ignore the case of these names.
    return {name.lower(): value for name, value in item.items()}


def _as_list(value: Any) -> list[Any]:
    if value is None:
        return []
    return value if isinstance(value, list) else [value]


def _is_like(text: str, pattern: str) -> bool:
    return fnmatchcase(text, pattern.replace("[", "[[]"))
