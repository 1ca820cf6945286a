"""Refuses settings with which a gateway cannot use its cloud bucket safely."""

from __future__ import annotations

import re

from bleepstore.config.served_bucket import cloud_section, configured_bucket, is_single_writer, split_url
from bleepstore.settings import ConfigError, Settings
from bleepstore.storage.native import RESERVED

_DIRECTORY_BUCKET = re.compile(r".*--xa?-s3|arn:[^:]*:s3express:.*")
"""The names of directory buckets and of their access points, and their ARNs."""
_MULTI_REGION = re.compile(r".*\.mrap|arn:[^:]*:s3::[^:]*:accesspoint[:/].*")
"""An alias, or the ARN of an access point without a region."""


def check_s3_bucket(name: str, setting: str) -> None:
    """Refuse the kinds of Amazon's buckets that a gateway cannot use. Raises ConfigError."""
    if _DIRECTORY_BUCKET.fullmatch(name):
        raise ConfigError(
            f"{setting}: {name} is a directory bucket (S3 Express) or its access point, which does not list "
            "keys in order and has no MD5 ETags: use a general purpose bucket"
        )
    if _MULTI_REGION.fullmatch(name):
        raise ConfigError(
            f"{setting}: {name} is a Multi-Region Access Point, whose requests can reach different buckets, "
            "so reads could be stale and conditional writes could replace newer objects: use one of its "
            "buckets"
        )


def check_s3_url(url: str) -> None:
    """Call :func:`check_s3_bucket` for the value of ``--files``."""
    # The ARN of an access point has a slash of its own.
    match = re.match(r"s3://(?:(arn:[^/@]*/[^/]*)|([^/@]*)(?:/|$))", url)
    if match is not None:
        check_s3_bucket(match[1] or match[2], "--files")


def check_bucket_settings(settings: Settings) -> None:
    """Check the settings of a gateway that do not depend on the store. Raises ConfigError."""
    at = f"storage.{settings.storage.backend}"
    if settings.storage.backend == "aws":
        check_s3_bucket(getattr(cloud_section(settings), "bucket", ""), f"{at}.bucket")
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
