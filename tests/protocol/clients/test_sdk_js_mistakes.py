"""aws-sdk-js v3 makes the usual mistakes with signatures, and each gets its cause."""

import json
from pathlib import Path

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.traced_requests import signature_cause

SCRIPT = Path(__file__).with_name("js") / "mistakes.mjs"
CAUSES = {
    "host": ["host `localhost:"],
    "method": ["signed for GET", "with HEAD"],
    "type": ["signed with `Content-Type: image/png`", "sent with `multipart/form-data`"],
    "path": ["path was encoded twice"],
    "secret": ["secret key", "line break"],
}


def test_each_mistake_has_its_cause(tmp_path: Path, bucket: str) -> None:
    server = ServerProcess(tmp_path).start()
    try:
        endpoint = Endpoint("http", server.port, FIRST.access_key, FIRST.secret_key, server.region, None)
        node = Tool(["/usr/bin/env", "node"], endpoint.environment(tmp_path, bucket), TOOLS / "js")
        ids = json.loads(node(str(SCRIPT)))
        causes = {name: signature_cause(server, id=ids[name]) for name in CAUSES}
    finally:
        server.kill()
    for name, facts in CAUSES.items():
        for fact in facts:
            assert fact in causes[name]
