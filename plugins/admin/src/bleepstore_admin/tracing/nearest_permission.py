"""Finds the permissions of a caller that are nearest to a refused access.

The policies only supply candidates. A permission is named only if the server's decision allows it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from os.path import commonprefix
from typing import NamedTuple

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.auth.policies.conditions.condition_keys import value_of
from bleepstore.auth.policies.decision import implied_request
from bleepstore.auth.policies.named_folders import listed_prefixes, literal_start
from bleepstore.auth.policies.object_permissions import READ_OBJECT
from bleepstore.auth.policies.policy_language import Policy, Statement
from bleepstore.auth.policy_terms import ARN
from bleepstore.exchange import Access
from bleepstore.http.wildcards import wildcard

from bleepstore_admin.tracing.cause_text import quoted
from bleepstore_admin.tracing.permission_probes import MAX_PROBES, Probes, without_waiting

MAX_STATEMENTS = MAX_PATTERNS = 500
"""Maximum statements, and maximum patterns of them, that are searched for candidates."""
LISTINGS = ("s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads")
_USUAL = {
    "read": READ_OBJECT,
    "write": Permission(action="s3:PutObject", right=AclRight.WRITE, on=Scope.BUCKET),
    "list": Permission(action="s3:ListBucket", right=AclRight.READ, on=Scope.BUCKET),
}
_VERBS = {permission.action: verb for verb, permission in _USUAL.items()} | {"s3:DeleteObject": "delete"}


class _Place(NamedTuple):
    """Objects, or the prefix of a listing, that a statement names."""

    bucket: str
    start: str
    """The text before the first wildcard."""
    rest: str
    """``*`` for all keys with this start, empty for one key, or else the rest of a pattern."""


def requested_prefix(access: Access) -> str | None:
    """The prefix of a listing; ``None`` if it has none."""
    prefix = value_of("s3:prefix", access)
    return prefix if isinstance(prefix, str) else None


def statements_about(access: Access, action: str, policies: Iterable[Policy | None]) -> Iterator[Statement]:
    """The statements of some policies about the caller and an action."""
    statements = (statement for policy in policies if policy is not None for statement in policy.statements)
    for statement in islice(statements, MAX_STATEMENTS):
        if statement.actions.has(action.lower()) and statement.names(access):
            yield statement


def nearest_permissions(probes: Probes) -> tuple[list[str], str]:
    """Phrases such as "may list `a/`, but requested `a`": the action elsewhere, and another action here.

    The second result is a sentence with a small change that makes the request fit, if there is one.
    """
    if probes.is_outside:
        return [], ""
    access = probes.access
    phrases = []
    change = ""
    here = _other_action(probes)
    has_places = access.bucket is not None and (
        access.permission.action in LISTINGS or access.key is not None
    )
    if has_places and (place := _nearest_place(probes, access, _name(access))):
        phrases.append(f"may {_permission_phrase(access, place)}, but requested {_request(access, place)}")
        change = _small_change(probes, place)
    return [*phrases, here] if here else phrases or _any_permission(probes), change


def _small_change(probes: Probes, place: _Place) -> str:
    """The allowed name that differs only in a slash at its start or end, or in case, or a missing prefix."""
    access = probes.access
    is_listing = access.permission.action in LISTINGS
    if place.bucket != _bucket(access) or is_listing != access.exchange.operation.name.startswith("List"):
        return ""  # HeadBucket and the read of a missing object have no prefix to change
    name = _name(access).lstrip("/")
    if name and not (name + "/" * is_listing).lower().startswith(place.start.lower()):
        return ""
    name = place.start + name[len(place.start) :]
    moved = _moved(access, _Place(place.bucket, name, ""))
    if moved is None or not probes.allows(moved):
        return ""
    if not is_listing:
        return f"Use the key {quoted(name)}."
    return f"Send the prefix {quoted(name)}." if name else "Send an empty prefix."


def _plain(access: Access, permission: Permission) -> Access:
    """The access of a request without the headers, the query and the version of the refused one."""
    x = implied_request(access.exchange, permission.action.removeprefix("s3:"))
    x.query = {}
    return replace(access, permission=permission, exchange=x, version=None, upload=None, facts=None)


def _other_action(probes: Probes) -> str:
    """A usual action that is allowed for the requested object."""
    access = probes.access
    if access.key is None or access.key_prefix is not None:
        return ""
    is_plain = probes.needed == [access.permission.action]
    for verb in ("write", "read") if access.permission.action.startswith("s3:Put") else ("read", "write"):
        if (_USUAL[verb].action != access.permission.action or not is_plain) and probes.allows(
            _plain(access, _USUAL[verb])
        ):
            return f"may {verb} this object ({_USUAL[verb].action})"
    return ""


def _any_permission(probes: Probes) -> list[str]:
    """The nearest place for a usual action other than the refused one."""
    access = probes.access
    for permission in _USUAL.values():
        if permission.action != access.permission.action:
            plain = _plain(access, permission)
            if place := _nearest_place(probes, plain, _name(access)):
                return [f"may {_permission_phrase(plain, place)}"]
    return []


def _name(access: Access) -> str:
    return requested_prefix(access) or access.key or ""


def _bucket(access: Access) -> str:
    return access.exchange.bucket_name or "" if access.bucket is None else access.bucket.name


def _nearest_place(probes: Probes, access: Access, name: str) -> _Place | None:
    """The allowed place whose start has most in common with ``name``. The same bucket comes first."""
    if probes.remaining <= 0:
        return None
    bucket = _bucket(access)
    action = access.permission.action
    wanted = name.lstrip("/").lower()
    statements = list(statements_about(access, action, (*probes.policies, probes.bucket_policy)))
    places = (place for each in statements if each.allow for place in _places(each, action, bucket))

    def distance(place: _Place) -> tuple[int, ...]:
        of_bucket = _common_length(place.bucket, bucket)
        common = _common_length(place.start.lower(), wanted)
        return place.bucket != bucket, -of_bucket, -common, not place.start, not place.rest, len(place.start)

    has_deny = not all(statement.allow for statement in statements)
    for place in sorted(dict.fromkeys(islice(places, MAX_PATTERNS)), key=distance)[:MAX_PROBES]:
        if probes.remaining <= 0:
            break
        is_certain = not has_deny or place.rest in ("", "*")  # a deny could except a part of a pattern
        if is_certain and (moved := _moved(access, place)) is not None and probes.allows(moved):
            return place
    return None


def _common_length(first: str, second: str) -> int:
    return len(commonprefix((first, second)))  # noqa: RUF071 - keys are not paths


def _places(statement: Statement, action: str, bucket: str) -> Iterator[_Place]:
    """Yield the places that a statement names. A pattern for buckets is taken for ``bucket``."""
    prefixes = list(islice(listed_prefixes(statement), MAX_PATTERNS)) if action in LISTINGS else []
    for pattern in () if statement.resources.negated else statement.resources.patterns:
        name, slash, keys = pattern.text.removeprefix(ARN).partition("/")
        is_open = name.endswith("*") and not slash
        name = bucket if literal_start(name)[1] else name
        if action in LISTINGS:
            for prefix in prefixes or ["*"]:
                yield _Place(name, literal_start(prefix)[0], "")
        elif slash or is_open:
            yield _Place(name, *literal_start(keys if slash else "*"))


def _moved(access: Access, place: _Place) -> Access | None:
    """Move the access to another place. ``None`` if that has no bucket, or includes the refused key."""
    bucket = access.bucket
    is_listing = access.permission.action in LISTINGS
    if bucket is None or place.bucket != bucket.name:
        metadata = access.exchange.services.metadata
        bucket = without_waiting(metadata.bucket(place.bucket)) if place.bucket.isascii() else None
        if bucket is None:
            return None
    elif not is_listing and access.key and wildcard(place.start + place.rest).matches(access.key):
        return None  # the object can have another owner, which a question about the place would not show
    moved = replace(access, bucket=bucket, object=None, upload=None, key=None, key_prefix=None)
    if is_listing:
        moved.facts = {**(access.facts or {}), "s3:prefix": place.start}
    else:
        moved.key = place.start + place.rest
        moved.facts = None
        moved.key_prefix = place.start if place.rest == "*" else None
    return moved


def _permission_phrase(access: Access, place: _Place) -> str:
    """The words after "may"."""
    action = access.permission.action
    bucket = f"the bucket {quoted(place.bucket)}"
    verb = _VERBS.get(action, f"use {action} for")
    name = place.start + ("" if place.rest == "*" and place.start[-1:] in ("", "/") else place.rest)
    if name:
        is_here = access.bucket is not None and place.bucket == access.bucket.name
        return f"{verb} {quoted(name)}" + ("" if is_here else f" in {bucket}")
    return (
        f"{verb} {bucket} with an empty prefix" if action in LISTINGS else f"{verb} all objects of {bucket}"
    )


def _request(access: Access, place: _Place) -> str:
    if place.bucket != _bucket(access):
        return f"the bucket {quoted(_bucket(access))}"
    return quoted(_name(access)) if _name(access) else "the whole bucket"
