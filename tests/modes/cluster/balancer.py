"""nginx before the nodes of a cluster: each request goes to the next of them, whoever asks."""

from __future__ import annotations

import socket
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.protocol.proxy.nginx import PROGRAM
from tests.support.patient_clients import WAIT_HEADER
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE, wait_for

CONFIGURATION = """
daemon off;
user root root;
worker_processes 1;
pid {folder}/nginx.pid;
error_log {folder}/error.log info;
events {{
}}
http {{
    access_log off;
    client_body_temp_path {folder}/body;
    proxy_temp_path {folder}/proxy;
    fastcgi_temp_path {folder}/fastcgi;
    uwsgi_temp_path {folder}/uwsgi;
    scgi_temp_path {folder}/scgi;
    client_max_body_size 0;
    ignore_invalid_headers off;
    merge_slashes off;
    upstream nodes {{
        {nodes}
        keepalive 16;
    }}
    server {{
        listen 127.0.0.1:{port};
        location / {{
            proxy_pass http://nodes;
            proxy_http_version 1.1;
            proxy_read_timeout 300s;
            proxy_set_header Host $http_host;
            proxy_set_header Connection "";
            proxy_set_header {wait_header} "{wait}";
        }}
    }}
}}
"""


@contextmanager
def balanced(folder: Path, ports: Sequence[int], *, waits_for_service: bool = False) -> Iterator[str]:
    """The endpoint before servers on these ports, until the block ends.

    nginx has no health checks. With ``waits_for_service``, a request waits until its node is in service.
    """
    assert PROGRAM.exists(), f"{PROGRAM} is missing: make system-tools"
    port = free_port()
    log = folder / "error.log"
    nodes = "\n        ".join(f"server 127.0.0.1:{node} max_fails=0;" for node in ports)
    folder.mkdir(parents=True, exist_ok=True)
    configuration = folder / "nginx.conf"
    wait = "yes" if waits_for_service else ""  # nginx sends no empty header
    text = CONFIGURATION.format(folder=folder, nodes=nodes, port=port, wait_header=WAIT_HEADER, wait=wait)
    configuration.write_text(text)
    process = subprocess.Popen([str(PROGRAM), "-p", str(folder), "-e", str(log), "-c", str(configuration)])
    try:
        wait_for(lambda: _listens(port) or process.poll() is not None, "the port of nginx")
        assert process.poll() is None, f"nginx does not start: {log.read_text()}"
        yield f"http://127.0.0.1:{port}"
    finally:
        process.terminate()
        process.wait(PATIENCE)


def _listens(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True
