"""Validates a lifecycle configuration as S3 does.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLifecycleConfiguration.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/lifecycle-transition-general-considerations.html
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from bleepstore import xml
from bleepstore._time_units import DAY
from bleepstore.config.bucket_documents import MINIMUM_SIZE
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.http.object_headers import ARCHIVE_CLASSES, COLD_CLASSES
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.lifecycle_rules import CLASSES, date
from bleepstore.s3.bucket.configuration import accepts_minio_rules
from bleepstore.storage import Layout
from bleepstore.storage._cloud_bucket import served_cloud
from bleepstore.xml.json_form import from_json
from bleepstore.xml.shapes import LifecycleConfiguration, LifecycleRule, LifecycleRuleFilter, Tag

from bleepstore_features.lifecycle.stored_form import MINIMUMS, checked_minimum, stored_document
from bleepstore_features.shared.read_only import why_read_only

MAX_ID_LENGTH = 255
MAX_PREFIX_BYTES = 1024
MAX_DAYS = (1 << 31) - 1
MAX_NEWER_VERSIONS = 100
"""Maximum of NewerNoncurrentVersions."""
MAX_NEWER_VERSIONS_AT_MINIO = (1 << 31) - 1
TARGETS = frozenset(CLASSES) - {"STANDARD", "REDUCED_REDUNDANCY"}
NO_SUCH_CLASS = (
    "'{}' is not a valid storage class for a transition. This server has no remote tiers like MinIO's: "
    "remove the transition, or use an S3 storage class."
)
MIN_DAYS = {"STANDARD_IA": 30, "ONEZONE_IA": 30}
"""Minimum age of an object in days for a transition to this class."""


async def check_declared(services: Services, bucket: BucketRecord, document: dict[str, Any]) -> bytes | None:
    """The document to store for the option ``lifecycle`` of a bucket. Raises S3Error."""
    values = dict(document)
    minimum = checked_minimum(values.pop(MINIMUM_SIZE, MINIMUMS[0]))
    configuration = from_json(LifecycleConfiguration, values)
    if not configuration.rules:
        return None
    check_for_store(services, configuration)
    return stored_document(minimum, xml.write(configuration))


def check_for_store(services: Services, configuration: LifecycleConfiguration) -> None:
    """Validate a configuration, and check that this store can apply it. Raises S3Error."""
    check_rules(
        configuration,
        classes=services.storage.capabilities.layout is Layout.OPAQUE,
        archives=services.settings.storage.cold_classes != "refuse",
        minio=accepts_minio_rules(services),
    )
    if not any(rule.status == "Enabled" and rule.expiration is not None for rule in configuration.rules):
        return
    if services.objects.is_read_only:
        reason = why_read_only(services)
    elif served_cloud(services.storage) is not None:
        reason = "other programs use this cloud bucket: use the cloud's own lifecycle rules"
    else:
        return
    raise S3Error("AccessDenied", f"No rule can expire objects, because {reason}.")


def check_rules(
    configuration: LifecycleConfiguration, *, classes: bool, archives: bool, minio: bool = False
) -> None:
    """Validate a lifecycle configuration.

    Raises S3Error.

    ``classes``: whether the server supports transitions to other storage classes. ``archives``: whether these
    can be archive classes such as GLACIER. ``minio``: whether the store has MinIO's dialect.
    """
    if not configuration.rules:
        raise S3Error("MalformedXML")
    seen: set[str] = set()
    for rule in configuration.rules:
        if rule.id and len(rule.id) > MAX_ID_LENGTH:
            raise _invalid(f"ID length should not exceed allowed limit of {MAX_ID_LENGTH}")
        if rule.id and rule.id in seen:
            raise _invalid("Rule ID must be unique. Found same ID for more than one rule")
        seen.add(rule.id or "")
        if rule.status not in ("Enabled", "Disabled"):
            raise S3Error("MalformedXML", "Status must be Enabled or Disabled.")
        _check_filter(rule, minio=minio)
        _check_actions(rule, minio=minio)
        _check_transitions(rule, classes=classes, archives=archives)
        _check_order(rule)


def _invalid(message: str) -> S3Error:
    return S3Error("InvalidArgument", message)


def _check_filter(rule: LifecycleRule, *, minio: bool) -> None:
    if (rule.filter is None) == (rule.prefix is None):
        raise S3Error("MalformedXML", "A rule must have either Filter or Prefix.")
    filtered = rule.filter or LifecycleRuleFilter(prefix=rule.prefix)
    elements = [value for value in vars(filtered).values() if value is not None]
    if len(elements) > 1:
        raise S3Error("MalformedXML", "Several conditions of a filter must be inside And.")
    if filtered.and_ is not None and all(value in (None, ()) for value in vars(filtered.and_).values()):
        raise S3Error("MalformedXML", "And must not be empty, because it would match all objects.")

    conditions = filtered.and_ or filtered
    if filtered.and_:
        tags: tuple[Tag, ...] = filtered.and_.tags
    elif filtered.tag:
        tags = (filtered.tag,)
    else:
        tags = ()
    prefix = conditions.prefix or ""
    if len(prefix.encode()) > MAX_PREFIX_BYTES:
        raise S3Error("InvalidRequest", f"The maximum size of a prefix is {MAX_PREFIX_BYTES}.")
    if len({tag.key for tag in tags}) < len(tags):
        raise S3Error("InvalidRequest", "Duplicate Tag Keys are not allowed.")

    larger = conditions.object_size_greater_than
    smaller = conditions.object_size_less_than
    lower_bound = larger or 0
    is_empty_range = smaller is not None and smaller <= lower_bound
    if lower_bound < 0 or is_empty_range:
        raise S3Error(
            "InvalidRequest", "'ObjectSizeLessThan' has to be greater than 'ObjectSizeGreaterThan'."
        )

    # MinIO accepts the following actions with any filter. Tags and sizes match no marker and no upload,
    # except that a maximum size would match all uploads, because their size counts as 0.
    aborts_uploads = rule.abort_incomplete_multipart_upload is not None
    aborts_with_maximum_size = aborts_uploads and smaller is not None
    if minio and not aborts_with_maximum_size:
        return

    has_tags_or_size = bool(tags) or larger is not None or smaller is not None
    if aborts_uploads and has_tags_or_size:
        what = "Tags" if tags else "Object Size"
        raise S3Error("InvalidRequest", f"AbortIncompleteMultipartUpload cannot be specified with {what}.")
    removes_markers = rule.expiration is not None and rule.expiration.expired_object_delete_marker
    if removes_markers and has_tags_or_size:
        raise S3Error("MalformedXML", "ExpiredObjectDeleteMarker cannot be specified with tags or sizes.")


def _check_actions(rule: LifecycleRule, *, minio: bool) -> None:
    expiration = rule.expiration
    noncurrent = rule.noncurrent_version_expiration
    abort = rule.abort_incomplete_multipart_upload
    if not (expiration or noncurrent or abort or rule.transitions or rule.noncurrent_version_transitions):
        raise S3Error("InvalidRequest", "At least one action needs to be specified in a rule")
    if expiration is not None:
        timed = [value for value in (expiration.days, expiration.date) if value is not None]
        markers = expiration.expired_object_delete_marker
        has_several = len(timed) + bool(markers) > 1
        is_empty = not timed and markers is None
        if has_several or is_empty:
            raise S3Error("MalformedXML", "Expiration needs one of Days, Date and ExpiredObjectDeleteMarker.")
        _check_days(expiration.days, "'Days' for Expiration action")
        _check_date(expiration.date)
    if noncurrent is not None:
        days = noncurrent.noncurrent_days
        newer = noncurrent.newer_noncurrent_versions
        if days is None and newer is None:
            raise S3Error("MalformedXML", "NoncurrentVersionExpiration needs NoncurrentDays.")
        _check_days(days, "'NoncurrentDays' for NoncurrentVersionExpiration action")
        _check_newer(newer, MAX_NEWER_VERSIONS_AT_MINIO if minio else MAX_NEWER_VERSIONS)
    if abort is not None:
        if abort.days_after_initiation is None:
            raise S3Error("MalformedXML", "AbortIncompleteMultipartUpload needs DaysAfterInitiation.")
        name = "'DaysAfterInitiation' for AbortIncompleteMultipartUpload action"
        _check_days(abort.days_after_initiation, name)


def _check_transitions(rule: LifecycleRule, *, classes: bool, archives: bool) -> None:
    changes = [(t.storage_class, t.days, t.date) for t in rule.transitions]
    changes += [(t.storage_class, t.noncurrent_days, None) for t in rule.noncurrent_version_transitions]
    for storage_class, days, moment in changes:
        has_exactly_one_time = (days is None) != (moment is None)
        if not has_exactly_one_time or storage_class is None:
            raise S3Error("MalformedXML", "A transition needs a StorageClass, and either days or a date.")
        if storage_class not in TARGETS:
            code = "MalformedXML" if storage_class in ("", *CLASSES) else "NotImplemented"
            raise S3Error(code, NO_SUCH_CLASS.format(storage_class[:100]))
        if storage_class in ARCHIVE_CLASSES and not archives:
            raise S3Error("NotImplemented", f"Transition to {storage_class}: {COLD_CLASSES}")
        if not classes:
            raise S3Error("NotImplemented", "Transitions are not implemented for gateways or served folders.")
        minimum = MIN_DAYS.get(storage_class or "", 0)
        if days is not None and not minimum <= days <= MAX_DAYS:
            raise _invalid(
                "'Days' in Transition action must be greater than or equal to "
                f"{minimum} for storageClass '{storage_class}'"
            )
        _check_date(moment)
    for t in rule.noncurrent_version_transitions:
        _check_newer(t.newer_noncurrent_versions)


def _check_order(rule: LifecycleRule) -> None:
    """Check that days and dates are not mixed, and that the expiration follows the last transition.

    Raises S3Error.
    """
    transitions = rule.transitions
    expiration = rule.expiration
    uses_dates = any(t.date is not None for t in transitions)
    uses_days = any(t.date is None for t in transitions)
    if uses_dates and uses_days:
        raise _mixed("Transition", rule)
    if expiration is not None and transitions:
        time_in_other_unit = expiration.days if uses_dates else expiration.date
        if time_in_other_unit is not None:
            raise _mixed("Expiration and Transition", rule)
        _check_later("Days", expiration.days, [t.days for t in transitions], rule)
        _check_later("Date", _moment(expiration.date), [_moment(t.date) for t in transitions], rule)
    noncurrent = rule.noncurrent_version_expiration
    if noncurrent is not None:
        days = [t.noncurrent_days for t in rule.noncurrent_version_transitions]
        _check_later("NoncurrentDays", noncurrent.noncurrent_days, days, rule, "NoncurrentVersion")


def _check_later(
    unit: str, expiration: int | None, transitions: Sequence[int | None], rule: LifecycleRule, of: str = ""
) -> None:
    if expiration is not None and any(expiration <= t for t in transitions if t is not None):
        raise _invalid(
            f"'{unit}' in the {of}Expiration action for {_filter_name(rule)} must be greater than '{unit}' "
            f"in the {of}Transition action"
        )


def _mixed(actions: str, rule: LifecycleRule) -> S3Error:
    text = f"Found mixed 'Date' and 'Days' based {actions} actions in lifecycle rule for {_filter_name(rule)}"
    return S3Error("InvalidRequest", text)


def _moment(text: str | None) -> int | None:
    return None if text is None else date(text)


def _filter_name(rule: LifecycleRule) -> str:
    """The filter in the form of AWS's error messages."""
    if rule.filter is None:
        return f"prefix '{rule.prefix or ''}'"
    conditions = rule.filter.and_ or rule.filter
    return f"filter '(prefix={conditions.prefix or ''})'"


def _check_days(days: int | None, what: str) -> None:
    if days is not None and not 0 < days <= MAX_DAYS:
        raise _invalid(f"{what} must be a positive integer, at most {MAX_DAYS}")


def _check_newer(newer: int | None, maximum: int = MAX_NEWER_VERSIONS) -> None:
    if newer is not None and not 0 < newer <= maximum:
        raise _invalid(f"'NewerNoncurrentVersions' must be a positive integer up to {maximum}")


def _check_date(text: str | None) -> None:
    if text is None:
        return
    moment = date(text)
    if moment is None:
        raise S3Error("MalformedXML")
    if moment % DAY:
        raise _invalid("'Date' must be at midnight GMT")
