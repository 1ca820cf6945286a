"""The S3 port of one process: it handles signals, starts the application, and serves it with uvicorn."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import logging
import os
import signal
import socket
import ssl
import threading
from collections.abc import Callable, Coroutine, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias, cast

from bleepstore.app.application import App, StartFailed, create_app
from bleepstore.app.plugins.discovery import Plugins
from bleepstore.http.connections.pause_detection import Standstill
from bleepstore.http.connections.server_state import ServerState
from bleepstore.http.connections.uvicorn_server import UvicornServer, protocol_options
from bleepstore.interprocess import system
from bleepstore.server import logs
from bleepstore.server.acceptor import Acceptor
from bleepstore.server.heap_trimmer import HeapTrimmer
from bleepstore.server.sockets import BACKLOG
from bleepstore.server.worker_limits import WORKER_EXIT_TIMEOUT
from bleepstore.settings import Settings
from bleepstore.shares import SharedThreads

if TYPE_CHECKING:
    from bleepstore.certificate_expiry import LoadedCertificates

log = logging.getLogger("bleepstore.server")


def run_loop(serving: Coroutine[Any, Any, None]) -> int:
    """Run :func:`serve` in a new event loop, with uvloop if it is installed. Returns the exit code.

    Raises StartFailed.
    """
    try:
        with logs.in_background(), asyncio.Runner(loop_factory=system.loop_factory()) as runner:
            threads = min(32, (os.cpu_count() or 1) + 4)  # as many as asyncio's own pool has
            runner.get_loop().set_default_executor(SharedThreads(threads, "asyncio", spare=1, user_spare=1))
            runner.run(_ignore_signals_after(serving))
    except KeyboardInterrupt:
        pass  # before the server had signal handlers
    return 0


async def _ignore_signals_after(serving: Coroutine[Any, Any, None]) -> None:
    """Ignore signals after the server has stopped: another Ctrl-C must not change the exit code."""
    try:
        await serving
    finally:
        for number in system.signals("TERM", "INT", "HUP"):
            system.remove_signal_handler(asyncio.get_running_loop(), number)
            signal.signal(number, signal.SIG_IGN)


async def serve(
    settings: Settings,
    plugins: Plugins,
    sockets: Sequence[socket.socket],
    ready: Callable[[], None] = lambda: None,
    *,
    console: Sequence[socket.socket] = (),
    data: Path | None = None,
    parent: int | None = None,
    companion: Companion | None = None,
    on_hang_up: Callable[[HttpServer], None] | None = None,
    exit_timeout: float | None = WORKER_EXIT_TIMEOUT,
) -> None:
    """Answer requests on ``sockets`` until SIGTERM or SIGINT, then drain. Raises :class:`StartFailed`.

    A second SIGINT stops the server without waiting for running requests.

    - ``ready`` is called when the server accepts requests.
    - ``console``: listening sockets of the console.
    - ``data``: data directory, as for :func:`~bleepstore.app.create_app`.
    - ``parent``: reading end of a pipe. The server drains when the parent process closes the other end.
    - ``companion`` runs while the server does, and ends before the engines close.
    - ``on_hang_up`` is called at SIGHUP. Without it, SIGHUP reloads the certificate.
    - ``exit_timeout``: seconds after ``server.shutdown_grace`` until the process exits in any case. ``None``:
      it does not exit, because it also runs other code.
    """
    app = create_app(settings, plugins, data=data)
    app.console = console
    server = HttpServer(app, settings, ready, exit_timeout)
    # Before the engines open, so that a signal during the start also stops the server in order.
    _handle_signals(server, on_hang_up or HttpServer.reload_certificate)
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(app.stop)
        if parent is not None:
            stack.enter_context(system.watching_parent(asyncio.get_running_loop(), parent, server.drain))
        if not await server.start_app():
            return
        if companion is not None:
            stack.push_async_callback(_cancel, asyncio.create_task(companion(server), name="companion"))
        await server.serve(sockets)


def _handle_signals(server: HttpServer, on_hang_up: Callable[[HttpServer], None]) -> None:
    hang_up = partial(on_hang_up, server)
    for name, handler in (("TERM", server.drain), ("INT", server.interrupt), ("HUP", hang_up)):
        for number in system.signals(name):
            system.add_signal_handler(asyncio.get_running_loop(), number, handler)
    system.unblock_signals("INT", "HUP")  # see ``worker``


async def _cancel(task: asyncio.Task[None]) -> None:
    task.cancel()
    await asyncio.wait((task,))


class HttpServer:
    """The S3 port of one process. Call :meth:`start_app`, then :meth:`serve`."""

    def __init__(
        self, app: App, settings: Settings, ready: Callable[[], None], exit_timeout: float | None
    ) -> None:
        """Configure uvicorn. Raises StartFailed if the certificate cannot be loaded."""
        self._tls = _tls_context(settings)
        self._state = state = ServerState(settings)
        self._uvicorn = UvicornServer(
            lambda scope, receive, send: app.entry(scope, receive, send),  # it exists after the start
            grace=settings.server.shutdown_grace,
            tls=self._tls,
            backlog=BACKLOG,
            **protocol_options(state),
        )
        self._app = app
        self._settings = settings
        self._ready = ready
        self._exit_timeout = exit_timeout
        self._interrupted = False
        self._drains = asyncio.Event()
        self._certificates: LoadedCertificates | None = None
        if (file := settings.server.tls.certificate) is not None:
            from bleepstore import certificate_expiry

            self._certificates = certificate_expiry.LoadedCertificates(file)
        self._starting: asyncio.Task[None] | None = None
        """Opens the engines. This can take long; :meth:`drain` cancels it."""

    @property
    def draining(self) -> bool:
        return self._drains.is_set()

    @property
    def connections(self) -> int:
        return len(self._state.connections)

    def shed(self, connections: int) -> None:
        """Close some connections after their next response. The clients connect again."""
        self._state.surplus = connections

    def drain(self) -> None:
        """Accept no more requests, and stop when the running ones are answered."""
        if not self.draining and self._exit_timeout is not None:
            exit_after(self._settings.server.shutdown_grace + self._exit_timeout)
        self._drains.set()
        if self._starting is not None:
            self._starting.cancel()

    def interrupt(self) -> None:
        """Drain. The second call stops the server without waiting for requests."""
        # A SIGTERM does not count as the first: at Ctrl-C a worker gets SIGINT and the supervisor's SIGTERM.
        self._uvicorn.force_exit = self._interrupted
        self._interrupted = True
        self.drain()

    def reload_certificate(self) -> None:
        """Read certificate and key again. New connections use them."""
        context = self._tls
        file = self._settings.server.tls.certificate
        if context is None or self._certificates is None:
            return
        try:
            current = _tls_context(self._settings)
        except StartFailed as error:
            log.warning("%s: process %d keeps using the old certificate", error, os.getpid())
            return

        def use_current(connection: ssl.SSLObject, _name: str | None, _context: ssl.SSLContext) -> None:
            connection.context = cast(ssl.SSLContext, current)

        # A new context: if the files change during the load, the old context would have a mixed pair.
        context.sni_callback = use_current
        self._certificates.reload()
        log.info("%s: process %d has reloaded the certificate", file, os.getpid())

    async def start_app(self) -> bool:
        """Open the engines. Returns False if :meth:`drain` has cancelled that. Raises StartFailed."""
        starting = self._starting = asyncio.create_task(self._app.start(), name="start")
        try:
            await asyncio.wait((starting,))
        except asyncio.CancelledError:
            await _cancel(starting)
            raise
        if starting.cancelled():
            return False
        starting.result()
        self._state.entry = self._app.entry
        if self._certificates is not None:  # the application checks when they expire
            self._app.services.shared[type(self._certificates)] = self._certificates
        return True

    async def serve(self, sockets: Sequence[socket.socket]) -> None:
        """Answer requests until :meth:`drain` is called. Then close the sockets and wait for the requests."""
        self._state.standstill = Standstill()
        self._state.renew_date()
        async with contextlib.AsyncExitStack() as stack:
            stack.push_async_callback(_cancel, asyncio.create_task(self._tick(), name="tick"))
            await stack.enter_async_context(self._uvicorn.listening(sockets))
            stack.callback(self._app.services.stopping.set)
            stack.callback(Acceptor(sockets, self._uvicorn.adopt, lambda: self.connections).close)
            # Objects from the start stay in memory. A full garbage collection that visits them takes 25 ms.
            gc.freeze()
            self._ready()
            await self._drains.wait()

    async def _tick(self) -> None:
        heap = HeapTrimmer()
        while True:
            heap.look()
            await asyncio.sleep(1)
            self._state.renew_date()


Companion: TypeAlias = Callable[[HttpServer], Coroutine[Any, Any, None]]
"""A coroutine that runs next to a server and is cancelled when the server has stopped."""


def _tls_context(settings: Settings) -> ssl.SSLContext | None:
    """The current certificate with Python's defaults; ``None`` without TLS. Raises StartFailed."""
    tls = settings.server.tls
    if tls.certificate is None:
        return None
    from bleepstore.http.outgoing_tls import UnusableFile, load_certificate

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    try:
        load_certificate(context, tls.certificate, tls.key)
    except UnusableFile as error:
        name = "certificate" if error.filename == tls.certificate else "key"
        raise StartFailed(f"server.tls.{name}: {error}") from error
    return context


def exit_after(seconds: float) -> None:
    """Exit this process after a timeout, even if a thread or task hangs.

    No data is lost: the server answers a write after it is stored.
    """

    def end() -> None:
        # Not through the log: the process may hang because nothing reads its log.
        if system.is_writable(2):
            os.write(2, b"bleepstore: the server did not stop in time and exits now\n")
        os._exit(0)

    timer = threading.Timer(seconds, end)
    timer.daemon = True
    with contextlib.suppress(RuntimeError):  # the system has no free thread
        timer.start()
