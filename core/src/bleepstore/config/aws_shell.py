"""The endpoint and the profile that the AWS CLI would use in this shell.

Authority: https://docs.aws.amazon.com/cli/latest/userguide/cli-configure-files.html
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from bleepstore.settings import ConfigError

ENDPOINT_VARIABLES = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
"""The first one that is set counts, as in the AWS SDKs."""


def endpoint_source() -> str:
    """Where :func:`shell_endpoint` is set, for messages."""
    variables = (name for name in ENDPOINT_VARIABLES if os.environ.get(name))
    return next(variables, f"endpoint_url of the profile {profile_name()}")


def shell_endpoint() -> str | None:
    """The URL in the variables, or else in the profile that they name."""
    for variable in ENDPOINT_VARIABLES:
        if url := os.environ.get(variable):
            return url
    if name := profile_name():
        with suppress(ConfigError):  # a command that needs keys reports it
            return (read_profile(name) or {}).get("endpoint_url") or None
    return None


def shell_identity() -> str:
    """The shell's access key, or the name of a profile that stores none. Empty if it names neither."""
    if access_key := os.environ.get("AWS_ACCESS_KEY_ID", "").strip():
        return access_key
    if name := profile_name():
        with suppress(ConfigError):
            return (read_profile(name) or {}).get("aws_access_key_id") or name
    return name


def profile_name() -> str:
    """Empty if the shell names no profile."""
    return os.environ.get("AWS_PROFILE") or os.environ.get("AWS_DEFAULT_PROFILE", "")


def read_profile(name: str) -> dict[str, str] | None:
    """The settings of a profile from both files, or ``None`` if neither has it. Raises ConfigError."""
    settings = _section("AWS_CONFIG_FILE", "~/.aws/config", name if name == "default" else f"profile {name}")
    keys = _section("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials", name)
    if settings is None and keys is None:
        return None
    return (settings or {}) | (keys or {})


def _section(variable: str, default: str, name: str) -> dict[str, str] | None:
    import shlex
    from configparser import Error, RawConfigParser  # most servers have no profile, and save its memory

    path = Path(os.path.expanduser(os.environ.get(variable) or default))  # noqa: PTH111 - never raises
    parser = RawConfigParser()
    try:
        parser.read(path, encoding="utf-8-sig")
    except (Error, UnicodeError):
        # The parser's message would quote a line, which can have a secret.
        raise ConfigError(f"{path}: is not a valid file of profiles: correct it, or pass --config") from None
    for section in parser:
        with suppress(ValueError):  # a name can be in quotes: [profile "my name"]
            if name in (section, " ".join(shlex.split(section))):
                return dict(parser[section])
    return None


def aws_sections(setting: Callable[[str], Any], *, is_gateway: bool) -> list[str]:
    """The sections of the parts of a server that call AWS. The shell has what they do not set."""
    is_used = {
        "storage.aws": is_gateway,
        "backup.aws": str(setting("backup.to") or "").startswith("s3://"),
        "encryption.aws": setting("encryption.kms") == "aws",
    }
    return [name for name in is_used if is_used[name]]


def origin(url: str) -> tuple[str, str | None, int] | None:
    """Scheme, host and port; ``None`` if the text is not a URL of HTTP."""
    try:
        parts = urlsplit(url)
        port = {"http": 80, "https": 443}[parts.scheme]
        port = port if parts.port is None else parts.port
    except (KeyError, ValueError):
        return None
    return parts.scheme, "127.0.0.1" if parts.hostname == "localhost" else parts.hostname, port
