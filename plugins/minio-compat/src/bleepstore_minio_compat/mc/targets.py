"""The arguments ``ALIAS/BUCKET/PREFIX`` of commands, and the clients of their servers."""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace

from bleepstore.client import Client, ClientError, HttpTransport, Reply, Request

from bleepstore_minio_compat.mc.aliases import LOCAL, Alias, Aliases
from bleepstore_minio_compat.mc.messages import Failure

_EXPECTED_REGION = re.compile(rb"<Region>([A-Za-z0-9_-]{1,64})</Region>")


class _AnonymousTransport(HttpTransport):
    async def send(self, request: Request) -> Reply:
        headers = {name: value for name, value in request.headers.items() if name != "authorization"}
        return await super().send(replace(request, headers=headers))


@dataclass
class Target:
    """A server, a bucket, or the objects with a prefix."""

    alias: Alias
    options: Mapping[str, str]
    bucket: str = ""
    prefix: str = ""
    is_own_server: bool = False
    """Whether the alias is ``local`` and was not set."""

    def call(
        self, calls: Callable[[Client], Awaitable[None]], failure: str, region: str = "us-east-1"
    ) -> None:
        """Run ``calls``, and run them again if the server has another region. Raises Failure."""
        try:
            try:
                asyncio.run(self._call(calls, region))
            except ClientError as error:
                expected = _EXPECTED_REGION.search(error.content)
                if expected is None or error.code != "AuthorizationHeaderMalformed":
                    raise
                asyncio.run(self._call(calls, expected[1].decode()))
        except ClientError as error:
            raise Failure(failure, error.message or error.code) from None

    async def _call(self, calls: Callable[[Client], Awaitable[None]], region: str) -> None:
        url, access_key, secret_key, token = self.alias
        kind = HttpTransport if access_key else _AnonymousTransport
        transport = kind(url, self._tls() if url.startswith("https:") else None)
        try:
            await calls(Client(transport, access_key, secret_key, region, session_token=token))
        finally:
            await transport.aclose()

    def _tls(self) -> ssl.SSLContext:
        context = ssl.create_default_context()
        # The certificate of this container's server is for its public name.
        if self.is_own_server or "insecure" in self.options:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
            return context
        for path in Aliases(self.options).directory.glob("certs/CAs/*"):
            try:
                context.load_verify_locations(path)
            except OSError:  # setups mount the server's folder here, which also has its private key
                continue
        return context


def find_target(argument: str, options: Mapping[str, str]) -> Target | None:
    """Resolve ``ALIAS/BUCKET/PREFIX``. Raises Failure.

    Returns ``None`` if the argument begins with no alias. For ``mc`` it is then a path.
    """
    name, bucket, prefix, *_ = [*argument.split("/", 2), "", ""]
    if alias := Aliases(options).get(name):
        return Target(alias, options, bucket, prefix)
    if name != LOCAL:
        return None
    from bleepstore.serving import running_server

    if (server := running_server()) is None:
        cause = (
            f"No `minio server` is running here as this user. Start it, or use 'mc alias set {LOCAL} URL "
            "KEYS'."
        )
        raise Failure(f"Unable to find the server for the alias `{LOCAL}`.", cause)
    return Target(Alias(*server), options, bucket, prefix, is_own_server=True)
