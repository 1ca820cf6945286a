"""fake-gcs-server, an emulator of Google Cloud Storage, as `make emulators` installs it.

It needs no credentials and ignores some preconditions, which ``gcp_stub`` honours. If it composes over an
object, the generation stays the same. :func:`ask` corrects this.
"""

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import requests
from google.auth.credentials import AnonymousCredentials
from google.cloud.storage import Client

from tests.support.emulators import faulty_http
from tests.support.emulators.faulty_http import Answer, Request
from tests.support.ports import free_port
from tests.support.repository import ROOT
from tests.support.waiting import wait_for

EMULATOR = ROOT / ".tools/emulators/fake-gcs"
BUCKET = "upstream"
"""The bucket upstream. Each store has its own prefix there."""


def client(endpoint: str) -> Client:
    """A client as other programs have it."""
    return Client(
        project="a-project", credentials=AnonymousCredentials(), client_options={"api_endpoint": endpoint}
    )


@contextmanager
def fake_gcs(log: Path | None = None) -> Iterator[str]:
    """Start it on a free port, with its data in memory and a bucket. Yields the endpoint."""
    port = free_port()
    endpoint = f"http://127.0.0.1:{port}"
    command = [
        *(_program(), "-backend", "memory", "-scheme", "http", "-host", "127.0.0.1"),
        *("-port", str(port), "-external-url", endpoint, "-public-host", f"127.0.0.1:{port}"),
        *("-log-level", "warn"),
    ]
    output = log.open("ab") if log is not None else subprocess.DEVNULL
    environ = {name: value for name, value in os.environ.items() if "proxy" not in name.lower()}
    process = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, env=environ
    )
    try:
        wait_for(lambda: _makes_bucket(endpoint) or process.poll() is not None, f"a bucket in {command[0]}")
        assert process.poll() is None, f"{command[0]} ended with {process.returncode}"
        yield endpoint
    finally:
        process.kill()  # its data is temporary
        process.wait()
        if log is not None:
            output.close()


def ask(request: Request) -> Answer:
    """Forward to the emulator for ``faulty_http``, and let composes create a new generation."""
    place, _, _ = request.target.partition("/compose?")
    if request.method != "POST" or place == request.target:
        return faulty_http.ask(request)
    url = f"http://{request.faults.upstream}{place}"
    query = request.query
    found = requests.get(url, timeout=30)
    generation = found.json()["generation"] if found.ok else "0"
    if query.get("ifGenerationMatch", generation) != generation:
        reason = {"reason": "conditionNotMet", "message": "conditionNotMet"}
        answer = {"error": {"code": 412, "message": "conditionNotMet", "errors": [reason]}}
        return 412, {"content-type": "application/json"}, json.dumps(answer).encode()
    if found.ok:
        requests.delete(url, timeout=30).raise_for_status()
    request.target = f"{place}/compose"
    return faulty_http.ask(request)


def _program() -> str:
    found = sorted(EMULATOR.glob("lib/python3*/site-packages/**/bin/fake-gcs-server-linux-amd64"))
    assert found, f"{EMULATOR} is not complete: `make emulators` installs it"
    return str(found[0])


def _makes_bucket(endpoint: str) -> bool:
    try:
        answer = requests.post(f"{endpoint}/storage/v1/b", json={"name": BUCKET}, timeout=5)
    except requests.RequestException:
        return False
    return answer.ok or answer.status_code == 409  # an earlier request, whose response was late, created it
