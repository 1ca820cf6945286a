"""Reads settings from environment variables: from ``NAME``, or from the file that ``NAME_FILE`` names.

Docker and Kubernetes provide secrets as files. Kubernetes also sets variables for each Service. For a Service
with the name ``bleepstore`` or ``bleepstore-server`` they begin like the settings, and are ignored.
"""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, get_args, get_origin

from bleepstore.config.parsing.file import COMMENT_LINES, KeyPath, read_text
from bleepstore.config.parsing.mistakes import STRICT, Mistakes
from bleepstore.config.parsing.setting_values import Place, RawValue
from bleepstore.config.tree import USER_SETTINGS
from bleepstore.secret import Secret
from bleepstore.settings import ConfigError

PREFIX = "BLEEPSTORE_"
FILE = "_FILE"
SECRETS = Path("/run/secrets")
"""The folder of Docker for secrets. A file name without a folder is also searched here."""

# https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
_OF_SERVICES = re.compile(
    r"(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)", re.ASCII
)
_LINK = re.compile(r"(tcp|udp|sctp)://\S+:\d+", re.ASCII)

log = logging.getLogger("bleepstore")


def variables(
    environ: Mapping[str, str],
    names: Mapping[str, KeyPath],
    kinds: Mapping[KeyPath, Any],
    mistakes: Mistakes = STRICT,
) -> Iterator[RawValue]:
    """The settings in the environment, in the order of ``names``. ``kinds``: the types of the settings.

    Raises ConfigError for a file that cannot be read, and if a variable and its ``_FILE`` are both set.
    """
    for name, at in names.items():
        file = name + FILE
        if environ.get(file) and file not in names:
            with mistakes.recording(at):
                if environ.get(name):
                    raise ConfigError(f"{name} and {file} are both set: remove one of them")
                path = variable_file(environ[file])
                yield _raw_value(file, at, _read(file, path, name, at, kinds.get(at)), path)
        elif name in environ and not is_of_kubernetes(name, environ[name], names):
            yield _raw_value(name, at, environ[name])


def _raw_value(name: str, at: KeyPath, value: str, path: Path | None = None) -> RawValue:
    return RawValue(value, Place(at, lambda _: name).with_lines({}, path))


def is_of_kubernetes(name: str, value: str, names: Mapping[str, KeyPath]) -> bool:
    """Whether Kubernetes set the variable for a Service: ``BLEEPSTORE_SERVER_PORT=tcp://10.0.0.1:9000``."""
    found = name.endswith("_PORT") and _LINK.fullmatch(value) is not None
    if not found and name not in names:
        found = _OF_SERVICES.fullmatch(name.removeprefix(PREFIX)) is not None
    if found:
        log.debug("%s: ignored, because Kubernetes sets it for a Service of that name", name)
    return found


def variable_file(named: str) -> Path:
    """The file that the value of a variable ``NAME_FILE`` names."""
    path = Path(named)
    return SECRETS / named if path.name == named and not os.path.exists(path) else path  # noqa: PTH110


def _read(file: str, path: Path, name: str, at: KeyPath, kind: Any) -> str:
    text = read_text(path, f"{file}: ", COMMENT_LINES if at in USER_SETTINGS else None).removesuffix("\n")
    if "\n" in text and kind is not Secret and get_origin(kind) not in (tuple, Mapping):
        # Certificates and keys are settings that name a file. The message does not show the content.
        hint = f"; set {name} to the path instead" if Path in (kind, *get_args(kind)) else ""
        comment = next((n for n, line in enumerate(text.split("\n"), 1) if COMMENT_LINES.match(line)), None)
        if comment and not hint:
            hint = f"; remove the comment on line {comment}"
        raise ConfigError(f"{file}: {path}: expected one line{hint}")
    return text
