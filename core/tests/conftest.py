"""Fixtures for all tests of the core: temporary distributions with plugins, and servers as processes."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest
from bleepstore.cli.main import main

from tests.support.launched_servers import launch, shared_server  # noqa: F401 - fixtures

PLUGIN = """
from bleepstore.plugin import hookimpl

class Plugin:
    requires_api = {requires_api}
{body}

plugin = Plugin()
"""


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
def empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty current directory, without variables that configure BleepStore."""
    for name in list(os.environ):
        if name.startswith(("BLEEPSTORE_", "MINIO_")):
            monkeypatch.delenv(name)
    folder = tmp_path / "work"
    folder.mkdir()
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def run(capsys):
    """``run(*ARGUMENTS)``: exit code, standard output, standard error."""

    def it(*arguments: str) -> tuple[int, str, str]:
        try:
            code = main(arguments)
        except SystemExit as exit:
            code = int(exit.code or 0)
        captured = capsys.readouterr()
        return code, captured.out, captured.err

    return it


@pytest.fixture
def distribution(tmp_path: Path) -> Callable[..., Path]:
    """``distribution(NAME, body=..., plugin=..., module=...)``: create a distribution with a plugin.

    Returns the folder with all distributions, for ``sys.path``.
    """
    folder = tmp_path / "site"

    def make(
        name: str,
        body: str = "    pass",
        *,
        plugin: str | None = None,
        module: str | None = None,
        requires_api: str = "(2, 9)",
        version: str = "1.2.3",
        entry: str = "plugin",
    ) -> Path:
        package = name.replace("-", "_")
        info = folder / f"{package}-{version}.dist-info"
        info.mkdir(parents=True)
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        (info / "entry_points.txt").write_text(f"[bleepstore]\n{plugin or package} = {package}:{entry}\n")
        text = PLUGIN.format(requires_api=requires_api, body=body) if module is None else module
        (folder / f"{package}.py").write_text(text)
        return folder

    return make
