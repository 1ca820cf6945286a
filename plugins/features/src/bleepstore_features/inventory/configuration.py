"""Reads the inventory configurations of a bucket."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from importlib.util import find_spec

from bleepstore.auth.policy_terms import ARN
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.encryption import SSE_KMS, SSE_S3, Encryption
from bleepstore.objects.name_rules import stored_key
from bleepstore.xml.configuration_set import configurations
from bleepstore.xml.shapes import InventoryConfiguration, InventoryEncryption

from bleepstore_features.inventory import INVENTORY

NEEDS_PYARROW = (
    "Parquet needs the Python package pyarrow, which is not installed on this server: run pip install "
    "pyarrow (with pipx or uv, add the inventory extra) and restart the server, or use the CSV format"
)
"""Clients get this text, so it has no command with the paths of the installation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Inventory:
    """An inventory configuration of a bucket."""

    id: str
    enabled: bool = True
    destination: str
    """Name of the destination bucket."""
    destination_prefix: str = ""
    format: str = "CSV"
    """``CSV`` or ``Parquet``."""
    weekly: bool = False
    older: bool = False
    """Whether the report includes older versions and delete markers."""
    prefix: str = ""
    fields: tuple[str, ...] = ()
    """The optional fields."""
    encryption: Encryption | None = None
    """The encryption of the report's objects."""

    def folder(self, bucket: str) -> str:
        """The beginning of the keys of all reports for this configuration."""
        prefix = self.destination_prefix.rstrip("/")  # programs that read keys as paths drop an empty part
        return "".join(f"{part}/" for part in (prefix, bucket, self.id) if part)


async def read_inventories(services: Services, bucket: BucketRecord) -> Sequence[Inventory]:
    """The configurations of a bucket, in the order of their ids."""
    document = await services.metadata.bucket_document(bucket.id, INVENTORY)
    stored = await configurations(document, InventoryConfiguration)
    return [
        replace(inventory, destination_prefix=stored_key(services.dialect, inventory.destination_prefix))
        for inventory in (inventory_of(stored[id]) for id in sorted(stored))
    ]


def inventory_of(configuration: InventoryConfiguration) -> Inventory:
    """Convert a valid configuration."""
    assert configuration.destination is not None
    assert configuration.schedule is not None
    destination = configuration.destination.s3bucket_destination
    filter = configuration.filter
    assert destination is not None
    return Inventory(
        id=configuration.id or "",
        enabled=configuration.is_enabled is True,
        destination=(destination.bucket or "").removeprefix(ARN),
        destination_prefix=destination.prefix or "",
        format=destination.format or "",
        weekly=configuration.schedule.frequency == "Weekly",
        older=configuration.included_object_versions == "All",
        prefix="" if filter is None else filter.prefix or "",
        fields=configuration.optional_fields or (),
        encryption=report_encryption(destination.encryption),
    )


def report_encryption(element: InventoryEncryption | None) -> Encryption | None:
    """The encryption that a configuration requests for its reports."""
    if element is not None and element.ssekms is not None:
        return Encryption(SSE_KMS, kms_key=element.ssekms.key_id)
    return None if element is None or element.sses3 is None else Encryption(SSE_S3)


def can_write(format: str) -> bool:
    """Whether the library for a format is installed."""
    return format == "CSV" or find_spec("pyarrow") is not None
