"""Reads the settings ``users``, ``groups`` and ``policies``. :mod:`.user_checks` checks their values.

A missing quote or a wrong indentation can move a secret key to any place of an entry. So the messages give
the place of a value, and do not quote it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import date
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from bleepstore.auth.policies.policy_mistakes import policy_mistakes
from bleepstore.auth.users.built_in_policies import RIGHTS
from bleepstore.config.parsing.file import KeyPath, dotted, json_lines, read_text, read_value, read_yaml
from bleepstore.config.parsing.mistakes import AlreadyReported
from bleepstore.config.parsing.setting_values import Place, convert
from bleepstore.config.user_checks import policy_fault
from bleepstore.secret import Secret
from bleepstore.settings import (
    AccessKeySettings,
    ConfigError,
    GroupSettings,
    IamUserSettings,
    PolicyDocument,
    settable,
)

SHORT_FORM = (
    "expected ACCESS_KEY:SECRET_KEY:RIGHTS, such as app:SECRET:read-write:lake+read-only:logs; if the secret "
    "key contains a colon or a comma, write the user as {access_key: ..., secret_key: ..., rights: [...]}"
)
_STRUCTURED = re.compile(r"\s*(\[|\{|-\s|---)")
"""The beginning of a text in JSON or YAML."""
_COMMENT = re.compile(r"^[ \t]*#.*", re.MULTILINE)


def read_setting(value: Any, place: Place) -> Any:
    """The value of the setting at ``place``. Raises ConfigError."""
    (name,) = place.at
    if name == "users":
        return _users(value, place)
    if isinstance(value, str):
        value, place = _parsed(value, place)
    if value != [] and not isinstance(value, dict | None):
        raise place.error("expected a section with a name for each entry")
    read = _group if name == "groups" else _policy
    return place.read_entries(value or {}, read)


def _parsed(text: str, place: Place) -> tuple[Any, Place]:
    try:
        value, lines = read_value(text, "the text")
    except ConfigError as error:
        raise place.error(str(error)) from None
    return value, place.with_lines(lines)


def _users(value: Any, place: Place) -> tuple[IamUserSettings, ...]:
    if isinstance(value, str):
        text = _COMMENT.sub("", value)
        if _STRUCTURED.match(text):
            value, place = _parsed(value, place)
        else:
            users = [(n, user) for n, line in enumerate(text.split("\n"), 1) for user in _split(line, ",")]
            value = [user for _, user in users]
            place = place.with_lines({(f"[{index}]",): line for index, (line, _) in enumerate(users)})
    return _list(value, place, _user)


def _split(text: str, separator: str) -> list[str]:
    return [part.strip() for part in re.split(separator, text) if part.strip()]


def _list(value: Any, place: Place, read: Callable[[Any, Place], Any]) -> tuple[Any, ...]:
    if not isinstance(value, list | None):
        raise place.error("expected a list")
    return place.read_items(value or (), read)


def _user(value: Any, place: Place) -> IamUserSettings:
    if isinstance(value, str):
        return _short_user(value, place)
    return IamUserSettings(**_with_key_pair(_fields(value, IamUserSettings, place), place))


def _short_user(text: str, place: Place) -> IamUserSettings:
    """Parse ``ACCESS_KEY:SECRET_KEY:RIGHTS``.

    The last part is required, so that a secret key with a separator is an error and not another user.
    """
    access_key, _, rest = text.strip().partition(":")
    secret_key, _, rest = rest.partition(":")
    rights = tuple(_without_space(part.strip()) for part in rest.split("+"))
    if not all(rights) or any(":" in one and one.partition(":")[0] not in RIGHTS for one in rights):
        raise place.error(SHORT_FORM)
    secret = _secret(secret_key, place.inside("secret_key"))
    return IamUserSettings(access_key=access_key, secret_key=secret, rights=rights)


def _key(value: Any, place: Place) -> AccessKeySettings:
    key = AccessKeySettings(**_with_key_pair(_fields(value, AccessKeySettings, place), place))
    for name, result in ("expires", "never expires"), ("policy", "has all of its user's permissions"):
        if name in value and not getattr(key, name):
            place.inside(name).warn(f"is empty, so the key {result}")
    return key


def _group(value: Any, place: Place) -> GroupSettings:
    return GroupSettings(**_fields({} if value is None else value, GroupSettings, place))


def _fields(value: Any, kind: type, place: Place) -> dict[str, Any]:
    names = [item.name for item in settable(kind)]
    if not isinstance(value, dict):
        raise place.error(f"expected a section with the keys {', '.join(names)}")
    for key in value:
        if key not in names:
            similar = get_close_matches(key, names, n=1)
            hint = f", did you mean {similar[0]}?" if similar else f"; valid keys are {', '.join(names)}"
            source = place.source((*place.at, key))
            error = ConfigError(f"{source}: {dotted(place.at)}: has an unknown key{hint}")
            place.mistakes.add((*place.at, str(key)), error)
            place.doubt_keys(key, value, names)
    # `config show` writes null for a setting without a value.
    given = {key: item for key, item in value.items() if item is not None}
    return place.read_entries(given, lambda item, inside: _READERS[inside.at[-1]](item, inside))


def _with_key_pair(fields: dict[str, Any], place: Place) -> dict[str, Any]:
    """The fields of an entry, with the secret key from its file.

    A key that has failed is empty, so that the rest of the entry can still be checked.
    """
    in_file = place.inside("secret_key_file")
    secret_at = (*place.at, "secret_key")
    pair = {"access_key": "", "secret_key": Secret("")}
    if "access_key" not in fields:
        place.inside("access_key").report("must be set", (*place.at, "access_key"))
    if ("secret_key" in fields) == ("secret_key_file" in fields):
        error = place.error("set either secret_key or secret_key_file")
        place.mistakes.add(secret_at, error, secret_at, in_file.at)
        return {**pair, **fields, "secret_key_file": None}
    if "secret_key_file" in fields:
        path = fields["secret_key_file"]
        with place.mistakes.recording(in_file.at):
            text = read_text(path, f"{in_file}: ").strip("\n")
            pair["secret_key"] = _secret(text, in_file.with_lines({}, path))
    return {**pair, **fields}


def _text(value: Any, place: Place) -> str:
    if not isinstance(value, str):
        raise place.error("expected a string (put numbers in quotes)")
    text: str = convert(value, str, place)
    return text


def _secret(value: Any, place: Place) -> Secret:
    secret: Secret = convert(value, Secret, place)
    return secret


def _path(value: Any, place: Place) -> Path:
    path: Path = convert(_text(value, place), Path, place)
    return path


def _names(value: Any, place: Place) -> tuple[str, ...]:
    return _list(_split(value, ",") if isinstance(value, str) else value, place, _text)


def _rights(value: Any, place: Place) -> tuple[str, ...]:
    if isinstance(value, dict) and place.mistakes.lie_in(place.at):
        raise AlreadyReported
    if isinstance(value, dict):  # the dashes of the list are missing
        value = [{name: target} for name, target in value.items()]
    return _list(_split(value, ",") if isinstance(value, str) else value, place, _right)


def _right(value: Any, place: Place) -> str:
    """YAML reads ``read-write: lake``, with a space, as a section."""
    if not isinstance(value, dict):
        return _without_space(_text(value, place))
    if place.mistakes.lie_in(place.at):
        raise AlreadyReported
    name, target = next(iter(value.items()), ("", None))
    if len(value) != 1 or name not in RIGHTS or not isinstance(target, str) or not target:
        raise place.error(
            "expected a string such as read-write:lake, one for each permission; YAML reads a colon before a "
            "space or a line end as a section"
        )
    return f"{name}:{target}"


def _without_space(right: str) -> str:
    """Read ``read-write: lake`` as ``read-write:lake``. A bucket name cannot begin with a space."""
    name, _, target = right.partition(":")
    return f"{name}:{target.lstrip()}" if name in RIGHTS and target.strip() else right


def _time(value: Any, place: Place) -> str:
    return value.isoformat() if isinstance(value, date) else _text(value, place)


class PolicyFile(PolicyDocument):
    """A policy that was read from a file. Clients of a served folder must not be able to replace that."""

    path: Path


def _policy(value: Any, place: Place) -> PolicyDocument:
    """A document as a section, as a text in JSON, or in a file. The result does not depend on its layout."""
    if place.mistakes.lie_in(place.at):
        raise AlreadyReported  # a variable in the document is missing
    path: Path | None = None
    lines: dict[KeyPath, int] = {}
    if isinstance(value, str) and not value.lstrip().startswith("{"):
        path = _path(value, place)
        try:
            is_yaml = path.suffix.lower() in (".yaml", ".yml")
            value, lines = read_yaml(path) if is_yaml else (read_text(path), {})
        except ConfigError as error:
            raise place.error(str(error)) from None
    elif not isinstance(value, str | dict):
        raise place.error("expected a policy document, or the name of its file")
    # YAML reads the version of a policy as a date.
    text = value if isinstance(value, str) else json.dumps(value, default=_date_text)
    if fault := policy_fault(text.lstrip()):
        raise place.error(fault if path is None else f"{path}: {fault}")
    document = json.loads(text)
    mistakes = list(policy_mistakes(document))
    if mistakes and path is not None:
        place = place.with_lines(lines or json_lines(text), path)
    for at, mistake in mistakes:
        replace(place, at=(*place.at, *at)).warn(mistake)
    compact = json.dumps(document, ensure_ascii=False, separators=(",", ":"))
    if path is None:
        return PolicyDocument(compact)
    policy = PolicyFile(compact)
    policy.path = path
    return policy


def _date_text(value: Any) -> str:
    return value.isoformat() if isinstance(value, date) else str(value)


_READERS: Mapping[str, Callable[[Any, Place], Any]] = {
    "name": _text,
    "access_key": _text,
    "secret_key": _secret,
    "secret_key_file": _path,
    "rights": _rights,
    "groups": _names,
    "policy": _policy,
    "expires": _time,
    "keys": lambda value, place: _list(value, place, _key),
}
