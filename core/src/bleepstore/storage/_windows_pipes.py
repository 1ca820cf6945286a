"""The calls of Windows for the pipe or console to which a command writes."""

from __future__ import annotations

from ctypes import byref, c_size_t, c_uint32, sizeof
from importlib import import_module

from bleepstore.storage._windows_calls import Handle, library

_PIPE_LOCAL_INFORMATION = 24
_STATE = 8
_CLOSING = 4
_PROCESSED_OUTPUT = 1
_VIRTUAL_TERMINAL = 4


def has_lost_reader(file: int) -> bool:
    """Whether a file is a pipe whose other end is closed. Raises OSError.

    https://learn.microsoft.com/windows-hardware/drivers/ddi/ntifs/ns-ntifs-_file_pipe_local_information
    """
    handle = Handle(import_module("msvcrt").get_osfhandle(file))
    status = (c_size_t * 2)()
    pipe = (c_uint32 * 10)()
    library("ntdll").NtQueryInformationFile(handle, status, pipe, sizeof(pipe), _PIPE_LOCAL_INFORMATION)
    return bool(pipe[_STATE] == _CLOSING)


def allow_escape_sequences(file: int) -> None:
    # A console prints the sequences of a progress line as text unless they are allowed.
    handle = Handle(import_module("msvcrt").get_osfhandle(file))
    mode = c_uint32()
    if library("kernel32").GetConsoleMode(handle, byref(mode)):
        library("kernel32").SetConsoleMode(handle, mode.value | _PROCESSED_OUTPUT | _VIRTUAL_TERMINAL)
