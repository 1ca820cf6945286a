"""Runs the load generator in ``tests/protocol/clients/go/load``, which sends requests with minio-go."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path

from bench import BUCKET, ROOT
from load import Load
from sdk_requests import GET, SdkRequest
from servers import Server

PROGRAM = Path(os.environ.get("BLEEPSTORE_SDK_LOAD", ROOT / ".tools/sdk-load/load"))
CLIENTS = 20
TIMEOUT = 120.0
"""Seconds after which a run is aborted."""


def run(
    server: Server,
    request: SdkRequest,
    size: int,
    *,
    objects: int = 1,
    seconds: float = 0.0,
    requests: int = 0,
    clients: int = CLIENTS,
) -> Load:
    """Send at least ``requests`` for at least ``seconds``. Reads choose among the ``objects`` of ``fill``."""
    if not PROGRAM.exists():
        raise SystemExit(f"{PROGRAM} is missing: run `make bench-tools`")
    options = {
        "endpoint": server.url,
        "access-key": server.access_key,
        "secret-key": server.secret_key,
        "certificate": server.tls.ca if server.tls else "",
        "bucket": BUCKET,
        "operation": request.operation,
        "kind": request.kind,
        "size": size,
        "objects": objects,
        "seconds": seconds,
        "requests": requests,
        "clients": clients,
    }
    command = [str(PROGRAM), *(f"-{name}={value}" for name, value in options.items())]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=seconds + TIMEOUT)
    except subprocess.TimeoutExpired:
        return Load(0, 0.0, 0, 1, 0.0, told=f"no result after {seconds + TIMEOUT:g} s")
    if done.returncode:
        raise RuntimeError(f"the load generator failed with {server.name}: {done.stderr[-2000:]}")
    return Load(**json.loads(done.stdout))


def fill(server: Server, size: int, objects: int) -> None:
    """Upload the objects that GET and HEAD read."""
    request = GET._replace(operation="fill", kind="hash")
    for _ in range(3):  # some servers refuse a few requests under load
        done = run(server, request, size, objects=objects, clients=min(objects, CLIENTS))
        if not done.errors:
            return
    raise RuntimeError(f"{server.name}: {done.errors} errors during the upload to {BUCKET}: {done.told}")
