"""A data directory, with the real commands that serve it and work on it."""

import ctypes
import json
import subprocess
import sys
import tempfile
from functools import cached_property

from tests.support.waiting import PATIENCE

COMMAND = (sys.executable, "-m", "bleepstore")
FREE_PORTS = ("--port", "0", "--console-address", "127.0.0.1:0")
CTRL_C = 0
CTRL_BREAK = 1


def press(key, pid):
    """Run the handlers of a key in a new thread of a process, as a console does. Tests have no console."""
    kernel = ctypes.WinDLL("kernel32")
    all_rights = 0x1FFFFF
    handlers = ctypes.WinDLL("kernelbase").CtrlRoutine  # all processes have it at one address
    process = ctypes.c_void_p(kernel.OpenProcess(all_rights, False, pid))
    thread = kernel.CreateRemoteThread(process, None, None, handlers, ctypes.c_void_p(key), 0, None)
    assert thread, ctypes.WinError()
    kernel.CloseHandle(ctypes.c_void_p(thread))
    kernel.CloseHandle(process)


def run(*arguments, code=0, **options):
    """Run a command of BleepStore, which must end with this exit code."""
    command = [*COMMAND, *map(str, arguments)]
    options = {"input": "", "encoding": "utf-8", "timeout": PATIENCE, **options}
    done = subprocess.run(command, capture_output=True, **options)
    assert done.returncode == code, done.stdout + done.stderr
    assert "Traceback" not in done.stderr
    return done


class Store:
    """Leaving its block stops the server, and fails if the log has a traceback."""

    def __init__(self, directory):
        self.directory = directory
        self.process = None
        self.ready = {}
        """What the server has printed for ``--json``."""
        self._log = tempfile.TemporaryFile()  # noqa: SIM115 - closed at the end of the block

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self._log:
            try:
                if self.process is not None and self.ready and self.process.poll() is None:
                    self.stop()
            finally:
                self.kill()
            assert "Traceback" not in self.log, self.log

    @property
    def log(self):
        self._log.seek(0)
        return self._log.read().decode(errors="replace")

    def start(self, *options, env=None):
        self.ready = {}
        # A child would inherit that Ctrl-C is ignored.
        ctypes.WinDLL("kernel32").SetConsoleCtrlHandler(None, False)
        self.process = subprocess.Popen(
            [*COMMAND, "serve", str(self.directory), *FREE_PORTS, "--json", *map(str, options)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=self._log,
            env=env,
        )
        line = self.process.stdout.readline()
        assert line, self.log
        self.ready = json.loads(line)
        vars(self).pop("s3", None)
        return self

    @cached_property
    def s3(self):
        """A client of boto3 that does not retry."""
        import boto3
        from botocore.config import Config

        return boto3.client(
            "s3",
            endpoint_url=self.ready["endpoint"],
            aws_access_key_id=self.ready["access_key"],
            aws_secret_access_key=self.ready["secret_key"],
            region_name=self.ready["region"],
            config=Config(retries={"total_max_attempts": 1}),
        )

    def stop(self, key=CTRL_C):
        """The server must end in order."""
        press(key, self.ready["pid"])
        self.process.communicate(timeout=PATIENCE)
        assert self.process.returncode == 0, self.log

    def kill(self):
        """In a virtual environment, the server is a child of ``process`` and keeps its pipe until it ends."""
        if self.process is not None and self.process.returncode is None:
            self.process.kill()
            self.process.communicate(timeout=PATIENCE)
