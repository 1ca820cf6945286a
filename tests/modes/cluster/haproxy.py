"""Runs HAProxy with the configuration of ``examples/cluster``."""

from __future__ import annotations

import grp
import os
import pwd
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.support.ports import answers, free_port
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE, wait_for

PROGRAM = ROOT / ".tools/system/bin/haproxy"
EXAMPLE = ROOT / "examples/cluster/haproxy.cfg"


@dataclass
class HAProxy:
    """A running HAProxy."""

    port: int
    log: Path

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def is_down(self, name: str) -> bool:
        """Whether the last health checks of a server of the configuration have failed."""
        states = re.findall(rf"Server nodes/{name} is (UP|DOWN)", self.log.read_text())
        return states[-1:] == ["DOWN"]


@contextmanager
def haproxy(folder: Path, nodes: Sequence[str], *, name_server: str = "") -> Iterator[HAProxy]:
    """HAProxy in front of three ``HOST:PORT``, in the network namespace of the calling thread.

    ``name_server``: the ``ADDRESS:PORT`` that replaces the servers of ``/etc/resolv.conf``.
    """
    assert PROGRAM.exists(), f"{PROGRAM} is missing: make system-tools"
    text = EXAMPLE.read_text()
    # The account haproxy exists only if the package is installed.
    text = text.replace("user haproxy", f"user {pwd.getpwuid(os.getuid()).pw_name}")
    text = text.replace("group haproxy", f"group {grp.getgrgid(os.getgid()).gr_name}")
    if name_server:
        text = text.replace("parse-resolv-conf", f"nameserver test {name_server}")
    folder.mkdir(parents=True, exist_ok=True)
    configuration = folder / "haproxy.cfg"
    configuration.write_text(text)

    started = HAProxy(free_port(), folder / "haproxy.log")
    variables = {f"NODE_{number}": node for number, node in enumerate(nodes, start=1)}
    variables["LISTEN"] = f"127.0.0.1:{started.port}"
    with started.log.open("ab") as log:
        process = subprocess.Popen([PROGRAM, "-f", configuration], env=variables, stdout=log, stderr=log)
    try:
        wait_for(lambda: process.poll() is not None or answers(started.url), "an answer of HAProxy")
        assert process.poll() is None, f"HAProxy does not start: {started.log.read_text()}"
        yield started
    finally:
        process.terminate()
        process.wait(PATIENCE)
