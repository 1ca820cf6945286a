"""Fills in the templates and writes a new package. If a file cannot be written, none remains."""

from __future__ import annotations

import keyword
import re
import shutil
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, fields
from importlib.resources import files
from pathlib import Path

from bleepstore.optional.parts import part_with
from bleepstore.plugin import API_VERSION, PROJECT
from bleepstore.settings import StorageSettings
from bleepstore.sqlite.system_files import has_only_desktop_files, remove_empty_folder
from bleepstore.terminal import CommandFailed
from importlib_metadata import entry_points

MAX_NAME_LENGTH = 40
"""Maximum length of a name."""
_NAME = re.compile(r"[a-z](?:_?[a-z0-9])*")
_COMMON = {
    "pyproject.toml": "common/pyproject.toml",
    ".gitignore": "common/gitignore",
    "src/@PACKAGE@/__init__.py": "common/init.py",
    "src/@PACKAGE@/py.typed": "common/py.typed",
}
_OPAQUE = {
    "README.md": "opaque/README.md",
    "src/@PACKAGE@/backend.py": "opaque/backend.py",
    "src/@PACKAGE@/blocks.py": "opaque/blocks.py",
    "src/@PACKAGE@/faults.py": "opaque/faults.py",
    "src/@PACKAGE@/plugin.py": "opaque/plugin.py",
    "src/@PACKAGE@/staging.py": "opaque/staging.py",
    "tests/test_contract.py": "opaque/test_contract.py",
}
_NATIVE = {
    "README.md": "native/README.md",
    "src/@PACKAGE@/backend.py": "native/backend.py",
    "src/@PACKAGE@/calls.py": "native/calls.py",
    "src/@PACKAGE@/cloud.py": "native/cloud.py",
    "src/@PACKAGE@/faults.py": "native/faults.py",
    "src/@PACKAGE@/plugin.py": "native/plugin.py",
    "src/@PACKAGE@/staging.py": "native/staging.py",
    "tests/test_contract.py": "native/test_contract.py",
}


@dataclass(frozen=True, slots=True)
class Skeleton:
    """A new distribution. Raises CommandFailed if the name is invalid or in use."""

    name: str
    native: bool = False

    def __post_init__(self) -> None:
        name = self.name
        if not _NAME.fullmatch(name) or len(name) > MAX_NAME_LENGTH:
            raise CommandFailed(
                f"{name}: a backend name must begin with a letter, contain only a-z, 0-9 and single "
                f"underscores between them, and be at most {MAX_NAME_LENGTH} characters long"
            )
        if keyword.iskeyword(name):
            raise CommandFailed(f"{name}: is a Python keyword")
        if name in {key.name for key in fields(StorageSettings)}:
            raise CommandFailed(f"{name}: storage.{name} is already a setting")
        for point in entry_points(group=PROJECT):
            if point.name == name:
                owner = point.dist.name if point.dist is not None else point.value
                raise CommandFailed(f"{name}: the plugin {owner} already has this name")
        if part := part_with("sections", f"storage.{name}"):
            raise CommandFailed(f"{name}: the plugin {part.package} already has this name")

    @property
    def distribution(self) -> str:
        """The name for ``pip install``."""
        return f"bleepstore-backend-{self.name.replace('_', '-')}"

    def texts(self) -> Mapping[str, str]:
        """The contents of the files by path."""
        package = f"bleepstore_backend_{self.name}"
        names = {
            "@NAME@": self.name,
            "@DISTRIBUTION@": self.distribution,
            "@PACKAGE@": package,
            "@CLASS@": "".join(word.capitalize() for word in self.name.split("_")),
            "@API@": repr(API_VERSION),
        }

        def named(text: str) -> str:
            for mark, value in names.items():
                text = text.replace(mark, value)
            return text

        folder = files("bleepstore_testing.templates")
        templates = _COMMON | (_NATIVE if self.native else _OPAQUE)
        return {
            named(path): named((folder / f"{source}.in").read_text(encoding="utf-8"))
            for path, source in sorted(templates.items())
        }

    def write(self, folder: Path) -> list[str]:
        """Write all files to a new folder. Returns their paths. Raises CommandFailed."""
        if folder.exists() and (not folder.is_dir() or not has_only_desktop_files(folder)):
            raise CommandFailed(f"{folder}: already exists: choose a new folder")
        texts = self.texts()
        temporary: Path | None = None
        try:
            folder.parent.mkdir(parents=True, exist_ok=True)
            temporary = Path(tempfile.mkdtemp(prefix=f".{folder.name}-", dir=folder.parent))
            for path, text in texts.items():
                file = temporary / path
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text, encoding="utf-8", newline="\n")
            temporary.chmod(0o755)
            if folder.exists():
                remove_empty_folder(folder)
            temporary.rename(folder)
        except OSError as error:
            if temporary is not None:
                shutil.rmtree(temporary, ignore_errors=True)
            raise CommandFailed(f"{folder}: {error.strerror or error}") from error
        return list(texts)
