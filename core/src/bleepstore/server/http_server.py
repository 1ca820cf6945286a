"""The HTTP server of one process: uvicorn with BleepStore's own protocol class and signal handling."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import logging
import os
import select
import signal
import socket
import ssl
import threading
from collections.abc import Callable, Coroutine, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias, cast

import uvicorn

from bleepstore.app.application import App, StartFailed, create_app
from bleepstore.app.discovery import Plugins
from bleepstore.http.protocol import HttpProtocol, server_options
from bleepstore.http.standstill import Standstill
from bleepstore.server import logs
from bleepstore.server.acceptor import Acceptor
from bleepstore.server.heap_trimmer import HeapTrimmer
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
    factory: Any = None
    with contextlib.suppress(ImportError):
        import uvloop

        factory = uvloop.new_event_loop
    try:
        with logs.in_background(), asyncio.Runner(loop_factory=factory) as runner:
            threads = min(32, (os.cpu_count() or 1) + 4)  # as many as asyncio's own pool has
            runner.get_loop().set_default_executor(SharedThreads(threads, "asyncio", spare=1))
            runner.run(_ignore_signals_after(serving))
    except KeyboardInterrupt:
        pass  # before the server had signal handlers
    return 0


async def _ignore_signals_after(serving: Coroutine[Any, Any, None]) -> None:
    """Ignore signals after the server has stopped: another Ctrl-C must not change the exit code."""
    try:
        await serving
    finally:
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            asyncio.get_running_loop().remove_signal_handler(number)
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
    it
      does not exit, because it also runs other code.
    """
    app = create_app(settings, plugins, data=data)
    app.console = console
    server = HttpServer(app, settings, ready, exit_timeout)
    accompanying: asyncio.Task[None] | None = None
    loop = asyncio.get_running_loop()
    # Before the engines open, so that a signal during the start also stops the server in order.
    loop.add_signal_handler(signal.SIGTERM, server.drain)
    loop.add_signal_handler(signal.SIGINT, server.interrupt)
    loop.add_signal_handler(signal.SIGHUP, on_hang_up or HttpServer.reload_certificate, server)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, (signal.SIGINT, signal.SIGHUP))  # see ``worker``

    def on_parent_exit(pipe: int) -> None:
        loop.remove_reader(pipe)  # the loop would report the closed pipe in each iteration
        server.drain()

    if parent is not None:
        loop.add_reader(parent, on_parent_exit, parent)
    starting = server.starting = asyncio.create_task(app.start(), name="start")
    try:
        await asyncio.wait((starting,))
        if starting.cancelled():
            return  # a signal stopped the server during its start
        starting.result()
        server.protocol.entry = app.entry
        server.share_certificate()
        if companion is not None:
            accompanying = asyncio.create_task(companion(server), name="companion")
        await server.serve(list(sockets))
    finally:
        starting.cancel()
        await asyncio.wait((starting,))
        if accompanying is not None:
            accompanying.cancel()
            await asyncio.wait((accompanying,))
        if parent is not None:
            loop.remove_reader(parent)
        await app.stop()


class HttpServer(uvicorn.Server):
    def __init__(
        self, app: App, settings: Settings, ready: Callable[[], None], exit_timeout: float | None
    ) -> None:
        super().__init__(_configure(app, settings))
        self._app = app
        self._settings = settings
        self._ready = ready
        self._exit_timeout = exit_timeout
        self._acceptor: Acceptor | None = None
        self._interrupted = False
        self._drains = asyncio.Event()
        self._certificates: LoadedCertificates | None = None
        if (file := settings.server.tls.certificate) is not None:
            from bleepstore import certificate_expiry

            self._certificates = certificate_expiry.LoadedCertificates(file)
        self.starting: asyncio.Task[None] | None = None
        """Opens the engines. This can take long; :meth:`drain` cancels it."""

    @property
    def protocol(self) -> type[HttpProtocol]:
        return cast(type[HttpProtocol], self.config.http)

    @property
    def draining(self) -> bool:
        return bool(self.should_exit)

    @property
    def connections(self) -> int:
        return len(self.server_state.connections)

    def shed(self, connections: int) -> None:
        """Close some connections after their next response. The clients connect again."""
        self.protocol.surplus = connections

    def drain(self) -> None:
        """Accept no more requests, and stop when the running ones are answered."""
        if not self.should_exit and self._exit_timeout is not None:
            exit_after(self._settings.server.shutdown_grace + self._exit_timeout)
        self.should_exit = True
        self._drains.set()
        if self.starting is not None:
            self.starting.cancel()

    def interrupt(self) -> None:
        """Drain. The second call stops the server without waiting for requests."""
        # A SIGTERM does not count as the first: at Ctrl-C a worker gets SIGINT and the supervisor's SIGTERM.
        self.force_exit = self._interrupted
        self._interrupted = True
        self.drain()

    def share_certificate(self) -> None:
        """Let the started application check the end of the certificate that this process uses."""
        if self._certificates is not None:
            self._app.services.shared[type(self._certificates)] = self._certificates

    def reload_certificate(self) -> None:
        """Read certificate and key again. New connections use them."""
        context, file = self.config.ssl, self._settings.server.tls.certificate
        if context is None or self._certificates is None:
            return
        try:
            current = _configure(self._app, self._settings).ssl
        except StartFailed as error:
            log.warning("%s: process %d keeps using the old certificate", error, os.getpid())
            return

        def use_current(connection: ssl.SSLObject, _name: str | None, _context: ssl.SSLContext) -> None:
            connection.context = cast(ssl.SSLContext, current)

        # A new context: if the files change during the load, the old context would have a mixed pair.
        context.sni_callback = use_current
        self._certificates.reload()
        log.info("%s: process %d has reloaded the certificate", file, os.getpid())

    # --- what uvicorn calls -------------------------------------------------------------------------------

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Do nothing: :func:`serve` has installed the signal handlers."""
        yield

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        await super().startup(sockets)
        self.protocol.standstill = Standstill()
        self._acceptor = Acceptor(sockets or (), self._adopt, lambda: self.connections)
        # Objects from the start stay in memory. A full garbage collection that visits them takes 25 ms.
        gc.freeze()
        gc.enable()  # ``bleepstore serve`` disables it during the start
        self._ready()

    async def main_loop(self) -> None:
        """Update the Date header each second until the server drains. uvicorn does so ten times a second."""
        heap = HeapTrimmer()
        while not await self.on_tick(0):
            heap.look()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._drains.wait(), 1)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        if self._acceptor is not None:
            self._acceptor.close()
        await super().shutdown(sockets)

    async def _adopt(self, connection: socket.socket) -> None:
        protocol = partial(
            cast(Any, self.config.http_protocol_class),
            config=self.config,
            server_state=self.server_state,
            app_state=self.lifespan.state,
        )
        loop = asyncio.get_running_loop()
        await loop.connect_accepted_socket(protocol, connection, ssl=self.config.ssl)


Companion: TypeAlias = Callable[[HttpServer], Coroutine[Any, Any, None]]
"""A coroutine that runs next to a server and is cancelled when the server has stopped."""


def _configure(app: App, settings: Settings) -> uvicorn.Config:
    """The configuration for uvicorn, with the current certificate. Raises StartFailed."""
    tls = settings.server.tls
    config = uvicorn.Config(
        cast(Any, app),
        lifespan="off",
        log_config=None,
        timeout_graceful_shutdown=settings.server.shutdown_grace,
        ssl_certfile=tls.certificate,
        ssl_keyfile=tls.key,
        **server_options(settings),
    )
    try:
        config.load()
    except ssl.SSLError as error:
        reason = error.reason or str(error)
        raise StartFailed(f"server.tls: {tls.certificate}, {tls.key}: {reason}") from error
    except OSError as error:
        raise StartFailed(f"server.tls: {error.filename or tls.certificate}: {error.strerror}") from error
    return config


def exit_after(seconds: float) -> None:
    """Exit this process after a timeout, even if a thread or task hangs.

    No data is lost: the server answers a write after it is stored.
    """

    def end() -> None:
        # Not through the log: the process may hang because nothing reads its log.
        if select.select((), (2,), (), 0)[1]:
            os.write(2, b"bleepstore: the server did not stop in time and exits now\n")
        os._exit(0)

    timer = threading.Timer(seconds, end)
    timer.daemon = True
    with contextlib.suppress(RuntimeError):  # the system has no free thread
        timer.start()
