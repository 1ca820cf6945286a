"""Reads configuration files in YAML or TOML: a tree of plain values, and the line of each key."""

from __future__ import annotations

import gc
import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bleepstore._values import HashableValue
from bleepstore.settings import ConfigError
from bleepstore.user_input.byte_order_marks import decode_text

KeyPath = tuple[str, ...]
COMMENT_LINES = re.compile(r"[ \t]*#")
"""Matches the beginning of a line that is a comment."""
UNMARKED_UTF16 = (
    "contains NUL characters, which suggests UTF-16 without a byte order mark; save the file as UTF-8"
)
_COMMENTS = re.compile(r".*#")
"""Matches the beginning of a line that can end with a comment. Only the parser knows whether it does."""
_UNDECODED = "\ufdd0"
"""A noncharacter, which replaces the bytes of a comment that are not UTF-8."""
_JSON_TOKEN = re.compile(r'("(?:[^"\\]|\\.)*")(\s*:)?|[][{},\n]')


def dotted(at: KeyPath) -> str:
    """Join a path such as ``("auth", "users", "[1]", "access_key")`` to ``auth.users[1].access_key``."""
    return ".".join(at).replace(".[", "[")


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class ConfigFile(HashableValue):
    path: Path
    tree: dict[str, Any]
    lines: dict[KeyPath, int]

    def where(self, at: KeyPath) -> str:
        """Locate a key, or the nearest section around it, as ``FILE:LINE``."""
        while at and at not in self.lines:
            at = at[:-1]
        return f"{self.path}:{self.lines[at]}" if at else str(self.path)


def read_text(path: Path, prefix: str = "", comments: re.Pattern[str] | None = None) -> str:
    """The :func:`decoded` text of a file, with line feeds. Raises ConfigError, beginning with ``prefix``."""
    try:
        content = path.read_bytes()
    except OSError as error:
        raise ConfigError(f"{prefix}{path}: {error.strerror}") from None
    text = decoded(content, f"{prefix}{path}", comments)
    if comments and "\0" in text[:2]:  # a secret keeps its value, whatever it is
        raise ConfigError(f"{prefix}{path}: {UNMARKED_UTF16}")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def decoded(content: bytes, name: str, comments: re.Pattern[str] | None = None) -> str:
    """The text without a byte order mark. Raises ConfigError, beginning with ``name``.

    ``comments``: matches a line up to its comment. A comment can have any encoding, such as Windows-1252. A
    value cannot, because a wrong guess would change a key or a path.
    """
    try:
        return decode_text(content)
    except UnicodeDecodeError as error:
        if error.encoding != "utf-8":
            raise ConfigError(f"{name}: is not UTF-8 text, and not valid UTF-16; save it as UTF-8") from None
    text = re.sub("[\udc80-\udcff]", _UNDECODED, content.decode("utf-8-sig", "surrogateescape"))
    for number, line in enumerate(re.split(r"\r\n?|\n", text), 1):
        before, undecoded, _ = line.partition(_UNDECODED)
        if undecoded and not (comments and comments.match(before)):
            raise ConfigError(f"{name}: is not UTF-8 text in line {number}; save it as UTF-8")
    return text


def read_file(path: Path) -> ConfigFile:
    """Read a file with the suffix ``.toml`` as TOML, and any other as YAML. Raises :class:`ConfigError`."""
    parse = _toml if path.suffix.lower() == ".toml" else _yaml
    text = read_text(path, comments=_COMMENTS)
    try:
        file = parse(path, text)
        _check_decoded(file.tree, file.lines, str(path), text)
    except RecursionError:
        raise ConfigError(f"{path}: is nested too deeply") from None
    return file


def read_yaml(path: Path) -> tuple[Any, dict[KeyPath, int]]:
    """Read a file with :func:`read_value`. Raises ConfigError."""
    return read_value(read_text(path, comments=_COMMENTS), str(path))


def _check_decoded(value: Any, lines: dict[KeyPath, int], name: str, text: str) -> None:
    """Refuse bytes that are not UTF-8, unless they are in a comment. Raises ConfigError."""
    for at in _undecoded(value, ()) if _UNDECODED in text else ():
        line = next((f" in line {lines[at[:n]]}" for n in range(len(at), 0, -1) if at[:n] in lines), "")
        raise ConfigError(f"{name}: is not UTF-8 text{line}; save it as UTF-8")


def _undecoded(value: Any, at: KeyPath) -> Iterator[KeyPath]:
    if isinstance(value, list):
        value = {f"[{n}]": item for n, item in enumerate(value)}
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _undecoded(name, (*at, name))
            yield from _undecoded(item, (*at, name))
    elif isinstance(value, str) and _UNDECODED in value:
        yield at


def json_lines(text: str) -> dict[KeyPath, int]:
    """The lines of the keys, and of the texts and sections in lists, of a valid text in JSON."""
    lines: dict[KeyPath, int] = {}
    path: list[str | int] = []
    number = 1
    for match in _JSON_TOKEN.finditer(text):
        symbol = match[0]
        if symbol in ("]", "}"):
            path.pop()
        elif symbol == ",":
            path[-1] = path[-1] + 1 if isinstance(path[-1], int) else ""
        elif symbol != "\n":
            if match[2]:
                path[-1] = json.loads(match[1])
            lines.setdefault(tuple(f"[{step}]" if isinstance(step, int) else step for step in path), number)
            if symbol in ("[", "{"):
                path.append(0 if symbol == "[" else "")
        number += symbol.count("\n")
    return lines


def read_value(text: str, name: str) -> tuple[Any, dict[KeyPath, int]]:
    """The value of a text in JSON or YAML, and its lines. Raises ConfigError, beginning with ``name``."""

    def without_duplicates(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(section := dict(pairs)) < len(pairs):
            raise ValueError("a duplicate key")  # the parser of YAML reports its line
        return section

    try:
        try:
            value, lines = json.loads(text, object_pairs_hook=without_duplicates), json_lines(text)
        except ValueError:
            file = _yaml(Path(name), text, is_value=True)
            value = file.tree.get("")
            lines = file.lines
        _check_decoded(value, lines, name, text)
    except RecursionError:
        raise ConfigError(f"{name}: is nested too deeply") from None
    return value, lines


def _toml(path: Path, text: str) -> ConfigFile:
    import tomllib  # imported here, as is YAML, because most servers start without a file

    from bleepstore.config.parsing.toml_lines import toml_lines

    try:
        tree = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        message, _, at = str(error).rpartition(" (at ")
        found = re.match(r"line (\d+), column \d+\)$", at)
        line = int(found[1]) if found else text.count("\n") + 1
        raise ConfigError(f"{path}:{line}: {message or error}{_hint(text, line)}") from None
    return ConfigFile(path, tree, toml_lines(text))


def _hint(text: str, line: int) -> str:
    """The end of a message about a line that cannot be parsed: its probable cause, without its text."""
    lines = text.split("\n")
    content = "".join(lines[line - 1 : line])
    for number in line, line - 1:  # YAML notices the mistake only in the next line
        if re.match("[^#\"']*\u00a0", "".join(lines[number - 1 : number])):
            return f"; line {number} contains a no-break space, replace it with a space"
    hints = (
        (r"[\s=,\[]\$\{", '; put the variable in quotes: "${NAME}"'),
        (r"^\s*```", "; remove the code fence lines"),
        ("[=:]\\s*\\[?[\u2018\u201c\u201e]", '; replace the curly quotes with "'),
        (r"rights: +[a-z-]+: ", "; write permissions without a space, such as read-write:lake"),
        (r"^ *\t", "; indent with spaces"),
        (r'"[A-Za-z]:\\', "; put a path with backslashes in single quotes"),
    )
    return next((hint for pattern, hint in hints if re.search(pattern, content)), "")


@contextmanager
def _without_collections() -> Iterator[None]:
    """The nodes of a large file are not garbage, but the collector would spend half of the time on them."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@_without_collections()
def _yaml(path: Path, text: str, *, is_value: bool = False) -> ConfigFile:
    """Parse YAML. With ``is_value``, the text may be any value, which the tree has under the key ``""``."""
    import yaml

    from bleepstore.config.parsing.libyaml_loader import composed

    reading = None
    try:
        loader, node = composed(text)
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
        hint = _hint(text, mark.line + 1) if mark is not None else ""
        if error.context_mark and re.search("quoted scalar|flow (seq|map)", error.context or "") and not hint:
            hint = f"; a quote or bracket begins in line {error.context_mark.line + 1}"
        raise ConfigError(
            f"{path}{line}: invalid YAML ({reason}): check indentation, colons, quotes and brackets{hint}"
        ) from None
    except yaml.reader.ReaderError as error:
        number = text.count("\n", 0, error.position) + 1
        raise ConfigError(f"{path}: unacceptable character {error.character:#04x} in line {number}") from None
    except yaml.YAMLError as error:
        raise ConfigError(f"{path}: {' '.join(str(error).split())}") from None
    except (ValueError, TypeError) as error:  # an invalid date, or a list as key
        line = f":{reading.line}" if reading is not None else ""
        raise ConfigError(f"{path}{line}: {error}") from None


class Base60(int):
    """YAML 1.1 reads ``3:00`` as the number 180. A setting of the type ``str`` takes the text."""

    text: str

    def __new__(cls, number: int, text: str = "") -> Base60:
        value = super().__new__(cls, number)
        value.text = text
        return value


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
            value = self._loader.construct_object(node, deep=True)
            return Base60(value, node.value) if type(value) is int and ":" in node.value else value
        tree: dict[str, Any] = {}
        for key_node, value_node in node.value:
            key = str(self._loader.construct_object(key_node, deep=True))
            here = (*at, key)
            if key in tree:
                line = key_node.start_mark.line + 1
                first = self.lines[here]
                message = f"{dotted(here)}: is set twice, first in line {first}; remove one"
                raise ConfigError(f"{self._path}:{line}: {message}")
            tree[key] = self._inside(value_node, here, key_node)
        return tree

    def _inside(self, node: Any, at: KeyPath, mark: Any) -> Any:
        self.lines[at] = mark.start_mark.line + 1
        return self.value(node, at)
