"""Finds the certificate for HTTPS where MinIO has it.

Authority: https://docs.min.io/community/minio-object-store/operations/network-encryption.html
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.settings import ConfigError

FILES = {"server.tls.certificate": "public.crt", "server.tls.key": "private.key"}
OF_ROOT = Path("/root/.minio/certs")
"""The default in the image of MinIO, which runs as root."""
MOUNTS = Path("/proc/self/mounts")


def named_directory(options: Mapping[str, str]) -> Path | None:
    if options.get("certs-dir"):
        return Path(options["certs-dir"])
    return Path(options["config-dir"], "certs") if options.get("config-dir") else None


def certificate_in(directory: Path) -> dict[str, str]:
    """The settings for HTTPS; empty if both files are missing. Raises ConfigError if that is unknown."""
    for name in FILES.values():
        try:
            (directory / name).lstat()
        except FileNotFoundError:
            continue
        except OSError as error:
            raise ConfigError(f"{directory / name}: {error.strerror}") from None
        return {setting: str(directory / name) for setting, name in FILES.items()}
    return {}


def default_certificate(environ: Mapping[str, str]) -> dict[str, str]:
    """The result of :func:`certificate_in` for the user's directory, or else for MinIO's in its image."""
    for directory in (
        *_own_directories(environ),
        *([OF_ROOT] if system.HAS_USER_IDS and os.getuid() else []),
    ):
        if os.path.lexists(directory) and (settings := certificate_in(directory)):
            return settings
    return {}


def _own_directories(environ: Mapping[str, str]) -> list[Path]:
    home = environ.get("HOME" if system.HAS_USER_IDS else "USERPROFILE")
    return [Path(home, ".minio/certs")] if home else []


def searched_files(options: Mapping[str, str], environ: Mapping[str, str]) -> list[Path]:
    """The files that a start would use if they existed."""
    directories = [named] if (named := named_directory(options)) else [*_own_directories(environ), OF_ROOT]
    return [directory / name for directory in directories for name in FILES.values()]


def check_readable_mount() -> None:
    """Refuse with ConfigError if a container has certificates for root, which this user cannot read."""
    if _is_mounted(OF_ROOT) and not os.access(OF_ROOT.parent, os.X_OK):
        raise ConfigError(
            f"{OF_ROOT}: Permission denied: mount the certificates at /certs, and add --certs-dir /certs"
        )


def _is_mounted(directory: Path) -> bool:
    """Whether the directory, its parent or a file in it is a mount point."""
    try:
        return f" {directory.parent}".encode() in MOUNTS.read_bytes()
    except OSError:
        return False
