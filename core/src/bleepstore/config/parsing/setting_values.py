"""A value of the configuration: its source, and its conversion to the type of the field."""

from __future__ import annotations

import json
import re
import types
import typing
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields, is_dataclass, replace
from datetime import date, time
from functools import lru_cache
from pathlib import Path
from typing import Any

from bleepstore._values import HashableValue
from bleepstore.config.parsing.file import Base60, ConfigFile, KeyPath, dotted
from bleepstore.config.parsing.key_mistakes import GUESSABLE, is_variable, key_mistakes
from bleepstore.config.parsing.mistakes import STRICT, AlreadyReported, Mistakes
from bleepstore.interprocess import system
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import (
    ByteSize,
    ConfigError,
    Duration,
    has_default,
    settable,
)

MAX_BITS = 64
COMMAND_LINE = "command line"
"""The source of the values of options."""
_BOOLEANS = {
    "true": True,
    "false": False,
    "1": True,
    "0": False,
    "yes": True,
    "no": False,
    "on": True,
    "off": False,
}


def nearest(name: str, names: Collection[str]) -> str:
    """A hint with a similar name for the end of a message; empty if there is none."""
    from difflib import get_close_matches  # imported here, because it is needed only after a mistake

    found = get_close_matches(name, names, n=1, cutoff=0.5)
    return f", did you mean {found[0]}?" if found else ""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Place(HashableValue):
    """The source of a value, for messages."""

    at: KeyPath
    """The value's path in the configuration; ``[1]`` is the second item of a list."""
    source: Callable[[KeyPath], str]
    """``FILE:LINE`` of a path, or the name of a variable."""
    folder: Path | None = None
    """The folder of relative paths."""
    warnings: list[str] = field(default_factory=list)
    """Warnings about accepted values. All places of one source share the list."""
    references: Mapping[KeyPath, str] = field(default_factory=dict)
    """``${NAME}`` for each value of a file that was expanded; ``${NAME:-}`` if its default is empty."""
    file: ConfigFile | None = None
    """The file with the value, if the source only names it, as a variable ``NAME_FILE`` does."""
    mistakes: Mistakes = STRICT
    """Receives the errors in the keys and items of the value."""

    def reference_at(self, at: KeyPath) -> str:
        """The variable that has the value at a path, or a list or section around it; or ``""``."""
        around = (at[:length] for length in range(len(at), 0, -1))
        return next((self.references[path] for path in around if path in self.references), "")

    def inside(self, name: str) -> Place:
        """The place of a key or an item inside of this value."""
        # Each value of a file has a place, and `replace` takes five times as long.
        at = (*self.at, name)
        return Place(at, self.source, self.folder, self.warnings, self.references, self.file, self.mistakes)

    def read_entries(self, entries: Mapping[Any, Any], read: Callable[[Any, Place], Any]) -> dict[Any, Any]:
        """Read each value of a section. Those that fail are left out."""
        found = {}
        for key, value in entries.items():
            inside = self.inside(str(key))
            if not self.mistakes.has_failed(inside.at):
                with self.mistakes.recording(inside.at):
                    found[key] = read(value, inside)
        return found

    def read_items(self, items: Sequence[Any], read: Callable[[Any, Place], Any]) -> tuple[Any, ...]:
        """Read each item of a list. Those that fail are left out."""
        found = self.read_entries({f"[{n}]": item for n, item in enumerate(items)}, read)
        self.mistakes.keep(self.at, found)
        return tuple(found.values())

    def report(self, text: str, *causes: KeyPath) -> None:
        """Fail the value, and go on if the errors are collected. See :meth:`Mistakes.add`."""
        self.mistakes.add(self.at, self.error(text), *causes)

    def doubt_keys(self, unknown: Any, section: Collection[Any], names: Sequence[str]) -> None:
        """Note which absent keys of this section an unknown key may have meant."""
        absent = [name for name in names if name not in section]
        similar = [name for name in absent if nearest(str(unknown), [name])]
        self.mistakes.doubt((*self.at, name) for name in similar or absent)

    def __str__(self) -> str:
        return f"{self.source(self.at)}: {dotted(self.at)}"

    def with_lines(self, lines: Mapping[KeyPath, int], path: Path | None = None) -> Place:
        """The place of a value in the file ``path``, by default :attr:`file`. ``lines``: in the value."""
        lines = {(*self.at, *at): line for at, line in lines.items()}
        if path is None and self.file is not None:
            self.file.lines.update(lines)  # later checks start from the place of the whole value
        return self if path is None else replace(self, file=ConfigFile(path, {}, lines))

    def with_file(self) -> str:
        """Source and name, and the line in :attr:`file` if that is known."""
        return f"{self}: {self.file.where(self.at)}" if self.file and self.file.lines else str(self)

    def warn(self, text: str, line: int = 1) -> None:
        """Add a warning about an accepted value. ``line``: in the value, if it is the whole :attr:`file`."""
        if self.file is not None:
            text = f"{self.file.where(self.at) if self.file.lines else f'{self.file.path}:{line}'}: {text}"
        self.warnings.append(f"{self}: {text}")

    def error(self, text: str) -> ConfigError:
        return ConfigError(f"{self.with_file()}: {text}")

    def wrong(self, wanted: str, value: Any) -> ConfigError:
        if any(at[: len(self.at)] == self.at[: len(at)] for at in self.references):
            return self.error(f"expected {wanted}")  # the value of a variable can be a secret
        return self.error(f"expected {wanted}, found {_shown(value)}")


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class RawValue(HashableValue):
    """A value as in its source, before the conversion."""

    value: Any
    place: Place


Converter = Callable[[Any, Any, Place], Any]
"""A function like :func:`convert`, for a value with types that only its caller knows."""


def _shown(value: Any) -> str:
    """A value as in a file, at most 80 characters."""
    try:
        text = json.dumps(value, ensure_ascii=False, default=str)
    except ValueError:  # Python does not print numbers with thousands of digits
        return "a very long number"
    return text if len(text) <= 80 else f"{text[:80]}..."


def convert(value: Any, kind: Any, place: Place) -> Any:
    """Convert a value to the type of a field. Raises ConfigError."""
    if isinstance(value, int) and value.bit_length() > MAX_BITS:
        raise place.error("the number is too large")
    origin = typing.get_origin(kind)
    arguments = typing.get_args(kind)
    if origin in (typing.Union, types.UnionType):
        if is_unset(value, place) and type(None) in arguments:
            return None
        return _either(value, [a for a in arguments if a is not type(None)], place)
    if origin is tuple:
        return read_list(value, arguments[0], place)
    if origin is Mapping:
        return _named_sections(value, arguments[1], place)
    if origin is typing.Literal:
        return _choice(value, arguments, place)
    if is_dataclass(kind):
        assert isinstance(kind, type)
        return read_section(value, kind, place)
    if kind is Path:
        return _path(value, place)
    if kind in (Secret, SecretUrl):
        return kind(_secret(value, place))
    return _plain(value, kind, place)


def is_unset(value: Any, place: Place) -> bool:
    """Whether an optional setting is null, or an empty ``${NAME:-}``."""
    return value is None or (value == "" and place.references.get(place.at, "").endswith(":-}"))


def _choice(value: Any, choices: Sequence[Any], place: Place) -> Any:
    if value is False and "off" in choices:
        return "off"  # YAML reads the word without quotes as false
    if value in choices:
        return value
    for choice in choices:
        if not isinstance(choice, str) and value == json.dumps(choice):  # a number in a variable
            return choice
    raise place.wrong(" or ".join(map(json.dumps, choices)), value)


def _secret(value: Any, place: Place) -> str:
    if not isinstance(value, str):
        raise place.error("expected a string (put numbers in quotes)")
    if is_variable(value, is_parsed=_is_parsed(place)):
        raise place.error(GUESSABLE)
    return _trimmed(value, place)


def _is_parsed(place: Place) -> bool:
    """Whether the value is written in the configuration file itself."""
    return place.folder is not None and place.file is None and not place.reference_at(place.at)


@lru_cache(256)
def field_types(shape: type) -> Mapping[str, Any]:
    """The types of the fields of a section. They are cached, because each load needs them several times."""
    return typing.get_type_hints(shape)


def what_cannot_be_set(shape: Any) -> str:
    """Why a plugin's section is invalid, or ``""``. :func:`convert` must know the type of every field."""
    if not (isinstance(shape, type) and is_dataclass(shape)):
        return f"its section must be a dataclass, not {shape!r}"
    try:
        hints = field_types(shape)
    except Exception as error:
        return f"the types of {shape.__name__} cannot be read: {error}"
    for item in fields(shape):
        if not _is_settable(hints[item.name]):
            kind = getattr(item.type, "__name__", item.type)
            return f"{shape.__name__}.{item.name} has the type {kind}, which a setting cannot have"
    return ""


def _is_settable(kind: Any) -> bool:
    origin = typing.get_origin(kind)
    arguments = typing.get_args(kind)
    if origin in (typing.Union, types.UnionType):
        return all(_is_settable(one) for one in arguments if one is not type(None))
    if origin is tuple:
        return arguments[1:] == (...,) and _is_settable(arguments[0])
    if origin is Mapping:
        return arguments[0] is str and not what_cannot_be_set(arguments[1])
    if is_dataclass(kind):
        return not what_cannot_be_set(kind)
    return origin is typing.Literal or kind in (str, int, bool, Path, Secret, SecretUrl, ByteSize, Duration)


def named_entries(value: Any, place: Place, wanted: str) -> dict[Any, Any]:
    """A section whose keys the user chooses. A variable has it as JSON. Raises ConfigError."""
    if isinstance(value, str):
        try:
            value = json.loads(value)
        except ValueError:
            raise place.error("expected a JSON object") from None
    if not isinstance(value or {}, dict):
        raise place.error(f"expected a section with {wanted}")
    return value or {}


def _named_sections(value: Any, kind: type, place: Place) -> dict[str, Any]:
    """Convert ``{NAME: SECTION}`` or ``{NAME: TEXT}``."""

    def read(section: Any, inside: Place) -> Any:
        if not re.fullmatch(r"[\w.-]{1,64}", inside.at[-1], re.ASCII):
            raise inside.error("a name can contain up to 64 letters, digits, dots, hyphens and underscores")
        return (_plain if kind is str else read_section)(section, kind, inside)

    sections = place.read_entries(named_entries(value, place, "a name for each entry"), read)
    return {str(name): section for name, section in sections.items()}


def _either(value: Any, kinds: Sequence[Any], place: Place) -> Any:
    """Convert a value with several possible types: one of the literal words, or else the first type."""
    first, *others = kinds
    words = [word for other in others for word in typing.get_args(other)]
    if value in words or (value is False and "off" in words):
        return _choice(value, words, place)
    try:
        return convert(value, first, place)
    except ConfigError:
        if not words:
            raise
        names = " or ".join(json.dumps(word) for word in words)
        expected = "a duration with a unit, such as 5m," if first is Duration else "a whole number"
        raise place.wrong(f"{expected} or {names}", value) from None


def _path(value: Any, place: Place) -> Path:
    if not isinstance(value, str | Path) or not str(value) or "\0" in str(value):
        raise place.wrong("a path", value)
    if re.search("[\x01-\x1f\x85\u2028\u2029]", str(value)):  # YAML and TOML read "C:\temp" with a tab
        remedy = "put a path with backslashes in single quotes"
        if reason := system.not_on_windows("paths with control characters", remedy):
            raise place.error(reason)
    try:
        path = Path(value).expanduser()
    except RuntimeError:
        raise place.error(f"{value}: the user does not exist") from None
    return place.folder / path if place.folder is not None else path


def _plain(value: Any, kind: Any, place: Place) -> Any:
    if kind is bool:
        if isinstance(value, bool):
            return value
        if isinstance(value, str) and value.lower() in _BOOLEANS:
            return _BOOLEANS[value.lower()]
        raise place.wrong("true or false", value)
    if kind is int:
        if isinstance(value, int) and not isinstance(value, bool):
            return value
        if isinstance(value, str) and re.fullmatch(r" *-?[0-9]{1,20} *", value):
            return int(value)
        raise place.wrong("a whole number", value)
    if kind is ByteSize or kind is Duration:
        try:
            return kind.parse(str(value))
        except ValueError as error:
            raise place.wrong(str(error).removeprefix("expected "), value) from None
    if kind is str:
        if isinstance(value, Base60):
            return value.text
        if isinstance(value, str):
            return _trimmed(value, place) if place.at[-1] == "access_key" else value
        if isinstance(value, date | time):
            raise place.error("expected a string (put dates and times in quotes)")
        raise place.wrong("a string (put numbers in quotes)", value)
    raise TypeError(f"{dotted(place.at)}: a setting cannot be a {kind}")


def _trimmed(key: str, place: Place) -> str:
    """A key without white space at its end, which ``echo secret | base64`` leaves there.

    No client can send it as part of a key, and most operators do not know about it. Other probable mistakes
    cause only a warning.
    """
    if key != key.rstrip():
        place.warn("trailing whitespace was removed (`echo` adds a newline, `echo -n` does not)")
    is_document = not place.at[-1].startswith(("secret_key", "access_key", "password", "token"))
    for line, mistake in key_mistakes(key, is_parsed=_is_parsed(place), is_document=is_document):
        place.warn(mistake, line)
    return key.rstrip()


def read_list(value: Any, kind: Any, place: Place, read: Converter = convert) -> tuple[Any, ...]:
    """A list, or the text of a list in a variable: JSON, or plain items separated by commas."""
    items = value
    if value is None:
        items = []
    elif isinstance(value, str):
        items = _parsed(value, place, plain=not is_dataclass(kind))
    if not isinstance(items, Sequence) or isinstance(items, bytes):
        # A list of users contains secrets, so the message does not show the value.
        raise place.error("expected a list") if is_dataclass(kind) else place.wrong("a list", value)
    return place.read_items(items, lambda item, inside: read(item, kind, inside))


def _parsed(text: str, place: Place, *, plain: bool) -> Any:
    if not text.strip():
        return []
    if plain and not text.lstrip().startswith("["):
        return [part.strip() for part in text.split(",") if part.strip()]
    try:
        items = json.loads(text)
    except ValueError:
        items = None
    if not isinstance(items, list):
        commas = ", or names separated by commas" if plain else ""
        raise place.error(f"expected a list in JSON{commas}")
    return items


def check_keys(section: Collection[Any], names: Sequence[str], place: Place) -> None:
    for key in section:
        if key not in names:
            hint = nearest(str(key), names) or f"; valid keys are {', '.join(names)}"
            place.inside(str(key)).report(f"unknown key{hint}")
            place.doubt_keys(key, section, names)


def read_section(value: Any, kind: type, place: Place, read: Converter = convert, /, **known: Any) -> Any:
    """Convert a dictionary to a dataclass. ``known``: fields that are not in the configuration."""
    if place.mistakes.has_failed(place.at):
        raise AlreadyReported
    if not isinstance(value, dict):
        raise place.error("expected a section with keys")
    hints = field_types(kind)
    check_keys(value, [item.name for item in settable(kind) if item.name not in known], place)
    for item in fields(kind):
        if not has_default(item) and item.name not in {**value, **known}:
            place.inside(item.name).report("must be set", (*place.at, item.name))
    values = place.read_entries(value, lambda inner, inside: read(inner, hints[inside.at[-1]], inside))
    for item in fields(kind):
        is_nested = is_dataclass(hints[item.name]) and item.default_factory is hints[item.name]
        if is_nested and item.name not in {**value, **known}:  # it can have required settings
            values[item.name] = read_section({}, hints[item.name], place.inside(item.name))
    given = {key: RawValue(value[key], place.inside(key)) for key in values if key in value}
    section = create_section(kind, {**values, **known}, place, given)
    return read_section(value, kind, place, read, **known) if section is None else section


def create_section(kind: type, values: Mapping[str, Any], place: Place, given: Mapping[str, RawValue]) -> Any:
    """Create a dataclass, which can check its values. ``given``: the configured ones. Raises ConfigError.

    Returns ``None`` if it has refused one value. The caller then reads the section again, without that value.
    """
    mistakes = place.mistakes
    affected = {item.name for item in fields(kind) if mistakes.affect((*place.at, item.name))}
    if any(not has_default(item) and item.name in affected - values.keys() for item in fields(kind)):
        raise AlreadyReported
    try:
        return kind(**values)
    except ValueError as error:  # from __post_init__
        text = str(error)

    name, _, rest = text.partition(": ")
    if name in given:
        refused = entry_in(given[name], rest)
        if mistakes.has_failed(refused.at):
            raise AlreadyReported
        others = affected.intersection(re.findall(r"\w+", rest)) - {name}
        refused.report(rest, *((*place.at, other) for other in others))
        return None
    if affected:
        raise AlreadyReported  # the message can be about a value that was left out

    def build_without(name: str) -> Any:
        return kind(**{key: one for key, one in values.items() if key != name})

    raise _section_error(text, place, given, build_without)


def _section_error(
    text: str, place: Place, given: Mapping[str, RawValue], build_without: Callable[[str], object]
) -> ConfigError:
    """The error for a message of a section that does not begin with the name of a configured value.

    ``build_without``: creates the section without one of the ``given`` values.
    """
    named = [word for word in re.findall(r"\w+", text) if word in given]
    causes = [name for name in (*named, *given) if _succeeds(build_without, name)]
    if not (causes or named):
        return place.error(text)
    cause = entry_in(given[(causes or named)[0]], text)
    return ConfigError(f"{cause.source(cause.at)}: {dotted(place.at)}: {text}")


def _succeeds(build_without: Callable[[str], object], name: str) -> bool:
    with suppress(Exception):  # the setting can be required
        build_without(name)
        return True
    return False


def entry_in(raw: RawValue, text: str) -> Place:
    """The place of the item of a list that a message quotes, or else that of the whole value."""
    for n, item in enumerate(raw.value if isinstance(raw.value, list) else ()):
        name = next(iter(item), "") if isinstance(item, dict) else item
        if quotes(text, name) or quotes(text, str(name).removesuffix(":public-read")):
            place = raw.place.inside(f"[{n}]")
            if isinstance(item, dict) and isinstance(item.get(name), dict):  # an entry of ``buckets``
                keys = (key for key in item[name] if f": {key}: " in text)
                return next((place.inside(name).inside(key) for key in keys), place)
            return place
    return raw.place


def quotes(text: str, value: Any) -> bool:
    """Whether a message has a value as a word of its own."""
    if not isinstance(value, str) or not value:
        return value == "" and "''" in text
    return re.search(rf"(?<![^\s'\"(]){re.escape(value)}(?=[:;,.]?(?:\s|$)|['\")])", text) is not None
