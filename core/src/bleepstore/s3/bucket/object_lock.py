"""The object lock configuration of a bucket, with the default retention for new versions.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectLockConfiguration.html
``sqlite.apply.version_locks`` ensures that it is never disabled.
"""

from __future__ import annotations

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.metadata.default_retention import (
    DAYS,
    MODES,
    OBJECT_LOCK,
    YEARS,
    DefaultRetention,
    dump_default,
    load_default,
)
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml import shapes

MAX_RETENTION = {DAYS: 36_500, YEARS: 100}
AT_CREATION = "x-amz-bucket-object-lock-enabled"


async def _check(x: Exchange, requested: shapes.ObjectLockConfiguration) -> bytes:
    """Check the configuration, and return its stored form.

    Raises S3Error MalformedXML, InvalidArgument, NotImplemented (event holds).
    """
    if requested.object_lock_enabled != "Enabled":
        raise S3Error("MalformedXML")
    if requested.rule is None:
        return dump_default(None)
    default = requested.rule.default_retention
    if default is None:
        raise S3Error("MalformedXML")
    if default.default_event_hold is not None:
        raise S3Error("NotImplemented", "Event holds are not implemented.")
    if default.mode not in MODES or (default.days is None) == (default.years is None):
        raise S3Error("MalformedXML")
    unit, amount = (YEARS, default.years) if default.days is None else (DAYS, default.days)
    assert amount is not None
    if amount <= 0:
        message = "Default retention period must be a positive integer value."
        raise invalid_argument(message, unit, str(amount))
    if amount > MAX_RETENTION[unit]:
        raise invalid_argument(
            f"Default retention period must be at most {MAX_RETENTION[unit]}.", unit, str(amount)
        )
    return dump_default(DefaultRetention(default.mode, amount, unit))


def _show(x: Exchange, stored: bytes | None) -> shapes.ObjectLockConfiguration | None:
    if stored is None:
        return None
    default = load_default(stored)
    rule = None
    if default is not None:
        days, years = (default.amount, None) if default.unit == DAYS else (None, default.amount)
        rule = shapes.ObjectLockRule(
            default_retention=shapes.DefaultRetention(mode=default.mode, days=days, years=years)
        )
    return shapes.ObjectLockConfiguration(object_lock_enabled="Enabled", rule=rule)


OBJECT_LOCK_CONFIGURATION = Configuration(
    name=OBJECT_LOCK,
    shape=shapes.ObjectLockConfiguration,
    absent="ObjectLockConfigurationNotFoundError",
    check=_check,
    skipped=(),
    show=_show,
)


def documents_at_creation(x: Exchange) -> dict[str, bytes]:
    """The documents of a new bucket with object lock, which also enables versioning.

    Raises S3Error InvalidArgument, and NotImplemented if the storage backend does not support versioning.
    """
    requested = x.headers.get(AT_CREATION, "false")
    if requested.lower() not in ("true", "false"):
        raise invalid_argument("Invalid value for the header.", AT_CREATION, requested)
    if requested.lower() == "false":
        return {}
    if not x.services.objects.keeps_versions:
        raise S3Error("NotImplemented", Header=AT_CREATION)
    return {VERSIONING: b"Enabled", OBJECT_LOCK: dump_default(None)}
