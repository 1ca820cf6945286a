"""The file ``status/server.json`` next to the database, by which commands learn about the last server.

It has the address for ``bleepstore status DIR``, the path of the configuration file, and the settings that
decide the results of commands (:mod:`~bleepstore.config.server_records.last_server`). It has no keys.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
from pathlib import Path
from typing import Any

from bleepstore.config.aws_shell import aws_sections, origin, shell_endpoint, shell_identity
from bleepstore.config.data_directory import DATABASE, ROOT_DIR, SQLITE_PATH, database_path, is_located
from bleepstore.config.server_records.run_file import address_settings
from bleepstore.objects.encryption.root_key_requirement import requires_root_key
from bleepstore.settings import Settings
from bleepstore.storage.disk_files import write_file

NOTE = Path("status", "server.json")
ROOT_KEY = "encryption.root_key_file"
"""In the record, this name also stands for ``encryption.root_key``."""
KMS = "encryption.kms"
KEYS = (ROOT_KEY, "encryption.root_kms_key", KMS)
"""The settings that decide which keys encrypt new objects."""
ENGINE = "metadata.engine"
BACKEND = "storage.backend"
LOCATIONS = (ENGINE, BACKEND, ROOT_DIR)
BACKUPS = ("backup.to", "backup.key_file")
_LOCAL_KMS = ("encryption.kms_key", "encryption.kms_keys")
INHERITED = (
    *("server.region", "auth.user_id", "auth.acls", "auth.key_file", "backup.include_keys", *_LOCAL_KMS),
    *("storage.inline_limit", "storage.encrypted_at_rest", "storage.cold_classes", "storage.local.labels"),
    KMS,  # without its section, a write that needs a KMS key fails instead of using a local one
)
"""A command that does not set these uses the server's values."""


def note_address(settings: Settings, port: int) -> None:
    """Write the file. Errors are ignored, because a server must start on a full disk."""
    if (database := database_path(settings)) is None:
        return
    note = database.parent / NOTE
    document = {
        "address": address_settings(settings, port),
        "configuration": settings.server.configuration_file,
        "settings": _recorded_settings(settings, database.parent.absolute()),
        "requires_root_key": requires_root_key(settings),
        **_aws_record(settings),
    }
    content = json.dumps(document).encode()
    try:
        note.parent.mkdir(mode=0o700, exist_ok=True)
        if not note.exists() or note.read_bytes() != content:
            write_file(note, content, durable=False)
    except OSError:
        with contextlib.suppress(OSError):  # an earlier address would be wrong
            note.unlink()


def _aws_record(settings: Settings) -> dict[str, Any]:
    """The endpoints and the keys for the SDK of AWS, by which a command recognizes the server's variables."""
    sections = aws_sections(lambda name: _value(settings, name), is_gateway=settings.storage.backend == "aws")
    urls = [_value(settings, f"{name}.endpoint_url") or shell_endpoint() or "" for name in sections]
    keys = [_value(settings, f"{name}.access_key") or "" for name in sections]
    return {
        "aws_origins": [*filter(None, map(origin, urls))],  # a whole URL can contain a password
        "aws_identities": [_mark(key) for key in (*keys, shell_identity())] if sections else [],
    }


def _mark(identity: str) -> str:
    return hashlib.sha256(os.fsencode(identity)).hexdigest()[:16]


def _recorded_settings(settings: Settings, directory: Path) -> dict[str, tuple[Any, str]]:
    """The value and the source of each configured setting that commands compare."""
    recorded = {}
    for name in (*KEYS, *LOCATIONS, *BACKUPS, *INHERITED):
        source = source_of(settings, name)
        if not source or (name in _LOCAL_KMS and settings.encryption.kms != "local"):
            continue
        value = compared_value(settings, name)
        # A command finds these in the data directory, even after that was moved.
        is_inside = name in (ROOT_DIR, "auth.key_file") and Path(value or directory).parent == directory
        if not is_inside:
            recorded[name] = value, source

    # DIR stands for a database with the usual name, so a command would miss this one.
    database = database_path(settings)
    if database is not None and database.name != DATABASE and (source := source_of(settings, SQLITE_PATH)):
        recorded[SQLITE_PATH] = database.name, source
    return recorded


def section_of(settings: Settings, name: str) -> Any:
    """The section that has a setting, or ``None`` if its plugin is missing."""
    at = name.rpartition(".")[0]
    return settings.sections.get(at) or getattr(settings, at, None)


def source_of(settings: Settings, name: str) -> str:
    """The configuration file or the variable that sets a setting. It is empty for a default."""
    source = settings.sources.get(name, "")
    if name == ROOT_KEY and not source:
        source = settings.sources.get("encryption.root_key", "")
    file = settings.server.configuration_file
    is_variable = re.fullmatch(r"[A-Z0-9_]+", source) is not None
    return file if file and not is_variable and Path(file).name in source else source


def compared_value(settings: Settings, name: str) -> Any:
    """A setting in the form of the record."""
    if name == ROOT_KEY:
        return _root_key_marks(settings)
    value = _value(settings, name)
    if name in BACKUPS:
        return bool(value)  # a URL can contain credentials
    return str(value.absolute()) if isinstance(value, Path) else value


def _value(settings: Settings, name: str) -> Any:
    return getattr(section_of(settings, name), name.rpartition(".")[2], None)


def _root_key_marks(settings: Settings) -> list[str]:
    """The path of the root key file, if there is one, and then a hash of each root key."""
    file = settings.encryption.root_key_file
    if file is None and not settings.encryption.root_key:
        return []
    from bleepstore.kms import KeyUnavailable
    from bleepstore.objects.encryption.root_keys import LocalProvider

    marks = [] if file is None else [str(file.absolute())]
    with contextlib.suppress(KeyUnavailable):
        keys = LocalProvider(settings.encryption).keys()
        marks += (hashlib.sha256(b"mark " + key).hexdigest()[:16] for key in keys)
    return marks


def last_server_required_root_key(settings: Settings) -> bool:
    """Whether the store's last server refused SSE-S3 and SSE-KMS without a root key."""
    if (database := database_path(settings)) is not None:
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            return json.loads((database.parent / NOTE).read_bytes())["requires_root_key"] is True
    return False


def read_address(directory: Path) -> tuple[dict[str, Any], str]:
    """The settings of the address by dotted path, and the configuration file. Both are empty if unknown."""
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
        document = json.loads((directory / NOTE).read_bytes())
        return dict(document["address"]), str(document["configuration"])
    return {}, ""


def database_of_configuration(settings: Settings) -> Path | None:
    """The configured database, or else the one in ``./DIR`` that `serve DIR` last served with this file."""
    database = database_path(settings)
    file = settings.server.configuration_file
    if is_located(settings) or not file:
        return database
    with contextlib.suppress(OSError):
        directories = [path for path in Path().iterdir() if read_address(path)[1] == file]
        if len(directories) == 1:
            return directories[0] / DATABASE
    return database


def read_aws_origins(directory: Path) -> list[tuple[Any, ...]] | None:
    """The services other than AWS's own to which the last server's SDK connected. ``None`` if unknown."""
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
        return [tuple(one) for one in json.loads((directory / NOTE).read_bytes())["aws_origins"]]
    return None


def had_other_identity(directory: Path) -> bool:
    """Whether the last server called AWS, and this shell has keys or a profile that it did not have."""
    if identity := shell_identity():
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            recorded = json.loads((directory / NOTE).read_bytes())["aws_identities"]
            return bool(recorded) and _mark(identity) not in recorded
    return False


def read_setting(directory: Path, name: str) -> Any:
    """The recorded value of a setting. ``None`` if the server had the default, or there is no record."""
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
        value, _ = json.loads((directory / NOTE).read_bytes())["settings"][name]
        return value
    return None
