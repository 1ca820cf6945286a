"""Reads how ``uv tool`` or pipx has installed BleepStore.

A new installation replaces this record. uv then removes all packages that the command does not name, and
pipx no longer upgrades the extras that it does not name. So a command that adds something repeats the rest.

Neither tool documents its file. ``tests/release/install/test_added_packages.py`` runs their newest versions.
"""

from __future__ import annotations

import json
import re
import shlex
import sys
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

UV = "uv tool install"
PIPX = "pipx install --force"


@dataclass
class ToolRecord:
    command: str
    extras: list[str] = field(default_factory=list)
    added_packages: list[str] = field(default_factory=list)
    """The names of the packages from ``--with`` or ``pipx inject``."""
    options: list[str] = field(default_factory=list)
    """The further arguments of the command, without quotes."""
    suffix: str = ""
    """pipx appends it to the name of the environment."""
    is_readable: bool = True


def tool_record() -> ToolRecord | None:
    """The record of this environment, or ``None`` if neither tool has created it."""
    for command, name, read in ((UV, "uv-receipt.toml", _read_uv), (PIPX, "pipx_metadata.json", _read_pipx)):
        file = Path(sys.prefix, name)
        if file.exists():
            try:
                return read(file.read_text(encoding="utf-8"))
            except (OSError, ValueError, LookupError, TypeError, AttributeError):
                # The caller reports another error, which an unknown format must not hide.
                return ToolRecord(command, is_readable=False)
    return None


def with_extras(name: str, extras: Iterable[str]) -> str:
    """A name or a folder with its extras, such as ``bleepstore[aws,raft]``."""
    listed = ",".join(sorted(set(extras) - {""}))
    return f"{name}[{listed}]" if listed else name


def _read_pipx(text: str) -> ToolRecord:
    """pipx keeps injected packages, so the command does not repeat them."""
    document = json.loads(text)
    package = document["main_package"]
    record = ToolRecord(PIPX, added_packages=[*document.get("injected_packages", ())])
    extras = re.search(r"\[([\w, -]+)\]\s*(?:$|[@=<>~!;])", package["package_or_url"])
    if extras:
        record.extras = extras[1].replace(",", " ").split()
    if package.get("suffix"):
        record.suffix = package["suffix"]
        record.options.append(f"--suffix={record.suffix}")
    # Some versions of pipx record the option with which they implement --force.
    pip_arguments = [word for word in package.get("pip_args", ()) if word != "--force-reinstall"]
    if pip_arguments:
        record.options.append(f"--pip-args={shlex.join(pip_arguments)}")
    return record


def _read_uv(text: str) -> ToolRecord:
    tool = tomllib.loads(text).get("tool", {})
    record = ToolRecord(UV)
    with_programs = {program.get("from") for program in tool.get("entrypoints", ())}
    for entry in tool.get("requirements", ()):
        if entry["name"] == "bleepstore":
            record.extras += entry.get("extras", ())
            if "editable" in entry:
                record.options.append("--editable")
            continue
        option = "--with"
        if "editable" in entry:
            option = "--with-editable"
        elif entry["name"] in with_programs:
            option = "--with-executables-from"
        record.added_packages.append(entry["name"])
        record.options += [option, _uv_requirement(entry)]
    if "python" in tool:
        record.options += ["--python", tool["python"]]
    record.options += _uv_index_options(tool.get("options", {}))
    return record


def _uv_index_options(recorded: dict[str, Any]) -> list[str]:
    """The recorded index options. Without them, uv would look for a private package on the public index."""
    options = []
    for index in recorded.get("index", ()):
        option = "--default-index" if index.get("default") else "--index"
        # uv finds the credentials of an index by its name.
        name = f"{index['name']}=" if index.get("name") else ""
        options += [option, name + index["url"]]
    if "index-url" in recorded:
        options += ["--index-url", recorded["index-url"]]
    for name in ("extra-index-url", "find-links"):
        for url in recorded.get(name, ()):
            options += [f"--{name}", url]
    if recorded.get("no-index"):
        options.append("--no-index")
    return options


def _uv_requirement(entry: dict[str, Any]) -> str:
    """An entry of the receipt as a requirement of PEP 508."""
    requirement = with_extras(entry["name"], entry.get("extras", ()))
    path = entry.get("directory") or entry.get("editable") or entry.get("path")
    subdirectory = entry.get("subdirectory")
    if path:
        requirement += f" @ {Path(path).as_uri()}"
    elif "git" in entry:
        url, _, query = entry["git"].partition("#")[0].partition("?")
        details = dict(parse_qsl(query))
        subdirectory = details.get("subdirectory")
        revision = details.get("rev") or details.get("tag") or details.get("branch")
        requirement += f" @ git+{url}"
        if revision:
            requirement += f"@{revision}"
    elif "url" in entry:
        requirement += f" @ {entry['url']}"
    else:
        requirement += entry.get("specifier", "")
    if subdirectory:
        requirement += f"#subdirectory={subdirectory}"
    if "marker" in entry:
        requirement += f" ; {entry['marker']}"
    return requirement
