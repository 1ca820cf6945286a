"""Replaces ``${NAME}`` and ``${NAME:-default}`` in the values of a configuration file.

Only a whole value is replaced, and only once. The result is a text, which is converted to the type of the
setting like the text of a ``BLEEPSTORE_*`` variable. Any variable can hold a secret, so messages name the
variable instead of its value.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any

from bleepstore.config.parsing.file import ConfigFile, KeyPath
from bleepstore.config.parsing.key_mistakes import NOT_EXPANDED, VARIABLE
from bleepstore.config.parsing.mistakes import STRICT, Mistakes
from bleepstore.config.parsing.setting_values import Place
from bleepstore.secret import Secret

REFERENCE = r"\$\{([A-Z0-9_]+)(?::-((?:(?!\$\{).)*))?\}"
"""The pattern of a value that is replaced. It is also valid in a JSON Schema."""
_NOT_REPLACED = r"\$\{[A-Z_][A-Z0-9_]*[}:?-]|^\$\{\w+(\}$|:-)"
"""Texts that a shell or Compose would expand."""
_SECRET_NAME = r"(?i)secret|passw|token|credential|api_?key"  # noqa: S105
_MIN_SECRET = 8
"""A shorter value can be a word of a message. It is hidden only in quotes, or if it is a known secret."""


class Expansion:
    """Expands the values of one file, and remembers the variables that it used."""

    def __init__(
        self,
        file: ConfigFile,
        environ: Mapping[str, str],
        ignored: Collection[KeyPath] = (),
        mistakes: Mistakes = STRICT,
    ) -> None:
        """Prepare to expand a file. Variables may be missing in the ``ignored`` sections."""
        self._file = file
        self._environ = environ
        self._ignored = ignored
        self._references: dict[KeyPath, str] = {}
        self.place = Place(
            (), self._source, file.path.absolute().parent, references=self._references, mistakes=mistakes
        )
        """The place of the whole file."""
        self.values: dict[str, str] = {}
        """The values of the variables that were read, or their defaults, by name."""
        self.secrets: list[Secret] = []
        """Values that are secrets by the name of their variable or setting, whatever its type is."""

    def _source(self, at: KeyPath) -> str:
        where = self._file.where(at)
        reference = self.place.reference_at(at)
        return f"{where} ({reference})" if reference else where

    def expand(self, value: Any, place: Place) -> Any:
        """The value with all texts in it expanded. Raises ConfigError for a missing variable."""
        if place.at in self._ignored:
            return value
        if isinstance(value, dict):
            return {name: self.expand(item, place.inside(name)) for name, item in value.items()}
        if isinstance(value, list):
            return [self.expand(item, place.inside(f"[{n}]")) for n, item in enumerate(value)]
        if isinstance(value, str) and re.fullmatch(rf"(?:{VARIABLE})(/.*)?", value):
            place.warn(NOT_EXPANDED)
        if isinstance(value, str) and "${" in value:
            with place.mistakes.recording(place.at):
                return self._text(value, place)
        return value

    def _text(self, text: str, place: Place) -> str:
        if text.startswith("$${"):
            return text[1:]
        match = re.fullmatch(REFERENCE, text)
        if match is None:
            if re.search(_NOT_REPLACED, text):
                rule = "only a whole value ${NAME} or ${NAME:-default}, with NAME in capitals, is expanded"
                place.warn(f"is used literally; {rule}")
            return text
        name, default = match.groups()
        if default is None and name not in self._environ:
            raise place.error(f"the variable {name} is not set; set it, or write ${{{name}:-DEFAULT}}")
        if default is None and not self._environ[name]:
            # Compose passes a missing variable as an empty one, which would turn off a key or a limit.
            raise place.error(
                f"the variable {name} is empty; set it, or write ${{{name}:-}} if it is optional"
            )
        self._references[place.at] = text if default == "" else f"${{{name}}}"
        value = self.values[name] = self._environ.get(name) or default or ""
        if value and re.search(_SECRET_NAME, f"{name} {place.at[-1]}"):
            self.secrets.append(Secret(value))
        return value

    def without_values(self, message: str) -> str:
        """A message of a check or a plugin, with ``${NAME}`` instead of the values of variables."""
        for name, value in sorted(self.values.items(), key=lambda item: -len(item[1])):
            text = value.strip()
            reference = f"${{{name}}}"
            if not text:
                continue
            for quoted in (repr(value), repr(text), f'"{text}"'):
                message = message.replace(quoted, reference)
            if len(text) >= _MIN_SECRET or Secret(value) in self.secrets:
                message = re.sub(rf"(?<![\w.-]){re.escape(text)}(?![\w-]|\.\w)", reference, message)
        return message
