"""Converts between the encryption in rows and the encryption that the cloud is asked for and reports.

A row records the report of the cloud, but only if its write requested an encryption. The clouds encrypt all
objects by default. If rows recorded that, every write would raise the feature level of the store.
``upstream_changes`` has the rules for the objects of other programs.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass, fields
from typing import TypeVar

from bleepstore.metadata import Committed, Encryption
from bleepstore.metadata.commands import CommitObject, CompleteUpload, CreateUpload
from bleepstore.metadata.encryption import SSE_C
from bleepstore.objects.derived_commands import with_encryption
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.storage import UpstreamEncryption

Write = TypeVar("Write", CommitObject, CreateUpload)

log = logging.getLogger("bleepstore.objects")


@dataclass(slots=True, kw_only=True)
class CommittedEncrypted(Committed):
    """The result of a write whose row has an encryption. It is never stored."""

    encryption: Encryption


def is_sse_c(encryption: Encryption | UpstreamEncryption | None) -> bool:
    return encryption is not None and encryption.algorithm == SSE_C


def for_upstream(
    encryption: Encryption | None, customer_key: CustomerKey | None
) -> UpstreamEncryption | None:
    if encryption is None:
        return None
    return UpstreamEncryption(
        algorithm=encryption.algorithm,
        kms_key=encryption.kms_key,
        context=encryption.context,
        bucket_key=encryption.bucket_key,
        customer_key=None if customer_key is None else customer_key.reveal(),
    )


def for_row(reported: UpstreamEncryption | None, *, by_default: bool = False) -> Encryption | None:
    if reported is None:
        return None
    return Encryption(
        reported.algorithm,
        by_default=by_default,
        kms_key=reported.kms_key,
        context=reported.context,
        bucket_key=reported.bucket_key,
    )


def as_reported(command: Write, reported: UpstreamEncryption | None) -> Write:
    """Replace the requested encryption of a command by the encryption that the cloud reported."""
    requested = command.properties.attributes.encryption
    if requested is None or (is_sse_c(requested) and is_sse_c(reported)):
        return command
    if reported is None or (requested.kms_key and not reported.kms_key):
        log.warning("the cloud ignored the encryption %s of %s", requested.algorithm, command.key)
    return with_encryption(command, for_row(reported, by_default=requested.by_default))


def result_of(command: CommitObject | CompleteUpload, committed: Committed) -> Committed:
    """Add the encryption of a command to its result, for the reply."""
    encryption = command.properties.attributes.encryption if isinstance(command, CommitObject) else None
    return with_recorded_encryption(committed, encryption)


def with_recorded_encryption(committed: Committed, encryption: Encryption | None) -> Committed:
    if encryption is None:
        return committed
    values = {field.name: getattr(committed, field.name) for field in fields(Committed)}
    return CommittedEncrypted(**values, encryption=encryption)


def recorded_encryption(committed: Committed) -> Encryption | None:
    return committed.encryption if isinstance(committed, CommittedEncrypted) else None
