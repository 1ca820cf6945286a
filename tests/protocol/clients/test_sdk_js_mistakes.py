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
    "host": "The link was signed for the host `localhost:",
    "method": "The link was signed for GET and used with HEAD.",
    "type": "It was signed with `Content-Type: image/png` and sent with `multipart/form-data`.",
    "path": "The path was encoded twice.",
    "secret": "The client's secret key ends with a line break.",
}


def test_each_mistake_has_its_cause(tmp_path: Path, bucket: str) -> None:
    server = ServerProcess(tmp_path).start()
    try:
        endpoint = Endpoint("http", server.port, FIRST.access_key, FIRST.secret_key, server.region, None)
        node = Tool(["/usr/bin/env", "node"], endpoint.environment(tmp_path, bucket), TOOLS / "js")
        ids = json.loads(node(str(SCRIPT)))
        causes = {name: signature_cause(server, id=ids[name])[: len(text)] for name, text in CAUSES.items()}
    finally:
        server.kill()
    assert causes == CAUSES
