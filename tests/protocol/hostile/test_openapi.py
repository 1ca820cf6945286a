"""The OpenAPI documents and the server, held together by schemathesis: what they allow and what not.

Requests are made from the document of S3 that the server itself serves, and from that of the admin API, most
of them signed. No answer is a fault, every error has the shape of its API, and the server stays small. The
same requests each time; with ``BLEEPSTORE_FUZZ_SECONDS`` others, for as long.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system

HERE = Path(__file__).parent
SCHEMATHESIS = ROOT / ".tools" / "hostile" / "bin" / "schemathesis"
SECONDS = os.environ.get("BLEEPSTORE_FUZZ_SECONDS")
CONFORMANCE = "status_code_conformance,content_type_conformance"
ADMIN_SCHEMA = ROOT / "schemas" / "admin-api.openapi.yaml"
MEMORY = 150 * 1024
"""KiB that the server may have had at any time."""
FIXED = ("--max-examples", "1", "--seed", "20260102")


@pytest.fixture
def server(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path, settings=getattr(request, "param", {}))
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def prepare(wire: Wire) -> str:
    """Buckets and objects that requests will be about; the id of an upload under way."""
    for bucket in ("hostile-one", "hostile-two"):
        assert wire.ask("PUT", f"/{bucket}", b"").status == 200
        for key in ("a", "dir/b", "%C3%A9%20%2B%25"):
            assert wire.ask("PUT", f"/{bucket}/{key}", b"content").status == 200
    reply = wire.ask("POST", "/hostile-one/multipart?uploads", b"")
    return re.findall(rb"<UploadId>(.*)</UploadId>", reply.body)[0].decode()


def run(server: ServerProcess, folder: Path, schema: str, hooks: str, checks: str, **environ: str) -> int:
    """Have schemathesis send what a document leads to; returns how many requests it made."""
    assert SCHEMATHESIS.exists(), "make hostile-tools"
    environment = {
        **os.environ,
        "SCHEMATHESIS_HOOKS": f"{__package__}.{hooks}",
        "PYTHONPATH": str(ROOT),
        **environ,
    }
    command = [str(SCHEMATHESIS), "run", schema, "--url", server.url]
    command += ["--phases", "coverage,fuzzing", "--checks", checks, "--request-timeout", "60"]
    command += ["--warnings", "off", "--continue-on-failure"]
    command += ["--max-time", SECONDS] if SECONDS else FIXED
    ended = subprocess.run(command, env=environment, cwd=folder, capture_output=True, text=True)
    assert ended.returncode == 0, ended.stdout[-8000:]
    assert server.process is not None
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    assert int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) < MEMORY
    return int(re.findall(r"(\d+) generated", ended.stdout)[0])


@pytest.mark.full
@pytest.mark.timeout(int(SECONDS or 0) + 900)
def test_no_request_that_the_document_leads_to_surprises_the_server(
    server: ServerProcess, tmp_path: Path
) -> None:
    upload = prepare(Wire(server))
    schema = f"{server.url}/_bleepstore/openapi/s3.yaml"
    checks = f"what_s3_answers,{CONFORMANCE}"
    assert run(server, tmp_path, schema, "openapi_hooks", checks, BLEEPSTORE_UPLOAD=upload) > 1000


@pytest.mark.timeout(int(SECONDS or 0) + 900)
@pytest.mark.parametrize(
    "server", [{"server": {"for_tests": True, "lenient": True}}], ids=["all calls"], indirect=True
)
def test_admin_api_answers_as_its_document_says_and_administrators_alone(
    server: ServerProcess, tmp_path: Path
) -> None:
    upload = prepare(Wire(server))
    checks = f"what_the_admin_api_answers,response_schema_conformance,{CONFORMANCE}"
    assert run(server, tmp_path, str(ADMIN_SCHEMA), "admin_hooks", checks, BLEEPSTORE_UPLOAD=upload) > 100
