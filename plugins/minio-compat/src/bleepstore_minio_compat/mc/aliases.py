"""Aliases: the addresses and keys of servers, from ``MC_HOST_ALIAS`` or from the configuration of ``mc``.

If the directory of that file cannot be written, as in a read-only container or for a user without a
home, a file in ``/dev/shm`` takes its place. Only the owner can read either file.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from bleepstore.secret import Secret

from bleepstore_minio_compat.mc.messages import Failure

LOCAL = "local"
"""Unless this alias is set, it is the server of this container."""
NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]*")
URL = re.compile(r"https?://(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?/?")
SHARED_MEMORY = "/dev/shm"  # noqa: S108 - files are created exclusively, and their owner is checked
MAX_FILE = 1024 * 1024
"""Bytes."""


class Alias(NamedTuple):
    """Requests are anonymous if the access key is empty."""

    url: str
    access_key: str = ""
    secret_key: Secret = Secret("")
    session_token: Secret | None = None


class Aliases:
    """The aliases of this user. All methods raise Failure."""

    def __init__(self, options: Mapping[str, str]) -> None:
        self.directory = Path(options.get("config-dir") or f"{os.environ.get('HOME', '')}/.mc").absolute()
        self._file = self.directory / "config.json"
        name = f"bleepstore-mc-{os.geteuid()}-{zlib.crc32(bytes(self.directory)):08x}.json"
        self._substitute = _runtime_file(name)

    def get(self, name: str) -> Alias | None:
        """The alias from the environment or the file; ``None`` if it is not set."""
        if text := os.environ.get(f"MC_HOST_{name}"):
            return _from_variable(f"MC_HOST_{name}", text)
        entry = self._read()["aliases"].get(name)
        if entry is None:
            return None
        url, access_key, secret_key, token = (
            str(entry.get(field) or "") for field in ("url", "accessKey", "secretKey", "sessionToken")
        )
        if not URL.fullmatch(url):
            raise Failure(f"Invalid URL for `{name}` in {self._file}.", "Expected scheme://host[:port].")
        return Alias(url, access_key, Secret(secret_key), Secret(token) if token else None)

    def set(self, name: str, alias: Alias) -> None:
        """Add or replace an alias."""
        document = self._read()
        keys = {"accessKey": alias.access_key, "secretKey": alias.secret_key.reveal()}
        document["aliases"][name] = {"url": alias.url, **keys, "api": "s3v4", "path": "auto"}
        with contextlib.suppress(OSError):
            self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            _replace(self._file, document)
            self._substitute.unlink(missing_ok=True)
            return
        try:
            _replace(self._substitute, document)
        except OSError as error:
            cause = f"{self._substitute}: {error.strerror}. Set MC_HOST_{name} or MC_CONFIG_DIR."
            raise Failure(f"Unable to save the alias in {self._file}.", cause) from None

    def _read(self) -> dict[str, Any]:
        path = self._file
        with contextlib.suppress(OSError):
            # All users can create files in /dev/shm, but cannot replace the file of another user.
            if self._substitute.lstat().st_uid == os.geteuid():
                path = self._substitute
        if not os.access(path, os.F_OK):
            return {"version": "10", "aliases": {}}
        try:
            with path.open("rb") as stream:
                document: dict[str, Any] = json.loads(stream.read(MAX_FILE))
            document["aliases"] = {name: dict(entry) for name, entry in document["aliases"].items()}
        except OSError as error:
            raise Failure(f"Unable to read {path}.", f"{error.strerror}.") from None
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
            raise Failure(
                f"Unable to read {path}.", "It is not an mc configuration file: remove it."
            ) from None
        return document


def replaces_bitnami() -> bool:
    """Whether ``packaging/image/bitnami-server`` has started the server of this container."""
    return os.access(_runtime_file("bleepstore-bitnami"), os.F_OK)


def _runtime_file(name: str) -> Path:
    return Path(os.environ.get("XDG_RUNTIME_DIR") or SHARED_MEMORY, name)


def _from_variable(variable: str, text: str) -> Alias:
    """Parse the URL in an ``MC_HOST_`` variable.

    The keys are not URL-encoded, and the secret key can have any character except a colon.
    """
    scheme, _, rest = text.partition("://")
    keys, _, address = rest.rpartition("@")
    access_key, secret_key, token, *_ = [*keys.split(":", 2), "", ""]
    if not URL.fullmatch(url := f"{scheme}://{address}"):
        raise Failure(f"Invalid URL in {variable}.", "Expected scheme://ACCESSKEY:SECRETKEY@host[:port].")
    return Alias(url, access_key, Secret(secret_key), Secret(token) if token else None)


def _replace(path: Path, document: Mapping[str, Any]) -> None:
    """Write the file atomically, so that a concurrent health check reads the old file or the new one."""
    temporary = path.with_name(f"{path.name}.{os.urandom(8).hex()}")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        with os.fdopen(descriptor, "w") as stream:
            json.dump(document, stream, indent="\t")
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
