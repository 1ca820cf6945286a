"""Writes the objects of a report, if the destination's policy allows it."""

from __future__ import annotations

from collections.abc import AsyncIterable

from bleepstore.access import Decision, ServiceCaller
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    Encryption,
    MetadataBusy,
    MetadataFull,
    MetadataUnavailable,
    Refused,
)
from bleepstore.objects.name_rules import stored_key
from bleepstore.storage import AccessRefused, StorageFault, Unsupported

from bleepstore_features.shared.service_writes import decide_report, report_facts

FAULTS = (MetadataBusy, MetadataFull, MetadataUnavailable, Refused, S3Error, StorageFault, OSError)
"""The errors that the writing of a report expects."""


def problem_of(fault: BaseException) -> str:
    """The text of an error, for operators."""
    return fault.message.rstrip(".") if isinstance(fault, S3Error) else str(fault) or type(fault).__name__


async def authorize_report(
    services: Services,
    caller: ServiceCaller,
    destination: BucketRecord,
    key: str,
    *,
    acl: bytes | None = None,
    encryption: Encryption | None = None,
) -> BucketRecord:
    """Check a write, and return the destination as it is now. Raises S3Error AccessDenied, NoSuchBucket."""
    current = await services.metadata.bucket(destination.name)
    if current is None or current.id != destination.id:
        raise S3Error("NoSuchBucket")
    facts = await report_facts(services, current, acl, encryption)
    decision, rule = await decide_report(services, caller, current, key, facts, has_acl=acl is not None)
    if decision is not Decision.ALLOW:
        raise S3Error("AccessDenied", f"the destination bucket {current.name} refuses the write: {rule}")
    return current


async def put_report(
    services: Services,
    caller: ServiceCaller,
    destination: BucketRecord,
    key: str,
    content: bytes | AsyncIterable[bytes],
    content_type: str,
    *,
    acl: bytes | None = None,
    encryption: Encryption | None = None,
) -> Committed:
    """Authorize and write a report.

    Raises the errors of :func:`authorize_report` and of ``ObjectStore.put``.

    If a served folder refuses the file, that is an AccessDenied: it is no outage of other destinations.
    """
    key = stored_key(services.dialect, key)
    bucket = await authorize_report(services, caller, destination, key, acl=acl, encryption=encryption)
    try:
        return await services.objects.put(
            bucket,
            key,
            content,
            **services.stamp(),
            content_type=content_type,
            acl=acl,
            encryption=encryption,
        )
    except (AccessRefused, Unsupported) as fault:
        if not services.objects.is_watched:
            raise
        cause = next(iter(getattr(fault, "__notes__", ())), str(fault))  # without the key, which changes
        raise S3Error(
            "AccessDenied", f"the destination bucket {bucket.name} refuses the write: {cause}"
        ) from fault
