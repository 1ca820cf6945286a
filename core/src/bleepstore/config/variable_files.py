"""Reads the files that MinIO's variables name: keys, and the variables in ``MINIO_CONFIG_ENV_FILE``.

The plugin minio-compat decides which files a server uses. The reader is in the core, because ``config check``
gives the same warnings.

Authority: https://docs.min.io/community/minio-object-store/reference/minio-server/settings.html, and the
behaviour of RELEASE.2025-01-20.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from bleepstore.config.environment import variable_file
from bleepstore.config.parsing.file import COMMENT_LINES, UNMARKED_UTF16, decoded
from bleepstore.config.parsing.key_mistakes import COMMENT_AT_END, key_mistakes
from bleepstore.settings import ConfigError

MAX_BYTES = 1024 * 1024
ENV_FILE = "MINIO_CONFIG_ENV_FILE"
KEY_FILES = (
    "MINIO_ROOT_USER_FILE",
    "MINIO_ROOT_PASSWORD_FILE",
    "MINIO_ACCESS_KEY_FILE",
    "MINIO_SECRET_KEY_FILE",
)
_ASSIGNMENT = re.compile(r"(?:export\s+)?(\w+)\s*=\s*(.*)")


class VariableFiles:
    """Reads files that variables name, and collects warnings about them.

    A file is UTF-8, or UTF-16 with a byte order mark, and has at most 1 MiB. A missing file counts as empty.
    """

    def __init__(self) -> None:
        self._warnings: list[str] = []
        self._checked: list[tuple[str, str]] = []
        """Variables, each with a mistake that the loader finds in its value without knowing the file."""
        self._lines: dict[str, str] = {}
        """``FILE:LINE`` of each assigned variable."""

    def secret(self, variable: str, path: Path) -> str:
        """The text of a file with a key, without white space around it. Raises ConfigError."""
        text = _read(variable, path)
        above = text[: len(text) - len(text.lstrip())].count("\n")
        for line, mistake in key_mistakes(text.strip()):
            self._warnings.append(f"{variable}: {path}:{above + line}: {mistake}")
            self._checked.append((variable, mistake))
        return text.strip()

    def assignments(self, variable: str, path: Path) -> dict[str, str] | None:
        """The variables in lines ``[export] NAME=VALUE``; ``None`` for an empty file.

        Raises ConfigError, without the text of a line.
        """
        text = _read(variable, path, COMMENT_LINES)
        assigned = {}
        for number, line in enumerate(map(str.strip, text.splitlines()), 1):
            if not line or line.startswith("#"):
                continue
            if (match := _ASSIGNMENT.fullmatch(line)) is None:
                cause = UNMARKED_UTF16 if "\0" in line else "expected NAME=VALUE"
                raise ConfigError(f"{variable}: {path}: line {number}: {cause}")
            name, written = match.groups()
            is_quoted = len(written) > 1 and written[0] == written[-1] and written[0] in "\"'"
            assigned[name] = value = written[1:-1] if is_quoted else written
            self._lines[name] = f"{path}:{number}"
            # A line with only a key in base64 also looks like an assignment.
            shown = f": {name}" if name.startswith(("MINIO_", "BLEEPSTORE_")) else ""
            self._warnings += (f"{path}:{number}{shown}: {text}" for text in _mistakes_in(written, value))
            self._checked += ((name, mistake) for _, mistake in key_mistakes(value))
        return assigned if text.strip() else None

    def warnings(self, others: Iterable[str] = ()) -> tuple[str, ...]:
        """The warnings about the files, and those of ``others`` that are about something else."""

        def is_repeated(warning: str) -> bool:
            return any(
                warning.startswith(f"{variable}: ") and warning.endswith(mistake)
                for variable, mistake in self._checked
            )

        return (*dict.fromkeys(self._warnings), *(warning for warning in others if not is_repeated(warning)))


def with_line(error: str, files: VariableFiles) -> str:
    """An error that begins with a variable, after the file and line that assign this variable."""
    line = files._lines.get(error.partition(": ")[0])
    return error if line is None else f"{line}: {error}"


def _mistakes_in(written: str, value: str) -> list[str]:
    """Describe the likely mistakes in an assignment. ``written`` is the text after the equals sign."""
    if re.fullmatch(r"""(["'])(?:(?!\1).)*\1\s*#.*|#\s.*""", written):
        return [COMMENT_AT_END]
    mistakes = [text for _, text in key_mistakes(value, is_parsed=value != written and "${" not in value)]
    if not mistakes and value == written and value.startswith(("'", '"')):
        return ["the value has no matching closing quote, so the opening quote is part of it"]
    return mistakes


def _read(variable: str, path: Path, comments: re.Pattern[str] | None = None) -> str:
    try:
        with path.open("rb") as file:
            content = file.read(MAX_BYTES + 1)
    except FileNotFoundError:
        return ""
    except OSError as error:
        raise ConfigError(f"{variable}: {path}: {error.strerror}") from None
    if len(content) > MAX_BYTES:
        raise ConfigError(f"{variable}: {path}: is larger than 1 MiB")
    return decoded(content, f"{variable}: {path}", comments)


def minio_warnings(environ: Mapping[str, str], others: Iterable[str]) -> tuple[str, ...]:
    """Add to ``others`` the warnings of ``bleepstore server`` about the files that variables name.

    An error in such a file is a warning, because ``serve`` does not read it.
    """
    files, errors, environ = VariableFiles(), [], dict(environ)
    for variable in (ENV_FILE, *KEY_FILES):
        path = variable_file(environ.get(variable, ""))
        if not os.path.isfile(path):  # noqa: PTH113 - a pipe can be read only once
            continue
        try:
            if variable == ENV_FILE:
                environ |= files.assignments(variable, path) or {}
            else:
                files.secret(variable, path)
        except ConfigError as error:
            errors.append(f"{error}; `bleepstore server` will not start with this file")
    return (*errors, *files.warnings(others))
