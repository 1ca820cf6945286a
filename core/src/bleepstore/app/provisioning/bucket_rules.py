"""Reads, writes and describes the stored rules of a bucket. It works without the features that apply them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple
from urllib.parse import unquote_plus

from bleepstore import xml
from bleepstore.events import NOTIFICATION
from bleepstore.metadata.document_names import LIFECYCLE
from bleepstore.s3.headers.cors_headers import CORS_DOCUMENT, METHODS
from bleepstore.xml import shapes
from bleepstore.xml.elements import elements


class RuleKind(NamedTuple):
    document: str
    """The name of the bucket's document."""
    shape: type
    describe: Callable[[Any], str]

    def rules(self, body: bytes | None) -> list[Any]:
        if body is None:
            return []
        configuration: Any = xml.read(self.shape, self._split(body)[1])
        return [rule for field in self._lists() for rule in getattr(configuration, field)]

    def edited(self, body: bytes | None, edit: Callable[[Any], Any]) -> bytes | None:
        """The document with edited rules. ``None`` removes a rule, and is the result if no rule is left."""
        if body is None or all(edit(rule) == rule for rule in self.rules(body)):
            return body
        head, text = self._split(body)
        configuration: Any = xml.read(self.shape, text)
        for field in self._lists():
            setattr(configuration, field, tuple(filter(None, map(edit, getattr(configuration, field)))))
        return None if configuration == self.shape() else head + xml.write(configuration)

    def _lists(self) -> list[str]:
        return [element.field for element in elements(self.shape) if element.many]

    def _split(self, body: bytes) -> tuple[bytes, bytes]:
        """Lifecycle rules are stored after a line with the value of a header."""
        start = body.index(b"\n") + 1 if self.document == LIFECYCLE else 0
        return body[:start], body[start:]


def cors_rule(origins: Sequence[str]) -> shapes.CORSRule:
    """It lets pages of these origins send any request. Authorization is unchanged."""
    return shapes.CORSRule(
        allowed_headers=("*",),
        allowed_methods=tuple(sorted(METHODS)),
        allowed_origins=tuple(origins),
        expose_headers=("ETag",),
        max_age_seconds=3600,
    )


def without_origins(body: bytes | None, origins: Sequence[str]) -> bytes | None:
    """The CORS rules without the :func:`cors_rule` of these origins, even if that was edited with the API."""
    kind = RULE_KINDS["cors"]
    given = cors_rule(origins)
    if given in kind.rules(body):
        return kind.edited(body, lambda rule: None if rule == given else rule)

    def narrowed(rule: shapes.CORSRule) -> shapes.CORSRule | None:
        if rule.id:
            return rule  # the rule of an entry has none
        others = tuple(origin for origin in rule.allowed_origins if origin not in origins)
        return shapes.CORSRule(**{**vars(rule), "allowed_origins": others}) if others else None

    return kind.edited(body, narrowed)


def content_of(rule: Any) -> bytes:
    """A rule without its id, which changes if a rule is inserted before it."""
    return xml.write(type(rule)(**{**vars(rule), "id": None}))


def _describe_cors(rule: shapes.CORSRule) -> str:
    return f"the CORS rule for {', '.join(rule.allowed_origins)}"


def _describe_notification(rule: Any) -> str:
    arn = next(value for field, value in vars(rule).items() if field.endswith("_arn"))
    filters = rule.filter.key.filter_rules if rule.filter and rule.filter.key else ()
    conditions = "".join(f", {one.name} {unquote_plus(one.value or '')}" for one in filters)
    return f"the notification of {arn} ({', '.join(rule.events)}{conditions})"


def _describe_lifecycle(rule: shapes.LifecycleRule) -> str:
    if rule.status != "Enabled":
        return f"the disabled lifecycle rule {rule.id}"
    conditions = (rule.filter.and_ or rule.filter) if rule.filter else rule
    scope = f"under {conditions.prefix}" if conditions.prefix else "in the whole bucket"
    if rule.filter and any(value for field, value in vars(conditions).items() if field != "prefix"):
        scope += ", filtered by tag or size"

    actions = []
    if rule.expiration and rule.expiration.days:
        actions.append(f"deletes objects after {in_days(rule.expiration.days)}")
    elif rule.expiration and rule.expiration.date:
        actions.append(f"deletes objects from {rule.expiration.date[:10]} on")
    elif rule.expiration and rule.expiration.expired_object_delete_marker:
        actions.append("deletes expired delete markers")
    if older := rule.noncurrent_version_expiration:
        age = f" after {in_days(older.noncurrent_days)}" if older.noncurrent_days else ""
        kept = f" except the newest {older.newer_noncurrent_versions}" * bool(older.newer_noncurrent_versions)
        actions.append(f"deletes older versions{kept}{age}")
    if abort := rule.abort_incomplete_multipart_upload:
        actions.append(f"deletes incomplete uploads after {in_days(abort.days_after_initiation or 0)}")
    if rule.transitions or rule.noncurrent_version_transitions:
        actions.append("changes storage classes")
    return f"the lifecycle rule {rule.id} ({scope}: {' and '.join(actions) or 'does nothing'})"


def in_days(days: int) -> str:
    return "1 day" if days == 1 else f"{days} days"


RULE_KINDS = {
    "cors": RuleKind(CORS_DOCUMENT, shapes.CORSConfiguration, _describe_cors),
    "lifecycle": RuleKind(LIFECYCLE, shapes.LifecycleConfiguration, _describe_lifecycle),
    "notifications": RuleKind(NOTIFICATION, shapes.NotificationConfiguration, _describe_notification),
}
"""The kinds by the option of an entry."""
