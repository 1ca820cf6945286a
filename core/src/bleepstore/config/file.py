"""Reads configuration files in YAML or TOML: a tree of plain values, and the line of each key."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

from bleepstore.byte_order_marks import decode_text
from bleepstore.settings import ConfigError
from bleepstore.values import dataclass

KeyPath = tuple[str, ...]


def dotted(at: KeyPath) -> str:
    """``auth.users[1].access_key`` for ``("auth", "users", "[1]", "access_key")``."""
    return ".".join(at).replace(".[", "[")


@dataclass(frozen=True, slots=True)
class ConfigFile:
    path: Path
    tree: dict[str, Any]
    lines: dict[KeyPath, int]

    def where(self, at: KeyPath) -> str:
        """``FILE:LINE`` of a key, or of the nearest section around it."""
        while at and at not in self.lines:
            at = at[:-1]
        return f"{self.path}:{self.lines[at]}" if at else str(self.path)


def read_text(path: Path, prefix: str = "") -> str:
    """The text without a byte order mark, with line feeds. Raises ConfigError, beginning with ``prefix``."""
    try:
        return decode_text(path.read_bytes()).replace("\r\n", "\n").replace("\r", "\n")
    except OSError as error:
        raise ConfigError(f"{prefix}{path}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise ConfigError(f"{prefix}{path}: is not UTF-8 text") from None


def read_file(path: Path) -> ConfigFile:
    """Read a file with the suffix ``.toml`` as TOML, and any other as YAML. Raises :class:`ConfigError`."""
    parse = _toml if path.suffix.lower() == ".toml" else _yaml
    try:
        return parse(path, read_text(path))
    except RecursionError:
        raise ConfigError(f"{path}: is nested too deeply") from None


def read_value(text: str, name: str) -> Any:
    """A text in JSON or YAML. Raises ConfigError, beginning with ``name``."""

    def without_duplicates(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(section := dict(pairs)) < len(pairs):
            raise ValueError("a duplicate key")  # the parser of YAML reports its line
        return section

    try:
        try:
            return json.loads(text, object_pairs_hook=without_duplicates)
        except ValueError:
            return _yaml(Path(name), text, is_value=True).tree.get("")
    except RecursionError:
        raise ConfigError(f"{name}: is nested too deeply") from None


def _toml(path: Path, text: str) -> ConfigFile:
    import tomllib  # imported here, as is YAML, because most servers start without a file

    try:
        tree = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        message, _, at = str(error).rpartition(" (at ")
        found = re.match(r"line (\d+), column \d+\)$", at)
        line = int(found[1]) if found else text.count("\n") + 1
        raise ConfigError(f"{path}:{line}: {message or error}{_quoting_hint(text, line)}") from None
    return ConfigFile(path, tree, _toml_lines(text))


def _quoting_hint(text: str, line: int) -> str:
    """The end of a message about a line that has a variable without quotes."""
    content = "".join(text.split("\n")[line - 1 : line])
    return '; write a variable in quotes: "${NAME}"' if re.search(r"[\s=,\[]\$\{", content) else ""


def _toml_lines(text: str) -> dict[KeyPath, int]:
    """The lines of the keys, which the parser does not report. A scan is enough, as the file is valid."""
    lines: dict[KeyPath, int] = {}
    section: KeyPath = ()
    items: dict[KeyPath, int] = {}
    for number, line in enumerate(text.splitlines(), 1):
        stripped = line.strip()
        if stripped.startswith("["):
            section = _toml_key(stripped.strip("[]").partition("]")[0])
            lines.setdefault(section, number)
            if stripped.startswith("[["):
                items[section] = items.get(section, -1) + 1
                section = (*section, f"[{items[section]}]")
                lines.setdefault(section, number)
        elif "=" in stripped and not stripped.startswith("#"):
            key = (*section, *_toml_key(stripped.partition("=")[0]))
            for depth in range(1, len(key) + 1):
                lines.setdefault(key[:depth], number)
    return lines


def _toml_key(text: str) -> KeyPath:
    return tuple(part.strip().strip("\"'") for part in text.split("."))


def _yaml(path: Path, text: str, *, is_value: bool = False) -> ConfigFile:
    """``is_value``: the text may be any value. The tree has it under the key ``""``."""
    import yaml

    reading = None
    try:
        loader = yaml.SafeLoader(text)
        node = loader.get_single_node()
        if node is None:
            return ConfigFile(path, {}, {})
        if not is_value and not isinstance(node, yaml.MappingNode):
            raise ConfigError(f"{path}:{node.start_mark.line + 1}: expected sections with keys")
        reading = _YamlTree(path, loader)
        tree = reading.value(node, ())
        return ConfigFile(path, {"": tree} if is_value else tree, reading.lines)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line = f":{mark.line + 1}" if mark is not None else ""
        # YAML reads a secret that begins with * or ! as an alias or a tag, and the parser quotes it.
        reason = re.sub(r"(alias|tag|tag handle) ['\"].*", r"\1", str(error.problem or error.context))
        hint = _quoting_hint(text, mark.line + 1) if mark is not None else ""
        raise ConfigError(
            f"{path}{line}: invalid YAML ({reason}): check indentation, colons, quotes and brackets{hint}"
        ) from None
    except yaml.YAMLError as error:
        raise ConfigError(f"{path}: {' '.join(str(error).split())}") from None
    except (ValueError, TypeError) as error:  # an invalid date, or a list as key
        line = f":{reading.line}" if reading is not None else ""
        raise ConfigError(f"{path}{line}: {error}") from None


class _YamlTree:
    """Converts the nodes of a document to plain values, and records the line of each key and item."""

    def __init__(self, path: Path, loader: Any) -> None:
        self.lines: dict[KeyPath, int] = {}
        self.line = 1
        """The line of the current node."""
        self._path = path
        self._loader = loader

    def value(self, node: Any, at: KeyPath) -> Any:
        """The value of a node. Raises ConfigError for a duplicate key."""
        import yaml

        self.line = node.start_mark.line + 1
        if isinstance(node, yaml.SequenceNode):
            return [self._inside(item, (*at, f"[{n}]"), item) for n, item in enumerate(node.value)]
        if not isinstance(node, yaml.MappingNode):
            return self._loader.construct_object(node, deep=True)
        tree: dict[str, Any] = {}
        for key_node, value_node in node.value:
            key = str(self._loader.construct_object(key_node, deep=True))
            here = (*at, key)
            if key in tree:
                line, first = key_node.start_mark.line + 1, self.lines[here]
                message = f"{dotted(here)}: is set twice, first in line {first}; remove one"
                raise ConfigError(f"{self._path}:{line}: {message}")
            tree[key] = self._inside(value_node, here, key_node)
        return tree

    def _inside(self, node: Any, at: KeyPath, mark: Any) -> Any:
        self.lines[at] = mark.start_mark.line + 1
        return self.value(node, at)
