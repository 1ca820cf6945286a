"""Serves the OpenAPI document of the S3 API, which ``tools/s3_openapi.py`` generates."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route


async def s3_schema(request: Request) -> Response:
    from importlib.resources import files  # an idle server does not need it

    schema = files("bleepstore_admin").joinpath("s3-api.openapi.yaml").read_bytes()
    return Response(schema, media_type="application/yaml")


ROUTE = Route("/_bleepstore/openapi/s3.yaml", s3_schema)
