"""Rewrites the documents of MinIO's SDKs in the form that AWS requires.

If a program leaves out an argument, these SDKs omit an element that AWS requires, or send an empty one. The
rewritten document is validated and stored like any other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.xml import shapes
from bleepstore.xml.document_reader import Extensions


async def in_aws_form(shape: type, text: bytes, extensions: Extensions | None) -> bytes:
    """The rewritten document, or ``text`` if it needs no change. Raises S3Error NotImplemented."""
    rewrite = _REWRITES.get(shape)
    if rewrite is None:
        return text
    try:
        # Unknown elements are refused, so that a misspelled element does not count as a missing one.
        document: Any = await xml.read_in_turns(shape, text, (), extensions, partial=True)
    except S3Error as error:
        if error.code != "MalformedXML":
            raise
        return text  # the operation decides by its own rules
    original = xml.write(document)
    rewrite(document)
    rewritten = xml.write(document)
    return text if rewritten == original else rewritten


def _tagging(document: shapes.Tagging) -> None:
    document.tag_set = document.tag_set or ()
    _add_empty_values(document.tag_set)


def _add_empty_values(tags: Iterable[shapes.Tag]) -> None:
    for tag in tags:
        tag.value = tag.value or ""


def _tags_of(conditions: shapes.LifecycleRuleFilter | shapes.ReplicationRuleFilter) -> tuple[shapes.Tag, ...]:
    if conditions.and_ is not None:
        return conditions.and_.tags
    return () if conditions.tag is None else (conditions.tag,)


def _lifecycle(document: shapes.LifecycleConfiguration) -> None:
    for rule in document.rules:
        if rule.filter is not None:
            _add_empty_values(_tags_of(rule.filter))
            _move_prefix_into_filter(rule, rule.filter)
        elif rule.prefix is None:
            rule.filter = shapes.LifecycleRuleFilter(prefix="")
        if rule.abort_incomplete_multipart_upload == shapes.AbortIncompleteMultipartUpload():
            rule.abort_incomplete_multipart_upload = None
        noncurrent = rule.noncurrent_version_expiration
        if noncurrent is not None and noncurrent.newer_noncurrent_versions == 0:
            noncurrent.newer_noncurrent_versions = None


def _move_prefix_into_filter(rule: shapes.LifecycleRule, conditions: shapes.LifecycleRuleFilter) -> None:
    """At MinIO, an object must match both the prefix of a rule and its filter."""
    if rule.prefix is None:
        return
    if conditions.prefix is not None or (conditions.and_ is not None and conditions.and_.prefix):
        return  # a rule with two prefixes is ambiguous, and stays invalid
    if conditions.and_ is not None:
        conditions.and_.prefix = rule.prefix
    elif conditions == shapes.LifecycleRuleFilter():
        conditions.prefix = rule.prefix
    else:
        combined = shapes.LifecycleRuleAndOperator(
            prefix=rule.prefix,
            tags=_tags_of(conditions),
            object_size_greater_than=conditions.object_size_greater_than,
            object_size_less_than=conditions.object_size_less_than,
        )
        rule.filter = shapes.LifecycleRuleFilter(and_=combined)
    rule.prefix = None


def _replication(document: shapes.ReplicationConfiguration) -> None:
    document.role = document.role or ""
    for rule in document.rules:
        _disable_empty_switches(rule)
    if not any(_needs_filter(rule) for rule in document.rules):
        return  # AWS's first schema has neither filters nor priorities
    for rule in document.rules:
        rule.priority = rule.priority or 0
        if rule.filter is None:
            rule.filter = shapes.ReplicationRuleFilter(prefix=rule.prefix)
            rule.prefix = None
        _drop_unused_conditions(rule.filter)
        _add_empty_values(_tags_of(rule.filter))


def _drop_unused_conditions(conditions: shapes.ReplicationRuleFilter) -> None:
    """minio-go sends both ``And`` and ``Tag`` in each filter, and leaves the unused ones empty."""
    if conditions.and_ is None or conditions.tag is None:
        return
    if conditions.and_ == shapes.ReplicationRuleAndOperator():
        conditions.and_ = None
    if conditions.tag == shapes.Tag():
        conditions.tag = None


def _disable_empty_switches(rule: shapes.ReplicationRule) -> None:
    criteria = rule.source_selection_criteria or shapes.SourceSelectionCriteria()
    for switch in (rule.existing_object_replication, criteria.replica_modifications):
        if switch is not None and not switch.status:
            switch.status = "Disabled"


def _needs_filter(rule: shapes.ReplicationRule) -> bool:
    criteria = rule.source_selection_criteria or shapes.SourceSelectionCriteria()
    return rule.filter is not None or criteria.replica_modifications is not None


_REWRITES: dict[type, Callable[[Any], None]] = {
    shapes.Tagging: _tagging,
    shapes.LifecycleConfiguration: _lifecycle,
    shapes.ReplicationConfiguration: _replication,
}
