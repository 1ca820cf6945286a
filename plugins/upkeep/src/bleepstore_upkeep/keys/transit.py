"""The key provider ``transit``: the transit engine of HashiCorp Vault and OpenBao.

Authority: https://openbao.org/api-docs/secret/transit/ ("Read key", "Encrypt data", "Decrypt data")

A wrapped data key is the ciphertext of the engine, such as ``vault:v1:...``. The context is JSON with sorted
names and without spaces. It is sent as ``associated_data``, and as ``context`` for keys with derivation.

If a fault affects all keys, its message names no key, so that the server logs it only once.
"""

from __future__ import annotations

import asyncio
import base64
import json
import re
import ssl
import stat
from collections.abc import Mapping
from typing import Any, NamedTuple

from bleepstore import __version__
from bleepstore.client.http_transport import HttpTransport
from bleepstore.client.transport import ClientError, Request
from bleepstore.kms import KeyProvider, KeyUnavailable, UnknownKey, key_arn, key_name
from bleepstore.user_input.byte_order_marks import decode_text

from bleepstore_upkeep.keys.transit_settings import TOKEN, TransitSettings

MAX_REPLY_BYTES = 4 * 1024 * 1024
"""The description of a key lists all its versions."""
MAX_TOKEN_FILE_BYTES = 16 * 1024
SHOWN_CHARACTERS = 200
"""How much of an error of the service is quoted."""
KEY_TYPES = ("aes128-gcm96", "aes256-gcm96", "chacha20-poly1305", "xchacha20-poly1305")
"""The types that authenticate ``associated_data``."""
_NAME = re.compile(r"\w(?:[\w.-]*\w)?", re.ASCII)
"""One segment of a path, and neither ``.`` nor ``..``."""


class _Answer(NamedTuple):
    status: int
    document: Mapping[str, Any] | None
    """``None`` if the body is not a JSON object."""
    errors: str
    """The errors in the document as one line without secrets."""


class TokenState(NamedTuple):
    seconds: int | None
    """The time until the token expires; ``None``: never."""
    is_periodic: bool
    """Whether it can be renewed without end."""
    is_orphan: bool
    """Whether it outlives the token that created it."""
    is_renewable: bool
    lifetime: int
    """Seconds for which it was valid when it was created. A renewal grants as many, up to a maximum."""


class TransitProvider(KeyProvider):
    """Each call has its own connection, because calls are minutes apart."""

    def __init__(self, settings: TransitSettings) -> None:
        """Prepare the client. Raises KeyUnavailable if ``ca_file`` is not usable."""
        self._settings = settings
        self._mount = settings.mount.strip("/")
        tls = None
        if settings.url.lower().startswith("https:"):
            try:
                tls = ssl.create_default_context(cafile=settings.ca_file)
            except OSError as error:
                reason = "contains no certificate" if isinstance(error, ssl.SSLError) else error.strerror
                raise KeyUnavailable(f"encryption.transit.ca_file: {settings.ca_file}: {reason}") from None
        self._transport = HttpTransport(settings.url, tls, proxy=settings.proxy)

    async def describe(self, key: str) -> str:
        """Check a key and return its ARN, which is the same whatever region and account the client names."""
        name = _name(key)
        description = await self._call("keys", name)
        if description.get("type") not in KEY_TYPES:
            raise UnknownKey(f"Key '{name}' cannot be used: create a key of the type aes256-gcm96.")
        return key_arn(name)

    async def wrap(self, arn: str, secret: bytes, context: Mapping[str, str]) -> bytes:
        await self.describe(arn)  # if the policy allows it, `encrypt` would create a missing key
        result = await self._call("encrypt", _name(arn), {"plaintext": _base64(secret), **_bound(context)})
        ciphertext = result.get("ciphertext")
        if not (isinstance(ciphertext, str) and ciphertext and ciphertext.isascii()):
            raise self._not_transit()
        return ciphertext.encode()

    async def unwrap(self, arn: str, wrapped: bytes, context: Mapping[str, str]) -> bytes:
        parameters = {"ciphertext": wrapped.decode("latin-1"), **_bound(context)}
        result = await self._call("decrypt", _name(arn), parameters)
        try:
            return base64.b64decode(result["plaintext"], validate=True)
        except (KeyError, TypeError, ValueError):
            raise self._not_transit() from None

    async def renew_token(self) -> TokenState:
        """Renew the token, if it is renewable. Raises KeyUnavailable.

        https://openbao.org/api-docs/auth/token/ ("Lookup a token (Self)", "Renew a token (Self)")
        """
        token = await self._token_call("lookup-self", "data")
        seconds = token.get("ttl")
        if seconds and token.get("renewable"):
            seconds = (await self._token_call("renew-self", "auth", {})).get("lease_duration")
        if not isinstance(seconds, int):
            raise self._not_transit()
        is_periodic = token.get("renewable") and token.get("period") and not token.get("explicit_max_ttl")
        return TokenState(
            seconds=seconds if token.get("expire_time") else None,
            is_periodic=bool(is_periodic),
            is_orphan=bool(token.get("orphan")),
            is_renewable=bool(token.get("renewable")),
            lifetime=lifetime if isinstance(lifetime := token.get("creation_ttl"), int) else seconds,
        )

    async def _token_call(
        self, call: str, part: str, parameters: Mapping[str, str] | None = None
    ) -> Mapping[str, Any]:
        status, document, errors = await self._send(f"auth/token/{call}", parameters)
        if status == 403:
            raise self._fault("rejected the token: it is wrong or has expired, or lacks the default policy")
        if status != 200 or document is None or not isinstance(result := document.get(part), dict):
            raise self._fault(f"returned {status} for auth/token/{call}: {errors}".removesuffix(": "))
        return result

    async def close(self) -> None:
        await self._transport.aclose()

    async def _call(
        self, endpoint: str, name: str, parameters: Mapping[str, str] | None = None
    ) -> Mapping[str, Any]:
        """The ``data`` of a successful reply."""
        path = f"{self._mount}/{endpoint}/{name}"
        status, document, errors = await self._send(path, parameters)
        if 300 <= status < 400:
            raise self._fault("redirects, and the token is not sent elsewhere: set url to the active node")
        if document is None:
            raise self._not_transit(status)
        if status == 200:
            if "associated_data" in str(document.get("warnings")):
                raise self._fault("ignores associated_data: upgrade it")
            if not isinstance(data := document.get("data"), dict):
                raise self._not_transit()
            return data
        # The status is 403 for an invalid token, and for a path outside of the policy of a valid token.
        if status == 403 and (await self._send("auth/token/lookup-self")).status != 200:
            raise self._fault("rejected the token: it is wrong or has expired, or lacks a permission")
        if status == 404 and errors:
            raise self._fault(f"has no transit engine at {self._mount}: check mount and namespace")
        if status in (403, 404) and parameters is None:
            raise UnknownKey(f"Key '{name}' does not exist, or the server may not use it.")
        subject = f" for {path}" if status < 500 and status != 429 else ""
        raise self._fault(f"returned {status}{subject}: {errors}".removesuffix(": "))

    async def _send(self, path: str, parameters: Mapping[str, str] | None = None) -> _Answer:
        """POST the parameters, or GET if there are none."""
        token = self._token()
        transport = self._transport
        body = b"" if parameters is None else json.dumps(parameters).encode()
        headers = {
            "host": transport.host,
            "user-agent": f"BleepStore/{__version__}",
            "connection": "close",
            "x-vault-token": token,
            "x-vault-request": "true",  # an agent or proxy can require it
        }
        if self._settings.namespace:
            headers["x-vault-namespace"] = self._settings.namespace.strip("/")
        if body:
            headers |= {"content-type": "application/json", "content-length": str(len(body))}
        target = f"{transport.root}/v1/{path}"
        request = Request(method="POST" if body else "GET", target=target, headers=headers, body=body)
        try:
            async with asyncio.timeout(self._settings.timeout / 1000), await transport.send(request) as reply:
                content = await reply.read(MAX_REPLY_BYTES)
        except TimeoutError:
            raise self._fault("does not answer: timed out") from None
        except ClientError as error:
            raise KeyUnavailable(f"encryption.transit: {error.message.removesuffix('.')}") from None
        try:
            document = json.loads(content)
        except (ValueError, RecursionError):
            document = None
        if not isinstance(document, dict):
            return _Answer(reply.status, None, "")
        errors = _one_line(document.get("errors"), token, (parameters or {}).get("plaintext"))
        return _Answer(reply.status, document, errors)

    def _token(self) -> str:
        file = self._settings.token_file
        if file is None:
            assert self._settings.token is not None
            return self._settings.token.reveal().strip()
        try:
            status = file.stat()
            is_small_file = stat.S_ISREG(status.st_mode) and status.st_size <= MAX_TOKEN_FILE_BYTES
            token = decode_text(file.read_bytes()).strip() if is_small_file else ""
        except UnicodeDecodeError:
            token = ""
        except OSError as error:
            raise KeyUnavailable(f"encryption.transit.token_file: {file}: {error.strerror}") from None
        if not re.fullmatch(TOKEN, token):
            raise KeyUnavailable(f"encryption.transit.token_file: {file}: must contain only the token")
        return token

    def _fault(self, text: str) -> KeyUnavailable:
        return KeyUnavailable(f"encryption.transit: {self._settings.url} {text}")

    def _not_transit(self, status: int = 200) -> KeyUnavailable:
        return self._fault(f"returned {status}, but not as a transit engine: check url and mount")


def _name(key: str) -> str:
    """The name of a key in the engine. Raises UnknownKey if it could select another path."""
    name = key_name(key)
    if not _NAME.fullmatch(name):
        raise UnknownKey(f"Invalid keyId {name!r}")
    return name


def _bound(context: Mapping[str, str]) -> dict[str, str]:
    encoded = _base64(json.dumps(dict(context), sort_keys=True, separators=(",", ":")).encode())
    return {"associated_data": encoded, "context": encoded}


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _one_line(errors: object, *secrets: str | None) -> str:
    """Join errors into one line, and hide the secrets, because a proxy may quote the request."""
    text = "; ".join(one for one in errors if isinstance(one, str)) if isinstance(errors, list) else ""
    for secret in filter(None, secrets):
        text = text.replace(secret, "***")
    return re.sub(r"[^!-~]+", " ", text).strip()[:SHOWN_CHARACTERS]
