"""The process of a ``testing.Server``. ``_launcher`` starts it with ``FOLDER ACCESS_KEY SECRET_KEY [mock]``.

It prints its port when it is ready, or why it cannot listen. It ends when its standard input closes, a pipe
from the test process, so no server outlives the tests. Without settings, it reads no configuration and
imports only the plugins of a single server, which shortens its start.
"""

from __future__ import annotations

import logging
import os
import socket
import sys
import time
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from bleepstore.app.plugins.discovery import Plugins, discover, installed_plugins, is_core
from bleepstore.interprocess import system
from bleepstore.optional.own_packages import is_built_in
from bleepstore.plugin import PROJECT
from bleepstore.secret import Secret
from bleepstore.server.heap_trimmer import use_one_heap
from bleepstore.server.http_server import run_loop, serve
from bleepstore.server.sockets import BindFailed, PortInUse, bind
from bleepstore.settings import AuthSettings, MetadataSettings, ServerSettings, Settings, StorageSettings
from bleepstore.terminal import FAILED, CommandFailed, print_error, print_result
from importlib_metadata import EntryPoint

from bleepstore_testing.server.server import _DECLARE, _MOCK, COUNTS, SETTINGS, _remove_folder
from bleepstore_testing.server_process import declaring, shared_counts

OTHER_PLUGINS = ("backup", "local", "minio_compat", "select")
"""A server without settings has these plugins if they are installed, after the core and the features."""
OF_TESTS = (
    EntryPoint("declaring", "bleepstore_testing.server_process.declaring:plugin", PROJECT),
    EntryPoint("emptying", "bleepstore_testing.server_process.emptying:plugin", PROJECT),
    EntryPoint("event-recording", "bleepstore_testing.server_process.event_recording:plugin", PROJECT),
    EntryPoint("initial-state", "bleepstore_testing.server_process.initial_state:plugin", PROJECT),
    EntryPoint("shared-counts", "bleepstore_testing.server_process.shared_counts:plugin", PROJECT),
)
"""Plugins that only the test server has."""
OF_MOCK = EntryPoint(
    "regional-endpoints", "bleepstore_testing.server_process.regional_endpoints:plugin", PROJECT
)

HOST = "127.0.0.1"
PORT_REMEDY = "remove server.port from the settings to get a free port"
EXIT_TIME = 0.1
"""Seconds in which a killed test server closes its second socket."""

log = logging.getLogger("bleepstore.rehearsal")


def standard_plugins(*, is_mock: bool = False) -> Plugins:
    """Return the plugins of a server without settings."""
    ours = [point for point in installed_plugins() if is_built_in(point.module)]
    chosen = [point for point in ours if is_core(point) or point.name in OTHER_PLUGINS]
    return discover(found=(*chosen, *OF_TESTS, *([OF_MOCK] if is_mock else [])))


def configured(file: Path) -> tuple[Settings, Plugins]:
    """Return the settings in a file and the installed plugins. Raises CommandFailed."""
    from bleepstore.config.loader import Choices, disabled_plugins, load

    # The file can name variables. Those that would override it belong to other servers.
    environ = {
        name: text for name, text in os.environ.items() if not name.startswith(("BLEEPSTORE_", "MINIO_"))
    }
    disabled = disabled_plugins(file, environ)
    found = (*installed_plugins(), *OF_TESTS)
    plugins = discover(disabled.names, found, source=disabled.source)
    return load(file, environ=environ, choices=Choices.of(plugins.manager.hook)).settings, plugins


def main(folder: str, access_key: str, secret_key: str, purpose: str = "") -> int:
    """Serve until standard input closes, and return the exit code."""
    use_one_heap()
    folder = str(Path(folder).absolute())
    shared_counts.plugin.file = Path(folder, COUNTS)
    declaring.plugin.file = Path(folder, _DECLARE)
    running = ExitStack()
    running.callback(shared_counts.plugin.close)
    # This store is deleted after the tests, so the warning about its feature level would only be noise.
    logging.getLogger("bleepstore.sqlite").addFilter(lambda record: record.module != "feature_levels")

    try:
        file = Path(folder, SETTINGS)
        if file.exists():
            settings, plugins = configured(file)
        else:
            is_mock = purpose == _MOCK
            plugins = standard_plugins(is_mock=is_mock)
            settings = Settings(
                server=ServerSettings(workers=1, for_tests=True, lenient=is_mock),
                storage=StorageSettings(cold_classes="archive") if is_mock else StorageSettings(),
                auth=AuthSettings(access_key=access_key, secret_key=Secret(secret_key)),
                metadata=MetadataSettings(durability="relaxed"),
            )
        system.release_current_folder(Path(folder).parent)
        sockets = _listen(settings, running)
        ready = partial(print_result, str(sockets[0].getsockname()[1]))
        return run_loop(serve(settings, plugins, sockets, ready, data=Path(folder, "data"), parent=0))
    except BindFailed as error:
        print_result(str(error))
        return FAILED
    except CommandFailed as error:
        print_error(str(error))
        return FAILED
    finally:
        running.close()
        _remove_folder(folder)  # if the tests were killed, nobody else does it


def _listen(settings: Settings, running: ExitStack) -> list[socket.socket]:
    """Listen on 127.0.0.1, on the port that the settings name. Raises BindFailed.

    ``running`` must stay open while the server runs.

    With pytest-xdist, several test servers have the same settings. The first gets the port, and the others
    get free ones. If another program has the port, the start fails: the tests might write to that program.
    """
    host = settings.server.host
    if "server.host" in settings.sources and host not in (HOST, "localhost"):
        log.warning("server.host: %s has no effect, because the test server listens only on %s", host, HOST)
    port = settings.server.port if "server.port" in settings.sources else 0
    if port and not _claim_port(port, running):
        sockets = bind(HOST, 0)
        other = sockets[0].getsockname()[1]
        log.warning("server.port: another test server is using port %d, so this one uses %d", port, other)
        return sockets
    try:
        with suppress(PortInUse):
            return bind(HOST, port)
        time.sleep(EXIT_TIME)
        return bind(HOST, port)
    except PortInUse:
        text = f"{HOST}:{port} is already in use by another program: stop it, or {PORT_REMEDY}"
        raise BindFailed(f"server.port: {text}") from None
    except BindFailed as error:
        raise BindFailed(f"server.port: {error}: {PORT_REMEDY}") from None


def _claim_port(port: int, running: ExitStack) -> bool:
    """Whether no other test server has the port.

    The UDP port with the same number is the lock. It needs no file, and the system frees it with the process.
    """
    try:
        running.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)).bind((HOST, port))
    except PermissionError:
        return True  # binding the TCP port reports it
    except OSError:
        return False
    return True


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
