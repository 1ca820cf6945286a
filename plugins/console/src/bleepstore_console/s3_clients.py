"""Tells an S3 client that it has called the console's port, in an error that it can show."""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.s3.error_replies import error_document
from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from bleepstore_console.console_server import ConsoleServer
from bleepstore_console.guards import HEADERS

SDK_HEADERS = ("x-amz-content-sha256", "amz-sdk-invocation-id")
"""Other ``x-amz-`` headers prove nothing, because CloudFront adds some to the requests of browsers."""
USER_AGENTS = ("aws-", "Boto", "MinIO", "rclone/")
"""An anonymous client may have no other mark."""
LINK_PARAMETERS = (b"&X-Amz-Signature=", b"&AWSAccessKeyId=")


class RefuseS3Clients:
    """ASGI middleware. It runs before the guards, whose refusals S3 clients cannot read."""

    def __init__(self, application: ASGIApp, server: ConsoleServer) -> None:
        self._application = application
        self._server = server

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope)
        if _is_from_s3_client(request):
            await self._refusal(request)(scope, receive, send)
        else:
            await self._application(scope, receive, send)

    def _refusal(self, request: Request) -> Response:
        message = "This is the port of the web console. Send S3 requests to the port of the S3 API"
        error = S3Error("InvalidRequest", f"{message}: {self._server.endpoint(request)}")
        document = error_document(error, request.scope["path"], "", "")
        return Response(document, error.status, HEADERS, media_type="application/xml")


def _is_from_s3_client(request: Request) -> bool:
    headers = request.headers
    query = b"&" + request.scope["query_string"]
    return (
        headers.get("authorization", "").startswith(("AWS ", "AWS4-"))
        or headers.get("user-agent", "").startswith(USER_AGENTS)
        or any(name in headers for name in SDK_HEADERS)
        or any(parameter in query for parameter in LINK_PARAMETERS)
    )
