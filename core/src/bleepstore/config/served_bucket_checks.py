"""Refuses settings with which an existing cloud bucket cannot be served safely."""

from __future__ import annotations

from bleepstore.config.served_bucket import cloud_section, configured_bucket, is_single_writer, split_url
from bleepstore.settings import ConfigError, Settings
from bleepstore.storage.native import RESERVED


def check_bucket_settings(settings: Settings) -> None:
    """Check the settings of a gateway that do not depend on the store. Raises ConfigError."""
    at = f"storage.{settings.storage.backend}"
    served = configured_bucket(settings)
    if served is None:
        if getattr(cloud_section(settings), "read_only", False):
            raise ConfigError(f"{at}.read_only: applies only to a served bucket: set {at}.as_bucket too")
        return
    from bleepstore.config.served_folders.folder_layout import check_only_bucket

    if settings.metadata.engine != "sqlite":
        raise ConfigError(
            f"metadata.engine: is {settings.metadata.engine}, but a cluster cannot serve an existing cloud "
            "bucket: use sqlite"
        )
    if is_single_writer(settings) and not served.read_only:
        raise ConfigError(
            f"{at}.conditions: is single_writer, so a write could destroy an object that another program "
            f"has just stored: add --read-only, or set {at}.read_only"
        )
    # These look as if they belonged to --files. Ignoring them would serve or allow more than intended.
    if "storage.files.read_only" in settings.sources and not served.read_only:
        raise ConfigError(f"storage.files.read_only: applies only to a folder: use {at}.read_only instead")
    if "storage.files.exclude" in settings.sources:
        raise ConfigError("storage.files.exclude: applies only to a folder: remove it, or serve a prefix")
    _, _, prefix = split_url(served.url)
    if prefix and not {"", ".", "..", RESERVED}.isdisjoint(prefix.split("/")):
        raise ConfigError(f"{at}.prefix: must not contain //, or the segments ., .. and {RESERVED}")
    check_only_bucket(settings, served.as_bucket, served.url)
