"""Makes tests independent of the shell that starts them.

:func:`isolate` removes the user's variables from this process, and gives it an empty home directory. That
hides ``~/.aws`` and similar files from the tests and from all programs that they start.
"""

from __future__ import annotations

import atexit
import json
import os
import re
import shutil
import site
import tempfile
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import urlsplit

_PROXIES = re.compile(r"\w+_proxy", re.IGNORECASE)
_FOLDERS = re.compile(r"HOME|XDG_\w+")
_SETTINGS = re.compile(
    r"(AWS|MINIO|MC|BLEEPSTORE|BOTO|AZURE|GOOGLE|GCLOUD|GCE|CLOUDSDK|VAULT|RCLONE|NATS)_\w+"
    r"|STORAGE_EMULATOR_HOST|PG[A-Z]+"
    r"|\w*COLOU?R\w*|TTY_(COMPATIBLE|INTERACTIVE)|TERM|COLUMNS|LINES"
)
_OF_SUITES = re.compile(r"AWS_CLI|BLEEPSTORE_(COMMAND|ENDPOINT|E2E_\w+|FUZZ_SECONDS|PEERS|PID|SDK_LOAD)")
ENDPOINT_KEYS = (
    *("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"),
    *("AWS_DEFAULT_REGION", "AWS_CA_BUNDLE"),
)
"""These stay if the user names an endpoint for ``tests/e2e``."""
SAVED = "TESTS_INSTALLER_VARIABLES"
"""The user's proxies and folders as JSON. It is a variable, so that the workers of a run inherit it."""


def isolate() -> None:
    """Remove the user's variables from ``os.environ``. A second call, also in a child, changes no more."""
    environ = os.environ
    if SAVED not in environ:
        saved = {name: environ[name] for name in environ if _matches(name, _PROXIES, _FOLDERS)}
        environ[SAVED] = json.dumps(saved)
        environ.setdefault("PYTHONUSERBASE", site.getuserbase())  # packages of `pip install --user`
        environ.setdefault("GIT_CONFIG_GLOBAL", str(Path.home() / ".gitconfig"))  # it has `safe.directory`
        environ["HOME"] = tempfile.mkdtemp(prefix="bleepstore-home-")
        atexit.register(shutil.rmtree, environ["HOME"], ignore_errors=True)
    for name in list(environ):
        if _matches(name, _PROXIES, _FOLDERS, _SETTINGS) and not _stays(name, environ):
            del environ[name]
    environ["TERM"] = "xterm"
    environ["AWS_EC2_METADATA_DISABLED"] = "true"  # an SDK without keys must not ask the machine's cloud


def installer_variables() -> dict[str, str]:
    """The user's proxies and home directory, for programs that download packages."""
    return dict(json.loads(os.environ.get(SAVED, "{}")))


def _matches(name: str, *patterns: re.Pattern[str]) -> bool:
    return any(pattern.fullmatch(name) for pattern in patterns)


def _stays(name: str, environ: Mapping[str, str]) -> bool:
    endpoint = environ.get("BLEEPSTORE_ENDPOINT", "")
    if name in ENDPOINT_KEYS:
        return bool(endpoint) or environ.get("BLEEPSTORE_E2E_EXISTING") == "1"
    if _PROXIES.fullmatch(name):  # an endpoint on another machine may be reachable only through the proxy
        return urlsplit(endpoint).hostname not in (None, "localhost", "127.0.0.1", "::1")
    return name == "HOME" or _matches(name, _OF_SUITES)


def environment() -> dict[str, str]:
    """The variables for a ``bleepstore`` process: it would take those of the suites for settings."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_", "MINIO_"))}
    # The variable of MinIO, because older releases would warn about a setting that they do not have.
    return {**kept, "PYTHONUNBUFFERED": "1", "MINIO_CONSOLE_ADDRESS": ":0"}
