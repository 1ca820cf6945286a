"""The calls that differ between Unix and Windows: signals, processes, users, limits and sockets.

Those for files are in :mod:`bleepstore.storage.disk_files`. No other module asks whether it runs on Windows.
The process of a user's tests imports this module, so it imports larger ones only in its functions.
"""

from __future__ import annotations

import contextlib
import errno
import io
import os
import select
import selectors
import signal
import socket
import stat
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, TextIO, TypeVar

if TYPE_CHECKING:
    import asyncio
    import subprocess

_P = TypeVar("_P", bound="asyncio.Protocol")
_IS_WINDOWS = os.name == "nt"
_POLL_INTERVAL = 0.1
"""Seconds between two looks at what Windows does not report to a waiting thread: pipes and signals."""

WAIT_TIMEOUT = _POLL_INTERVAL if _IS_WINDOWS else None
"""Seconds for which the main thread may wait for a lock. On Windows, Ctrl-C does not interrupt the wait."""
HAS_WORKERS = not _IS_WINDOWS
"""Whether a server can have several processes."""
HAS_USER_IDS = not _IS_WINDOWS
"""Whether files have the owners and modes of Unix. Otherwise each ``st_uid`` is 0."""
OWN_GROUP: dict[str, Any] = {"creationflags": 0x200} if _IS_WINDOWS else {"start_new_session": True}
"""Arguments of ``Popen`` for a child that does not get Ctrl-C. The flag is CREATE_NEW_PROCESS_GROUP."""
_BACKGROUND: dict[str, Any] = {"creationflags": 0x4200} if _IS_WINDOWS else {"process_group": 0}
"""``Popen`` arguments for such a child in the same session. Windows adds BELOW_NORMAL_PRIORITY_CLASS.

Linux can give each session an equal share of the time, so that a low priority would have no effect.
"""
CHANNEL = "port" if _IS_WINDOWS else "socket"
"""The end of the name of the writer's channel. Windows may fail to replace the socket of a copied store."""
HAS_EXTENDED_ATTRIBUTES = not _IS_WINDOWS
REPLACES_OPEN_FILES = not _IS_WINDOWS
"""Whether another file can take the name of a file that is open."""


def not_on_windows(what: str, remedy: str = "") -> str:
    """The sentence that refuses a part which is left out on Windows. It is empty on other systems."""
    return (
        f"BleepStore on Windows has no {what}: {remedy or 'use Linux, macOS or WSL'}" if _IS_WINDOWS else ""
    )


# --- signals --------------------------------------------------------------------------------------------


def signals(*names: str) -> list[signal.Signals]:
    """The signals with these names, such as ``"HUP"``, that exist here. Ctrl-Break counts as ``"TERM"``."""
    known = signal.Signals.__members__
    return [known[f"SIG{name}"] for name in (*names, *["BREAK"] * ("TERM" in names)) if f"SIG{name}" in known]


def add_signal_handler(loop: asyncio.AbstractEventLoop, number: int, callback: Callable[[], object]) -> None:
    """Call a function on the event loop at each signal."""
    if _IS_WINDOWS:
        signal.signal(number, lambda *_: loop.call_soon_threadsafe(callback))
    else:
        loop.add_signal_handler(number, callback)


def remove_signal_handler(loop: asyncio.AbstractEventLoop, number: int) -> None:
    """Give a signal its default effect again."""
    if _IS_WINDOWS:
        signal.signal(number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL)
    else:
        loop.remove_signal_handler(number)


def unblock_signals(*names: str) -> None:
    """Receive signals that the parent has blocked for the start of this process."""
    if not _IS_WINDOWS:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, signals(*names))


def ends_at_hang_up() -> bool:
    """Whether a terminal controls this process, and SIGHUP is not ignored."""
    if _IS_WINDOWS or signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        return False
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NOCTTY))
    except OSError:
        return False
    return True


# --- processes ------------------------------------------------------------------------------------------


def after_fork(callback: Callable[[], object]) -> None:
    """Call a function in each process that is forked from this one."""
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=callback)


def own_python() -> dict[str, Any]:
    """Arguments of ``Popen`` for a child with this Python. It gets no Ctrl-C, and opens no window."""
    options = dict(OWN_GROUP)
    if not _IS_WINDOWS:
        return options
    if sys.prefix != sys.base_prefix:
        # Like multiprocessing, avoid the launcher of a virtual environment: its child would end later.
        options["executable"] = vars(sys)["_base_executable"]
        options["env"] = {**os.environ, "__PYVENV_LAUNCHER__": sys.executable}
    try:
        os.get_terminal_size(2)
    except (OSError, ValueError):  # otherwise the child needs this console for its messages
        options["creationflags"] |= 8  # DETACHED_PROCESS: it survives if the window of the console is closed
    return options


def start_module(
    module: str, *arguments: str, own_group: bool = True, **options: Any
) -> subprocess.Popen[bytes]:
    """Run a module in a child process of the server. ``options`` are those of ``Popen``. Raises OSError.

    Without ``env``, the child gets :func:`environment_without_secrets`. In its own process group, it gets
    neither Ctrl-C nor other signals for the server's group. So the caller must end it, and the module must
    exit if the server is killed.
    """
    import subprocess  # not the functions of the event loop, which would copy the server by fork

    options.setdefault("env", environment_without_secrets())
    if own_group:
        options |= _BACKGROUND
    command = (sys.executable, "-P", "-m", module, *arguments)
    return subprocess.Popen(command, **options)  # noqa: S603 - this Python, with one of our modules


def environment_without_secrets(*more: str) -> dict[str, str]:
    """The variables that a child needs to import our modules, and ``more``. Others can contain secrets."""
    names = ["LD_LIBRARY_PATH", "PYTHONHOME", "PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE", *more]
    if _IS_WINDOWS:
        names += ["SYSTEMROOT", "PATH", "TEMP", "TMP"]  # to find libraries and the temporary folder
    inherited = {name: os.environ[name] for name in names if name in os.environ}
    return inherited | {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))}


def release_current_folder(other: Path) -> None:
    """Change to another folder if the system would refuse to delete the current one."""
    if _IS_WINDOWS:
        os.chdir(other)


def start_time(pid: int) -> int:
    """When a running process was started, in the system's ticks; -1 if it has ended or is a zombie.

    It distinguishes a process from a later one with the same pid. 0 on Unix without ``/proc``.
    """
    if _IS_WINDOWS:
        return _start_time_on_windows(pid)
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        if Path("/proc/self/stat").exists():
            return -1
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(pid, 0)
            return 0
        return -1
    return -1 if fields[0] in "ZX" else int(fields[19])


def _start_time_on_windows(pid: int) -> int:
    # ``os.kill(pid, 0)`` would send Ctrl-C on Windows.
    from ctypes import byref, c_uint64

    from bleepstore.storage._windows_calls import Handle, library

    kernel = library("kernel32")
    query_and_wait = 0x101000
    is_running = 0x102
    if not (process := Handle(kernel.OpenProcess(query_and_wait, False, pid))):
        return -1
    times = [c_uint64() for _ in range(4)]
    lives = kernel.WaitForSingleObject(process, 0) == is_running
    lives = lives and kernel.GetProcessTimes(process, *map(byref, times))
    kernel.CloseHandle(process)
    return times[0].value if lives else -1


def resident_bytes(pid: int | str = "self") -> int | None:
    """The memory of a process, including shared pages. ``None`` if the system has no ``/proc``."""
    if not _IS_WINDOWS:
        with contextlib.suppress(OSError, IndexError):
            return int(Path(f"/proc/{pid}/statm").read_bytes().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    return None


@cache
def c_function(name: str) -> Any:
    """A function of the C library of Unix, or ``None``."""
    import ctypes

    return None if _IS_WINDOWS else getattr(ctypes.CDLL(None), name, None)


def blocks_read() -> int | None:
    """The number of blocks that this thread has read from disks. Only Linux counts them."""
    resource = None if _IS_WINDOWS else import_module("resource")
    if resource is None or not hasattr(resource, "RUSAGE_THREAD"):
        return None
    return int(resource.getrusage(resource.RUSAGE_THREAD).ru_inblock)


def is_readable(pipe: int, timeout: float = 0) -> bool:
    """Whether a pipe has data or is closed, within a time."""
    if not _IS_WINDOWS:
        return bool(select.select((pipe,), (), (), timeout)[0])
    # A thread that waits in a read would block all other calls for the pipe, also those of a loaded library.
    deadline = time.monotonic() + timeout
    with contextlib.suppress(OSError):
        handle = import_module("msvcrt").get_osfhandle(pipe)
        while not import_module("_winapi").PeekNamedPipe(handle)[0]:
            if time.monotonic() >= deadline:
                return False
            time.sleep(_POLL_INTERVAL)
    return True


def unblock_pipe(pipe: int) -> bool:
    """Make a pipe non-blocking if the system allows it. Returns whether it is."""
    if not _IS_WINDOWS:
        os.set_blocking(pipe, False)
    return not _IS_WINDOWS


def command_line(words: Iterable[str]) -> str:
    """A command for the user's shell, which ``shlex.split`` can read again.

    ``cmd`` knows only double quotes. A word that they would change gets the single quotes of PowerShell.
    """
    import re
    import shlex

    def quoted(word: str) -> str:
        is_plain = _IS_WINDOWS and not re.search(r'["$`]|\\(\\|$)', word)
        return f'"{word}"' if is_plain and shlex.quote(word) != word else shlex.quote(word)

    return " ".join(map(quoted, words))


def is_writable(file: int) -> bool:
    """Whether it is known that a short write will not block. Windows does not tell."""
    return not _IS_WINDOWS and bool(select.select((), (file,), (), 0)[1])


@contextlib.contextmanager
def watching_parent(
    loop: asyncio.AbstractEventLoop, pipe: int, on_exit: Callable[[], None]
) -> Iterator[None]:
    """Call ``on_exit`` if the parent process closes its end of the pipe while the block runs."""
    import asyncio

    def on_readable() -> None:
        loop.remove_reader(pipe)  # the loop would report the closed pipe in each iteration
        on_exit()

    async def poll() -> None:
        while not is_readable(pipe):  # noqa: ASYNC110 - the loop cannot wait for a pipe
            await asyncio.sleep(_POLL_INTERVAL)
        on_exit()

    with contextlib.ExitStack() as stack:
        if _IS_WINDOWS:
            stack.callback(loop.create_task(poll(), name="parent").cancel)
        else:
            loop.add_reader(pipe, on_readable)
            stack.callback(loop.remove_reader, pipe)
        yield


# --- terminals ------------------------------------------------------------------------------------------


def prepare_output() -> None:
    """Write the same bytes on all systems. Windows would use a code page and CRLF for files and pipes."""
    for stream in (sys.stdout, sys.stderr) if _IS_WINDOWS else ():
        if isinstance(stream, io.TextIOWrapper) and not is_terminal(stream):
            encoding = None if os.environ.get("PYTHONIOENCODING") else "utf-8"
            stream.reconfigure(encoding=encoding, errors=stream.errors, newline="\n")
        elif isinstance(stream, io.TextIOWrapper):
            from bleepstore.storage._windows_pipes import allow_escape_sequences

            allow_escape_sequences(stream.fileno())


def is_terminal(stream: TextIO) -> bool:
    """On Windows, ``isatty`` is also true for the device NUL. Python opens a console with another class."""
    raw = getattr(getattr(stream, "buffer", None), "raw", None)
    return stream.isatty() and not (_IS_WINDOWS and isinstance(raw, io.FileIO))


def is_output_closed() -> bool:
    """Whether the reader of standard output has ended. On Windows, a write then fails with EINVAL."""
    with contextlib.suppress(OSError, ValueError):  # the output is not a file
        if _IS_WINDOWS:
            from bleepstore.storage._windows_pipes import has_lost_reader

            return has_lost_reader(sys.stdout.fileno())
        output = select.poll()
        output.register(sys.stdout, select.POLLOUT)
        return any(events & (select.POLLERR | select.POLLHUP) for _, events in output.poll(0))
    return False


def powershell_lines(variables: dict[str, str]) -> list[str]:
    """Lines that set variables. There are none for a shell of Unix or Git Bash."""
    doubled = {ord(quote): quote * 2 for quote in "'\u2018\u2019\u201a\u201b"}
    lines = [f"$env:{name}='{text.translate(doubled)}'" for name, text in variables.items()]
    return lines if _IS_WINDOWS and not os.environ.get("MSYSTEM") else []


# --- users ----------------------------------------------------------------------------------------------


def is_root() -> bool:
    """Whether this process can give files to other users."""
    return HAS_USER_IDS and os.geteuid() == 0


def is_owner(status: os.stat_result) -> bool:
    """Whether a file belongs to the user of this process, as far as its status shows an owner."""
    return not HAS_USER_IDS or status.st_uid == os.geteuid()


def make_private(path: Path) -> None:
    """Keep other users from an existing file, unless it belongs to one of them. Raises OSError."""
    status = path.stat()
    if _IS_WINDOWS:
        from bleepstore.storage import _windows_permissions

        _windows_permissions.make_private(path)
    elif is_owner(status) and stat.S_ISREG(status.st_mode):
        path.chmod(0o600)


def why_not_private(path: Path, status: os.stat_result) -> str:
    """Why a file cannot keep a secret, with the remedy. It is empty if the file can. Raises OSError."""
    if _IS_WINDOWS:
        from bleepstore.storage._windows_permissions import is_private, own_user

        remedy = f'run `icacls "{path}" /reset` and `icacls "{path}" /inheritance:r /grant:r *{own_user()}:F`'
        return "" if is_private(path) else f"others can read or change it: {remedy}"
    # Kubernetes gives a process its secrets through the group of a file that belongs to root.
    if status.st_mode & (stat.S_IRWXO | (stat.S_IRWXG if is_owner(status) else stat.S_IWGRP)):
        remedy = command_line(("chmod", "600", str(path)))
        return f"others can read or change it (mode {stat.S_IMODE(status.st_mode):o}): run {remedy}"
    return ""


def why_exposed(path: Path, directory: Path | None, *, checks_mode: bool = True) -> str:
    """Like :func:`why_not_private`, but for a warning. The owner of the file counts too.

    ``directory``: the data directory. It is empty for a missing file, which its reader reports.
    """
    with contextlib.suppress(OSError):
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):
            return ""
        if HAS_USER_IDS and status.st_uid != 0 and status.st_uid not in (users := _users_of(directory)):
            return (
                f"it belongs to the user {status.st_uid}, who can read or change it: run "
                f"{command_line(('chown', str(users[0]), str(path)))}"
            )
        if checks_mode and not _has_mode_of_kubernetes(path, status):
            reason = why_not_private(path, status)
            if reason and HAS_USER_IDS and not is_root() and status.st_uid == 0:
                # With the new mode alone, this process could no longer read the file.
                reason += f" and {command_line(('chown', str(os.geteuid()), str(path)))}"
            return reason
    return ""


def _users_of(directory: Path | None) -> list[int]:
    """The user of this process, preceded by the owner of the store if root works on behalf of that user."""
    with contextlib.suppress(OSError):
        if is_root() and directory is not None:
            return [directory.stat().st_uid, 0]
    return [os.geteuid()]


def _has_mode_of_kubernetes(path: Path, status: os.stat_result) -> bool:
    """A Secret is mounted read-only, by default with mode 644. ``fsGroup`` opens volumes to a group."""
    if _IS_WINDOWS or "KUBERNETES_SERVICE_HOST" not in os.environ:
        return False
    return not status.st_mode & stat.S_IRWXO or bool(os.statvfs(path).f_flag & os.ST_RDONLY)


# --- limits ---------------------------------------------------------------------------------------------


def raise_open_files(wanted: int) -> int | None:
    """Increase the soft limit of open files, up to the hard limit. Returns the hard limit, if any."""
    if _IS_WINDOWS:
        return None
    import resource

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    unlimited = resource.RLIM_INFINITY
    if hard != unlimited:
        wanted = min(wanted, hard)
    if soft != unlimited and soft < wanted:
        with contextlib.suppress(ValueError, OSError):  # macOS has another, lower limit
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
    return None if hard == unlimited else hard


# --- sockets --------------------------------------------------------------------------------------------


def loop_factory() -> Callable[[], asyncio.AbstractEventLoop] | None:
    """The event loop of a server: uvloop if it is installed. ``None`` stands for the default.

    The default of Windows has no ``add_reader``, and it stops listening if a client disconnects at the wrong
    moment (https://github.com/python/cpython/issues/93821).
    """
    if _IS_WINDOWS:
        import asyncio

        return lambda: asyncio.SelectorEventLoop(_WindowsSelector())
    with contextlib.suppress(ImportError):
        import uvloop

        return uvloop.new_event_loop
    return None


class _WindowsSelector(selectors.SelectSelector):
    """Python's ``select`` fails for more than 512 sockets. Winsock's takes lists of any length."""

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        from ctypes import c_long, c_size_t

        from bleepstore.storage._windows_calls import check, library

        keys = {key.fd: key for key in self.get_map().values()}
        sets = []
        # The third set reports the connections that failed.
        for event in (selectors.EVENT_READ, selectors.EVENT_WRITE, selectors.EVENT_WRITE):
            sockets = [number for number, key in keys.items() if key.events & event]
            sets.append((event, (c_size_t * (len(sockets) + 1))(len(sockets), *sockets)))  # an fd_set
        seconds = _POLL_INTERVAL if timeout is None else min(max(timeout, 0), _POLL_INTERVAL)
        wait = (c_long * 2)(0, int(seconds * 1e6))
        check(library("ws2_32").select(0, *(found for _, found in sets), wait) >= 0)
        ready: dict[int, int] = {}
        for event, found in sets:
            for number in found[1 : found[0] + 1]:
                ready[number] = ready.get(number, 0) | event
        return [(keys[number], events) for number, events in ready.items()]


def reuse_address(listening: socket.socket) -> None:
    """Let a new socket take the port of a server that has ended.

    Windows allows that anyway. There the option would also take the port of a running server:
    https://learn.microsoft.com/windows/win32/winsock/using-so-reuseaddr-and-so-exclusiveaddruse
    """
    if not _IS_WINDOWS:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)


def check_port(host: str, port: int) -> None:
    """Raise OSError if another listener overlaps this address, on systems whose ``bind`` allows that.

    Call it before binding a given port. An empty host means all addresses.
    """
    from bleepstore.interprocess.port_conflicts import PortProbe

    if PortProbe(reuse_address).finds_conflict(host, port):
        raise OSError(errno.EADDRINUSE, "Address already in use")


class Listener(Protocol):
    def close(self) -> None: ...


async def listen_privately(
    path: Path, bound: Callable[[], socket.socket], protocol: Callable[[], asyncio.Protocol]
) -> Listener:
    """Accept connections from the processes of this user. ``bound`` gives a Unix socket. Raises OSError."""
    import asyncio

    if _IS_WINDOWS:
        from bleepstore.interprocess.secret_port import SecretPort

        return SecretPort(path, protocol)
    return await asyncio.get_running_loop().create_unix_server(protocol, sock=bound())


async def connect_privately(
    path: Path, address: contextlib.AbstractContextManager[str], protocol: Callable[[], _P]
) -> _P:
    """Connect to :func:`listen_privately`. ``address`` names a Unix socket. Raises OSError."""
    import asyncio

    if _IS_WINDOWS:
        from bleepstore.interprocess.secret_port import connect

        return await connect(path, protocol)
    with address as name:
        return (await asyncio.get_running_loop().create_unix_connection(protocol, name))[1]


def source_ip(destination: str) -> str:
    """The IP address from which this machine reaches another one. Empty if it has no route."""
    family = socket.AF_INET6 if ":" in destination else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((destination, 9))  # sends nothing, so any port will do
            return str(probe.getsockname()[0])
    except OSError:
        return ""


@cache
def this_machine() -> str:
    """A text that all processes on this machine share. Containers have different hosts, but one boot id."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    except OSError:  # only Linux has it
        return socket.gethostname()
