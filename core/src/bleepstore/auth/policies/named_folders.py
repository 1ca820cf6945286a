"""The buckets and folders that the policies of a caller name. Whether it may use them is decided elsewhere.

A folder is the text before the first wildcard of a resource, or of a condition on ``s3:prefix``.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/walkthrough1.html
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from bleepstore.access import Identity
from bleepstore.auth.policies.policy_language import Statement
from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.dialects import Dialect
from bleepstore.http.wildcards import LITERAL_MARKS, Wildcard

_WILDCARD = re.compile(r"[*?]")
_MARKED = {ord(character): mark for character, mark in LITERAL_MARKS.items()}
_UNMARKED = str.maketrans({mark: character for character, mark in LITERAL_MARKS.items()})
_ACTIONS = ("s3:listbucket", "s3:getobject", "s3:putobject", "s3:deleteobject")
_BUCKET = re.compile(r"[a-zA-Z0-9._*?-]{1,255}")
_MAX_KEY_BYTES = 1024


class NamedFolder(NamedTuple):
    bucket: str
    """A name, or a pattern with ``*`` and ``?``."""
    prefix: str
    """Ends with a slash. Empty for the whole bucket."""

    @property
    def is_pattern(self) -> bool:
        return _WILDCARD.search(self.bucket) is not None


def named_folders(identity: Identity, dialect: Dialect | None) -> Iterator[NamedFolder]:
    """Yield the folders that the policies of a caller name.

    Folders can repeat. The folders of the key and the session come first, as they are the narrowest.
    """
    for policy in required_policies(identity, dialect):
        for statement in policy.statements:
            if any(map(statement.actions.has, _ACTIONS)):
                yield from _of_statement(statement)


def _of_statement(statement: Statement) -> Iterator[NamedFolder]:
    """Yield the folders that an allow includes, or that a deny excepts."""
    resources = statement.resources
    listed = [prefix for text in listed_prefixes(statement) for prefix in _folders(text)]
    if not (statement.allow or resources.negated or listed):
        return
    if statement.allow and resources.negated:
        patterns = ["*"]
    else:
        patterns = [pattern.text for pattern in resources.patterns]
    for pattern in patterns:
        bucket, _, keys = pattern.split(":", 5)[-1].partition("/")
        if not _BUCKET.fullmatch(bucket):
            continue
        prefixes = [*_folders(keys), *listed] if statement.allow or resources.negated else listed
        # `lake*` is a common way to name a bucket together with its objects.
        for name in filter(None, dict.fromkeys((bucket, bucket.removesuffix("*")))):
            yield from (NamedFolder(name, prefix) for prefix in prefixes)


def listed_prefixes(statement: Statement) -> Iterator[str]:
    """The patterns of the conditions on ``s3:prefix``."""
    for condition in statement.conditions:
        if condition.key == "s3:prefix" and condition.negated is not statement.allow:
            for value in condition.values:
                if isinstance(value, Wildcard):
                    yield value.text
                elif isinstance(value, str):
                    yield value.translate(_MARKED)


def literal_start(pattern: str) -> tuple[str, str]:
    """The text before the first wildcard of a pattern, and the rest."""
    start = _WILDCARD.split(pattern, maxsplit=1)[0]
    return start.translate(_UNMARKED), pattern[len(start) :].translate(_UNMARKED)


def _folders(pattern: str) -> Iterator[str]:
    """Yield the folders that a pattern names.

    These are ``home/`` for ``home/*.txt``, and ``home/`` and ``home/anna/`` for ``home/anna*``.
    """
    start, rest = literal_start(pattern)
    if len(start.encode(errors="replace")) > _MAX_KEY_BYTES or re.search(r"[\ud800-\udfff]", start):
        return
    folder = start[: start.rfind("/") + 1]
    yield folder
    if rest.startswith("*") and start != folder:
        yield f"{start}/"
