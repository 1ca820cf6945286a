"""The rules of a replication configuration, and which of them apply to a version.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/replication-add-config.html
Each target gets a version by at most one rule: the matching one with the highest priority.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

from bleepstore import xml
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.metadata.records import ObjectProperties
from bleepstore.xml import shapes

ENABLED = "Enabled"


class ParsedReplicationRule(NamedTuple):
    """An enabled rule."""

    id: str
    target: str
    """The name of a configured target, or of a bucket of this server."""
    priority: int
    prefix: str
    tags: frozenset[tuple[str, str]]
    markers: bool
    """Whether delete markers are copied."""
    existing: bool
    """Whether versions that are older than the rule are copied."""
    kms: bool
    """Whether versions with SSE-KMS are copied."""
    kms_key: str | None
    """The KMS key of their copies."""
    modifications: bool
    """Whether changes of the tags, ACL and lock of a replica are copied."""
    acls: bool
    """Whether ACLs are copied."""
    storage_class: str | None


class Rules:
    """The enabled rules of a bucket."""

    def __init__(self, rules: Sequence[ParsedReplicationRule]) -> None:
        self.all = tuple(rules)
        by_target: dict[str, list[ParsedReplicationRule]] = {}
        for rule in sorted(rules, key=lambda rule: -rule.priority):
            by_target.setdefault(rule.target, []).append(rule)
        self.by_target: Mapping[str, Sequence[ParsedReplicationRule]] = by_target

    def matching(self, key: str, properties: ObjectProperties | None) -> Iterator[ParsedReplicationRule]:
        """The rules that copy a version, one for each target. Delete markers have no ``properties``."""
        return filter(None, (self.for_target(target, key, properties) for target in self.by_target))

    def for_target(
        self, target: str, key: str, properties: ObjectProperties | None
    ) -> ParsedReplicationRule | None:
        """The rule that copies a version to a target."""
        rule = self.by_filter(target, key, properties)
        if rule is None:
            return None
        if properties is None:
            return rule if rule.markers else None
        encryption = properties.attributes.encryption
        has_kms = encryption is not None and encryption.algorithm in (SSE_KMS, DSSE_KMS)
        return rule if rule.kms or not has_kms else None

    def by_filter(
        self, target: str, key: str, properties: ObjectProperties | None
    ) -> ParsedReplicationRule | None:
        """The rule that decides about a version. It can still leave out delete markers and SSE-KMS."""
        stored = None if properties is None else properties.tags
        tags = set(parse_qsl(stored.decode(), keep_blank_values=True)) if stored else set()
        for rule in self.by_target.get(target, ()):
            if key.startswith(rule.prefix) and rule.tags <= tags:
                return rule
        return None

    def for_change(self, target: str, key: str, properties: ObjectProperties) -> ParsedReplicationRule | None:
        """The rule that sends changes to an existing copy. It also applies if the tags no longer match."""
        by_prefix = (rule for rule in self.by_target.get(target, ()) if key.startswith(rule.prefix))
        return self.for_target(target, key, properties) or next(by_prefix, None)


@lru_cache(maxsize=64)
def read_rules(document: bytes) -> Rules:
    """The rules of a stored configuration."""
    configuration = xml.read(shapes.ReplicationConfiguration, document)
    return Rules([rule_of(rule) for rule in configuration.rules if rule.status == ENABLED])


def target_name(arn: str) -> str:
    """The ``NAME`` of ``arn:aws:s3:::NAME``, or of MinIO's ``arn:minio:replication::ID:NAME``."""
    return arn.rpartition(":")[2]


def rule_of(rule: shapes.ReplicationRule) -> ParsedReplicationRule:
    """Convert a valid rule of a configuration."""
    destination = rule.destination or shapes.Destination()
    criteria = rule.source_selection_criteria or shapes.SourceSelectionCriteria()
    conditions = rule.filter or shapes.ReplicationRuleFilter(prefix=rule.prefix)
    combined = conditions.and_
    encryption = destination.encryption_configuration
    if combined is not None:
        tags = combined.tags
    elif conditions.tag:
        tags = (conditions.tag,)
    else:
        tags = ()
    return ParsedReplicationRule(
        id=rule.id or "",
        target=target_name(destination.bucket or ""),
        priority=rule.priority or 0,
        prefix=(combined or conditions).prefix or "",
        tags=frozenset((tag.key or "", tag.value or "") for tag in tags),
        markers=_is_enabled(rule.delete_marker_replication, default=rule.filter is None),
        existing=_is_enabled(rule.existing_object_replication, default=True),
        kms=_is_enabled(criteria.sse_kms_encrypted_objects),
        kms_key=None if encryption is None else encryption.replica_kms_key_id,
        modifications=_is_enabled(criteria.replica_modifications),
        acls=destination.access_control_translation is None,
        storage_class=destination.storage_class,
    )


def _is_enabled(switch: Any, *, default: bool = False) -> bool:
    """Whether the ``Status`` of an optional element is ``Enabled``."""
    return default if switch is None else bool(switch.status == ENABLED)
