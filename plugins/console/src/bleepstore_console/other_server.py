"""``bleepstore console --endpoint URL``: the console of any S3 server, on this machine."""

from __future__ import annotations

import asyncio
import socket
from argparse import ArgumentParser, Namespace

from bleepstore.client import Client, ClientError, HttpTransport, Request, Transport
from bleepstore.client.pages import serve_pages
from bleepstore.client.server_version import version_fault
from bleepstore.interprocess import system
from bleepstore.settings import Settings
from bleepstore.terminal import DONE, CommandFailed, print_result
from starlette.requests import Request as VisitorRequest

from bleepstore_console.application import create_console
from bleepstore_console.console_server import ConsoleServer, is_local

HOST = "127.0.0.1"
PORT = 9001
LIVE = "/_bleepstore/health/live"
"""Only BleepStore answers here without a signature."""
NOT_IN_MINIO = frozenset(("access_log", "cors", "websites"))
"""MinIO answers a GET of these settings as if the bucket had none, and refuses each PUT."""

ONLY_LOCAL = "This address works only on the console's machine."


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("--endpoint", required=True, metavar="URL", help="URL of an S3 server")
    parser.add_argument(
        "--region", default="us-east-1", help="region used to sign requests (default: us-east-1)"
    )
    parser.add_argument(
        "--port", type=int, default=PORT, help=f"port on {HOST}; 0 picks a free port (default: {PORT})"
    )


def run(options: Namespace) -> int:
    """Serve the console until Ctrl-C."""
    try:
        system.check_port(HOST, options.port)
        listening = socket.create_server((HOST, options.port))
    except (OSError, OverflowError) as error:
        raise CommandFailed(f"{HOST}:{options.port}: {error}: choose another port with --port") from error
    with listening:
        asyncio.run(_serve(options.endpoint, options.region, listening))
    return DONE


async def _serve(endpoint: str, region: str, listening: socket.socket) -> None:
    try:
        transport = HttpTransport(endpoint)
        is_bleepstore, product = await identify(transport)
    except ClientError as error:
        raise CommandFailed(error.message) from error
    server = OtherServer(transport, region, is_bleepstore=is_bleepstore)
    if product == "MinIO" and not is_bleepstore:
        server.disabled_features = NOT_IN_MINIO
    port = listening.getsockname()[1]
    print_result(f"console of {endpoint}: http://{HOST}:{port}", "Ctrl-C stops it")
    try:
        await serve_pages(create_console(server), [listening], Settings())
    finally:
        await transport.aclose()


async def identify(transport: Transport) -> tuple[bool, str]:
    """Whether a server has the calls of BleepStore, and its header ``Server``. Raises ClientError."""
    request = Request(method="GET", target=transport.root + LIVE, headers={"host": transport.host})
    reply = await transport.send(request)
    content = await reply.read()
    return reply.status == 200 and b'"live"' in content, reply.headers.get("server", "")


class OtherServer(ConsoleServer):
    """A server that is called by HTTP."""

    def __init__(self, transport: HttpTransport, region: str, *, is_bleepstore: bool) -> None:
        self._transport = transport
        self.region = region
        self.is_bleepstore = is_bleepstore
        self.name = "BleepStore" if is_bleepstore else transport.host

    async def version_fault(self, client: Client) -> str:
        return await version_fault(client) if self.is_bleepstore else ""

    def transport(self, request: VisitorRequest) -> Transport:
        """All visitors share the same connections."""
        return self._transport

    def endpoint(self, request: VisitorRequest) -> str:
        """The address that was given."""
        return self._transport.endpoint.rstrip("/")

    def endpoint_note(self, request: VisitorRequest) -> str:
        if is_local(self._transport.endpoint):
            return ONLY_LOCAL
        return ""

    def endpoint_remedy(self) -> str:
        return "If the server has a public address, pass it as --endpoint."
