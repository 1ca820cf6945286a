"""The file of the writer's socket: its mode, its removal, and long paths."""

import stat
from pathlib import Path
from typing import Any

import pytest
from bleepstore.sqlite.concurrency import writer_socket
from bleepstore.sqlite.concurrency.command_forwarding import CommandClient, CommandServer

from core.tests.sqlite.fake_writer import Submit, command, outcome

pytestmark = pytest.mark.anyio


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request: Any) -> tuple[str, dict[str, bool]]:
    return "asyncio", {"use_uvloop": request.param}


async def test_socket_has_mode_0600_and_is_removed_on_stop(tmp_path: Path) -> None:
    server = CommandServer(tmp_path / "socket", Submit())
    await server.start()
    assert stat.S_IMODE((tmp_path / "socket").stat().st_mode) == 0o600

    await server.stop()
    await server.stop()  # a second stop does nothing
    assert not (tmp_path / "socket").exists()
    with pytest.raises(OSError):
        await CommandClient.connect(tmp_path / "socket")


async def test_socket_of_a_dead_writer_is_replaced(tmp_path: Path) -> None:
    writer_socket.listen(tmp_path / "socket", None).close()
    with pytest.raises(ConnectionRefusedError):
        await CommandClient.connect(tmp_path / "socket")
    server = CommandServer(tmp_path / "socket", Submit())
    await server.start()
    client = await CommandClient.connect(tmp_path / "socket")
    result = await outcome(client.submit(command()))
    assert result is None
    await client.close()
    await server.stop()


@pytest.mark.parametrize("descriptors", [writer_socket.DESCRIPTORS, Path("/nowhere")], ids=["linux", "macos"])
async def test_path_may_be_longer_than_an_address(
    tmp_path: Path, descriptors: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_socket, "DESCRIPTORS", descriptors)
    folder = tmp_path / ("long-" * 12) / ("name-" * 12)
    folder.mkdir(parents=True)
    monkeypatch.setattr("tempfile.tempdir", str(folder.parent))
    server = CommandServer(folder / "socket", Submit())
    await server.start()
    client = await CommandClient.connect(folder / "socket")
    result = await outcome(client.submit(command()))
    assert result is None
    await client.close()
    await server.stop()
