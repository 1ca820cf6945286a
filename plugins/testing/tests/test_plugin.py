"""The plugin costs an ordinary server two modules, and always offers its commands."""

import subprocess
import sys

import pytest

ORDINARY_SERVER = """
import asyncio, sys
from pathlib import Path
from bleepstore.app import create_app
from bleepstore.settings import Settings

async def main():
    messages = asyncio.Queue()
    messages.put_nowait({"type": "lifespan.startup"})
    messages.put_nowait({"type": "lifespan.shutdown"})

    async def send(message):
        assert message["type"].endswith(".complete"), message

    await create_app(Settings(), data=Path(sys.argv[1]))({"type": "lifespan"}, messages.get, send)

asyncio.run(main())
print(*sorted(sys.modules))
"""


def test_ordinary_server_imports_only_the_plugin(tmp_path):
    output = subprocess.check_output([sys.executable, "-c", ORDINARY_SERVER, tmp_path], text=True)
    prefixes = ("bleepstore_testing", "bleepstore.testing", "pytest")
    imported = [name for name in output.split() if name.startswith(prefixes)]
    assert imported == ["bleepstore_testing", "bleepstore_testing.plugin"]


@pytest.mark.parametrize("command", ["plugin", "conformance"])
def test_command_exists_if_rehearsal_is_disabled(run, empty_folder, command):
    (empty_folder / "bleepstore.yaml").write_text("plugins: {disabled: [rehearsal]}")
    code, output, _ = run(command, "--help")
    assert code == 0
    assert f"usage: bleepstore {command}" in output
