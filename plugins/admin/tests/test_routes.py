"""Routes for health and schemas, called through ASGI."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
import yaml
from bleepstore.admin.api import PREFIX
from bleepstore.admin.endpoints import Endpoints
from bleepstore.admin.routes import routes
from bleepstore.metadata import MetadataUnavailable
from bleepstore.testing.memory import MemoryBackend
from bleepstore_admin import schema_route
from bleepstore_admin.metrics import metrics_routes
from built_in_operations import admin_calls
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse

pytestmark = pytest.mark.anyio
SCHEMA = Path(__file__).parents[3] / "schemas" / "admin-api.openapi.yaml"


def services(fault: Exception | None = None) -> Any:
    async def check() -> None:
        if fault is not None:
            raise fault

    return SimpleNamespace(
        metadata=SimpleNamespace(check=check), storage=MemoryBackend(), users=None, shared={}
    )


async def get(path: str, given: Any) -> httpx.Response:
    transport = httpx.ASGITransport(Starlette(routes=[*routes(Endpoints(given)), schema_route.ROUTE]))
    async with httpx.AsyncClient(transport=transport, base_url="http://server") as client:
        return await client.get(path)


async def test_live_answers_without_a_signature():
    reply = await get("/_bleepstore/health/live", services())
    assert reply.status_code == 200
    assert reply.json() == {"status": "live"}


async def test_ready_answers_200_if_metadata_and_storage_work():
    reply = await get("/_bleepstore/health/ready", services())
    assert reply.status_code == 200
    assert reply.json() == {"status": "ready"}


async def test_ready_answers_503_with_the_reason():
    reply = await get("/_bleepstore/health/ready", services(MetadataUnavailable("the disk is read-only")))
    assert reply.status_code == 503
    assert reply.json() == {"status": "unavailable", "reason": "the disk is read-only"}
    assert int(reply.headers["retry-after"]) > 0


async def test_admin_path_with_line_break_reaches_the_admin_api():
    endpoints = Endpoints(services())
    endpoints.admin_api = PlainTextResponse("admin API")
    transport = httpx.ASGITransport(Starlette(routes=routes(endpoints)))
    async with httpx.AsyncClient(transport=transport, base_url="http://server") as client:
        reply = await client.get(f"{PREFIX}/buckets/two%0Alines")
    assert reply.text == "admin API"


async def test_s3_schema_is_served():
    reply = await get("/_bleepstore/openapi/s3.yaml", services())
    assert reply.status_code == 200
    assert reply.headers["content-type"].startswith("application/yaml")
    assert "PutObject" in reply.text


def test_schema_and_routes_name_the_same_paths():
    own = (route.path for route in routes(Endpoints(services())))
    served = {("get", path) for path in own if not path.startswith(("/minio/", PREFIX))}
    served |= {
        ("get", schema_route.ROUTE.path),
        ("get", metrics_routes.PATHS[0]),
        *((row.method.lower(), PREFIX + row.path) for row in admin_calls()),
    }
    paths = yaml.safe_load(SCHEMA.read_text())["paths"]
    assert served == {(method, path) for path, methods in paths.items() for method in methods}
    names = {one["operationId"] for path in paths.values() for one in path.values()}
    assert {row.name for row in admin_calls()} <= names


def test_schema_describes_each_call_and_who_may_make_it():
    paths = yaml.safe_load(SCHEMA.read_text())["paths"]
    for call in admin_calls():
        operation = paths[PREFIX + call.path][call.method.lower()]
        assert operation["operationId"] == call.name
        assert operation["summary"], call.name
        description = operation.get("description", "")
        is_open = call.for_everybody or call.permission is not None
        assert description.startswith("Open to non-administrators.") == is_open, call.name
        if call.permission is not None:
            assert call.permission.action in description, call.name


@pytest.mark.full
@pytest.mark.system
def test_schema_is_valid():
    from openapi_spec_validator import validate

    validate(yaml.safe_load(SCHEMA.read_text()))
