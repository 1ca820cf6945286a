"""Each server gets health checks and ``bleepstore status``, so their imports count for its idle memory."""

import httpx
import pytest

from tests.support.commands import run
from tests.support.server import ServerProcess

pytestmark = pytest.mark.full


def test_health_checks_and_status_import_neither_starlette_nor_other_calls(tmp_path):
    server = ServerProcess(tmp_path, environ={"PYTHONPROFILEIMPORTTIME": "1"}, forked=False).start()
    try:
        for path in ("/_bleepstore/health/ready?files=true", "/minio/health/live"):
            assert httpx.get(server.url + path).status_code == 200
        server.run("status")
        assert server.log_lines("bleepstore.admin.api")
        assert server.log_lines("starlette") == server.log_lines("lifecycle_rules") == []

        assert httpx.post(server.url + "/_bleepstore/health/live").status_code == 405
        run("admin", "usage", "--endpoint", server.url, "--config", server.configure())
        assert server.log_lines("starlette")
        assert server.log_lines("lifecycle_rules")
    finally:
        server.stop()
