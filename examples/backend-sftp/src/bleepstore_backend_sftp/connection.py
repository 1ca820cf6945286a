"""The connection to the SFTP server: login, timeouts, reconnecting, and the conversion of errors.

The options are described in https://asyncssh.readthedocs.io/en/latest/api.html#asyncssh.SSHClientConnectionOptions
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

import asyncssh
from asyncssh import SFTPClient, SSHClientConnection
from bleepstore.storage import AccessRefused, BackendFailed, StorageFault, Unavailable

from bleepstore_backend_sftp.plugin import SftpSettings

T = TypeVar("T")
Work = Callable[..., Awaitable[T]]
"""A function whose first argument is the ``SFTPClient``."""

REFUSALS = (asyncssh.HostKeyNotVerifiable, asyncssh.PermissionDenied, asyncssh.SFTPPermissionDenied)
OUTAGES = (OSError, asyncssh.DisconnectError, asyncssh.SFTPConnectionLost, asyncssh.SFTPNoConnection)


class Connection:
    """One SSH connection for all calls of a process. The first call after a failure opens a new one."""

    def __init__(self, settings: SftpSettings) -> None:
        self.address = f"SFTP server {settings.host}:{settings.port}"
        self.after_login: Work[None] | None = None
        """Runs before a new connection is used."""
        self._settings = settings
        self._ssh: SSHClientConnection | None = None
        self._sftp: SFTPClient | None = None
        self._connecting = asyncio.Lock()
        self._calls: set[asyncio.Task[Any]] = set()
        self._is_closed = False

    async def call(self, work: Work[T], *arguments: Any) -> T:
        """Run ``work(sftp, *arguments)`` within the timeout. Raises only StorageFault."""
        # The work continues if the caller is cancelled. Otherwise it could leave a file open on the server.
        task = self.begin(work, *arguments)
        await asyncio.wait((task,))
        return task.result()

    def begin(self, work: Work[T], *arguments: Any) -> asyncio.Task[T]:
        """Like :meth:`call`, in a task that can be awaited later."""
        task = asyncio.create_task(self._run(work, *arguments))
        self._calls.add(task)
        task.add_done_callback(self._forget)
        return task

    async def close(self) -> None:
        """Wait for running calls, and disconnect. Idempotent."""
        self._is_closed = True
        await asyncio.gather(*self._calls, return_exceptions=True)
        if self._ssh is not None:
            self._ssh.abort()
            await self._ssh.wait_closed()

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._calls.discard(task)
        if not task.cancelled():
            task.exception()  # if the caller was cancelled, asyncio would log the error as never retrieved

    async def _run(self, work: Work[T], *arguments: Any) -> T:
        if self._is_closed:
            raise Unavailable("the backend is stopped")
        try:
            async with asyncio.timeout(self._settings.timeout), self._connecting:
                ssh, sftp = await self._connect()
            return await self._finish_or_abort(ssh, work(sftp, *arguments))
        except StorageFault:
            raise
        except REFUSALS as error:
            raise AccessRefused(f"{self.address}: {error}") from error
        except OUTAGES as error:
            cause = str(error) or f"no answer within {self._settings.timeout} s"  # a timeout has no text
            raise Unavailable(f"{self.address}: {cause}") from error
        except Exception as error:
            raise BackendFailed(f"{self.address}: {error}") from error

    async def _finish_or_abort(self, ssh: SSHClientConnection, work: Awaitable[T]) -> T:
        task = asyncio.ensure_future(work)
        try:
            async with asyncio.timeout(self._settings.timeout):
                # Cancelling the work would not end it: it would wait for a silent server to close its files.
                await asyncio.wait((task,))
                return task.result()
        except (*OUTAGES, asyncio.CancelledError):
            ssh.abort()  # all work on this connection fails now, and the next call reconnects
            await asyncio.gather(task, return_exceptions=True)
            raise

    async def _connect(self) -> tuple[SSHClientConnection, SFTPClient]:
        if self._ssh and self._sftp and not self._ssh.is_closed():
            return self._ssh, self._sftp
        ssh = await self._log_in()
        try:
            sftp = await ssh.start_sftp_client(path_errors="surrogateescape")
            if self.after_login is not None:
                await self._finish_or_abort(ssh, self.after_login(sftp))
        except BaseException:
            ssh.abort()
            raise
        self._ssh = ssh
        self._sftp = sftp
        return ssh, sftp

    async def _log_in(self) -> SSHClientConnection:
        settings = self._settings
        return await asyncssh.connect(
            settings.host,
            settings.port,
            username=settings.user,
            password=settings.password.reveal() if settings.password else None,
            client_keys=[settings.key_file] if settings.key_file else None,
            known_hosts=str(settings.known_hosts),  # never None, which would accept any host key
            # Only the settings count: ignore ~/.ssh, the SSH agent and Kerberos tickets.
            config=None,
            agent_path=None,
            gss_host=None,
            x509_trusted_certs=None,
        )
