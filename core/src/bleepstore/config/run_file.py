"""The file ``$BLEEPSTORE_RUN_FILE``, from which commands read the address and keys of the running server.

In a container, ``docker exec`` and health checks get the variables of the server, but not its command line.
The image sets the variable to a file in memory. The file has a secret key, so only its owner can read it.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from bleepstore.settings import Settings

VARIABLE = "BLEEPSTORE_RUN_FILE"

log = logging.getLogger("bleepstore")


def write_run_file(settings: Settings, port: int) -> None:
    """Write the file if the variable is set. A failure is logged: the server works without the file."""
    if not (named := os.environ.get(VARIABLE)):
        return
    import tempfile

    path, server, auth = Path(named), settings.server, settings.auth
    address: dict[str, Any] = {"server.host": server.host, "server.port": port}
    if server.tls.certificate and server.tls.key:
        address["server.tls.certificate"] = str(server.tls.certificate.absolute())
        address["server.tls.key"] = str(server.tls.key.absolute())
    keys = {"auth.access_key": auth.access_key, "auth.secret_key": auth.secret_key.reveal()}
    document = {"pid": os.getpid(), "address": address, "signing": {**keys, "server.region": server.region}}
    try:
        descriptor, draft = tempfile.mkstemp(dir=path.parent, prefix=path.name)
        try:
            with os.fdopen(descriptor, "w", encoding="utf-8") as stream:
                json.dump(document, stream)
            Path(draft).replace(path)
        finally:
            Path(draft).unlink(missing_ok=True)
    except OSError as error:
        log.warning("%s: %s: %s; other commands may need --endpoint and keys", VARIABLE, path, error.strerror)


def read_run_file(environ: Mapping[str, str]) -> tuple[dict[str, Any], dict[str, tuple[Any, str]]]:
    """Overrides with the address, and defaults with keys and region. Both are empty if no server runs."""
    if named := environ.get(VARIABLE):
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError, AttributeError):
            document = json.loads(Path(named).read_bytes())
            with contextlib.suppress(PermissionError):  # the process exists
                os.kill(document["pid"], 0)
            signing = {name: (value, named) for name, value in document["signing"].items()}
            return dict(document["address"]), signing
    return {}, {}
