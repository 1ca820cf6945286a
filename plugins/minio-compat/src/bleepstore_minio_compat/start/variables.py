"""Reads the variables of MinIO that the core does not read, or reads by other rules.

Authority: https://docs.min.io/community/minio-object-store/reference/minio-server/settings.html, and the
behaviour of RELEASE.2025-01-20: a file has priority over its variable, a missing or empty file is skipped,
and white space around a key in a file is removed.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, TypeAlias, TypeVar

from bleepstore.serving import VariableFiles

Defaults: TypeAlias = dict[str, tuple[Any, str]]
"""Values of settings, each with its source."""

SECRETS = Path("/run/secrets")
KEYS = ("auth.access_key", "auth.secret_key")
ROOT = ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD")
OLDER = ("MINIO_ACCESS_KEY", "MINIO_SECRET_KEY")
ENV_FILE = "MINIO_CONFIG_ENV_FILE"
IMAGE_FILES = {
    "MINIO_ROOT_USER_FILE": "access_key",
    "MINIO_ROOT_PASSWORD_FILE": "secret_key",
    "MINIO_ACCESS_KEY_FILE": "access_key",
    "MINIO_SECRET_KEY_FILE": "secret_key",
    "MINIO_KMS_SECRET_KEY_FILE": "kms_master_key",
    ENV_FILE: "config.env",
}
"""The variables that name files, with the values that the image of MinIO gives them."""
_READ = re.compile(
    "MINIO_(ROOT_USER|ROOT_PASSWORD|ACCESS_KEY|SECRET_KEY|KMS_SECRET_KEY|REGION|SITE_REGION|SERVER_URL|BROWSER"
    "|CONSOLE_ADDRESS|BROWSER_REDIRECT_URL)(_FILE)?"
    "|MINIO_(ADDRESS|VOLUMES|CONFIG_ENV_FILE|API_CORS_ALLOW_ORIGIN|DOMAIN|REGION_NAME)"
    r"|MINIO_NOTIFY_WEBHOOK_(ENABLE|ENDPOINT|AUTH_TOKEN|CLIENT_CERT|CLIENT_KEY)(_\w+)?"
)
_OF_KUBERNETES = re.compile(r"MINIO_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP)(_\w+)?)")
_T = TypeVar("_T")


class Variables:
    """The environment, with the content of ``MINIO_CONFIG_ENV_FILE``. Raises ConfigError."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        self.environ = dict(environ)
        """The environment without the variables whose files are missing, which the core would refuse."""
        self.without_file: list[str] = []
        """The variables with missing files that the operator has set."""
        self.files = VariableFiles()
        self.environ |= self._file(ENV_FILE, self.files.assignments) or {}
        self._keys = self._key_pair()
        self.root_user: str = self._keys[KEYS[0]][0] if self._keys else ""
        if in_file := self._secret("MINIO_KMS_SECRET_KEY_FILE"):
            self.environ.pop("MINIO_KMS_SECRET_KEY", None)
        self.kms_key = in_file or self.get("MINIO_KMS_SECRET_KEY")

    def get(self, name: str) -> str:
        return self.environ.get(name, "")

    def defaults(self) -> Defaults:
        origins = "MINIO_API_CORS_ALLOW_ORIGIN"
        defaults: Defaults = {
            **self._keys,
            "server.cors_origins": (_items(self.get(origins)) or ["*"], origins),
        }
        if domains := _items(self.get("MINIO_DOMAIN")):
            defaults["server.domains"] = list(dict.fromkeys([*domains, "localhost"])), "MINIO_DOMAIN"
        if self.get("MINIO_REGION_NAME") and not (self.get("MINIO_REGION") or self.get("MINIO_SITE_REGION")):
            defaults["server.region"] = self.get("MINIO_REGION_NAME"), "MINIO_REGION_NAME"
        return defaults

    def ignored(self) -> Iterator[str]:
        """The names of the variables that have no meaning here."""
        for name, value in sorted(self.environ.items()):
            is_of_kubernetes = _OF_KUBERNETES.fullmatch(name) or value.startswith("tcp://")
            if name.startswith("MINIO_") and value and not _READ.fullmatch(name) and not is_of_kubernetes:
                yield name

    def _key_pair(self) -> Defaults:
        """The root credentials from the variables; empty without keys.

        If only one half is set, the other is empty, so that the error names it.
        """
        pair = []
        for root, older in zip(ROOT, OLDER, strict=True):
            files = [(self._secret(name), name) for name in (f"{root}_FILE", f"{older}_FILE")]
            pair.append(next((file for file in files if file[0]), (self.get(root), root)))
        if not any(value for value, _ in pair):
            pair = [(self.get(name), name) for name in OLDER]
        return dict(zip(KEYS, pair, strict=True)) if any(value for value, _ in pair) else {}

    def _secret(self, name: str) -> str:
        return self._file(name, lambda variable, path: self.files.secret(variable, path) or None) or ""

    def _file(self, name: str, read: Callable[[str, Path], _T | None]) -> _T | None:
        """The content of the file that a variable names; ``None`` if it is missing or empty."""
        default = IMAGE_FILES[name]
        named = self.environ.pop(name, "")
        places = [Path(named), SECRETS / named] if named else []
        if not named and name.removesuffix("_FILE") not in ROOT and _has_image_file(default):
            places = [SECRETS / default]
        for path in places:
            if (content := read(name, path)) is not None:
                self.environ[name] = str(path)
                return content
        if named not in ("", default):
            self.without_file.append(name)
        return None


def _has_image_file(name: str) -> bool:
    """Whether a secret applies without a variable. One key alone could belong to another program."""
    names = ("access_key", "secret_key") if name in ("access_key", "secret_key") else (name,)
    return all(os.path.lexists(SECRETS / name) for name in names)


def _items(text: str) -> list[str]:
    return [item for part in text.split(",") if (item := part.strip())]
