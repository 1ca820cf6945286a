"""Reads the AWS profiles of the user, and writes copies that have the keys of the test server.

Authority: https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html
"""

# pathlib is fake for good if this module was imported under pyfakefs.
# ruff: noqa: PTH111, PTH118, PTH123

from __future__ import annotations

import os
from collections.abc import Callable
from configparser import Error, RawConfigParser
from contextlib import suppress
from functools import lru_cache
from shlex import quote
from typing import NamedTuple

from bleepstore_testing.server._real_files import real_files
from bleepstore_testing.server.redirection.route import Route

CONFIG = "AWS_CONFIG_FILE"
CREDENTIALS = "AWS_SHARED_CREDENTIALS_FILE"
_DEFAULT_FILES = {CONFIG: "~/.aws/config", CREDENTIALS: "~/.aws/credentials"}
_COPIES = {CONFIG: "aws-config", CREDENTIALS: "aws-credentials"}
_KEY_OF_MOTO = "FOOBARKEY"
"""moto's decorator puts it in the variables. A server that checks keys would refuse it."""
_KEPT_SETTINGS = frozenset(
    (
        "region",
        "output",
        "max_attempts",
        "retry_mode",
        "parameter_validation",
        "request_checksum_calculation",
        "response_checksum_validation",
        "cli_binary_format",
        "cli_timestamp_format",
    )
)
"""Settings that name neither credentials nor an endpoint."""

Profiles = dict[str, dict[str, str]]
GetVariable = Callable[[str], str | None]


class Keys(NamedTuple):
    access_key: str
    secret_key: str
    token: str | None = None


def default_keys(route: Route, profile: str | None = None) -> Keys:
    """The keys of a client that was given none: those of the variables, the profile or the server.

    A test can put the keys of a restricted user there. Keys are never fetched from a service or a program.
    """
    if profile is None and (keys := _keys_in(lambda name: os.environ.get(name.upper()))):
        return keys

    def get_variable(name: str) -> str | None:
        # A test that has cleared the variables must not find the user's own files.
        is_replaced = route.protection is not None and name in _COPIES
        return os.environ.get(name) or (os.path.join(route.folder, _COPIES[name]) if is_replaced else None)

    profiles = _read_profiles(get_variable)
    settings = profiles.get(profile or _chosen_profile(os.environ.get), {})
    return _keys_in(settings.get) or Keys(route.access_key, route.secret_key)


def default_region(route: Route) -> str:
    """The region of a client that was given none. The client would otherwise ask AWS."""
    return os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or route.region


def _keys_in(get: GetVariable) -> Keys | None:
    access_key = get("aws_access_key_id")
    secret_key = get("aws_secret_access_key")
    if not (access_key and secret_key) or access_key == _KEY_OF_MOTO:
        return None
    return Keys(access_key, secret_key, get("aws_session_token") or None)


def replace_profiles(route: Route, get_variable: GetVariable) -> dict[str, str]:
    """Copy the user's profiles with the keys of the server. Returns the variables that name the copies."""
    with real_files():
        profiles: Profiles = {"default": {}, _chosen_profile(get_variable): {}}
        profiles |= _read_profiles(get_variable)

        config = []
        credentials = []
        for name, settings in profiles.items():
            config.append("[default]" if name == "default" else f"[profile {quote(name)}]")
            config += [f"{key} = {value}" for key, value in settings.items() if key in _KEPT_SETTINGS]
            credentials.append(f"[{name}]")
            credentials.append(f"aws_access_key_id = {route.access_key}")
            credentials.append(f"aws_secret_access_key = {route.secret_key}")
        return {
            CONFIG: _write(route.folder, _COPIES[CONFIG], config),
            CREDENTIALS: _write(route.folder, _COPIES[CREDENTIALS], credentials),
        }


def _chosen_profile(get_variable: GetVariable) -> str:
    return get_variable("AWS_DEFAULT_PROFILE") or get_variable("AWS_PROFILE") or "default"


def _read_profiles(get_variable: GetVariable) -> Profiles:
    """The settings of each profile. Those in the credentials file win."""
    profiles: Profiles = {}
    for variable, default in _DEFAULT_FILES.items():
        path = os.path.expanduser(os.path.expandvars(get_variable(variable) or default))
        for section, settings in _sections(_read(path)).items():
            name = section
            if variable == CONFIG and section != "default":
                if not section.startswith("profile "):
                    continue  # an SSO session, or endpoints of services
                name = section.removeprefix("profile ").strip(" '\"")
            profiles[name] = profiles.get(name, {}) | settings
    return profiles


def _read(path: str) -> str:
    try:
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


@lru_cache(maxsize=8)
def _sections(text: str) -> Profiles:
    parser = RawConfigParser(strict=False)
    with suppress(Error):  # the profiles that it cannot read do not exist for the test
        parser.read_string(text)
    return {section: dict(parser[section]) for section in parser.sections()}


def _write(folder: str, name: str, lines: list[str]) -> str:
    path = os.path.join(folder, name)
    text = "\n".join(lines) + "\n"
    if _read(path) != text:  # child processes may be reading it
        # The folder is missing if the server has ended. A missing file has no credentials either.
        with suppress(FileNotFoundError), open(path, "w", encoding="utf-8") as file:
            file.write(text)
    return path
