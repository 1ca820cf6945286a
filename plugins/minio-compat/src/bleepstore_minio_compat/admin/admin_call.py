"""A row in the table of calls, and the request as its handler gets it.

A handler has no permissions of its own. It acts through ``iam``, which decides for the caller::

    async def remove_group(request: Request, iam: Iam) -> None:
        with translated(NoSuchEntity="XMinioAdminNoSuchGroup"):
            await iam.call("DeleteGroup", GroupName=request.parameter("group"))

All changes of a handler are written together after it returns, and none if it raises. It is called again if
another request has changed the same documents. Before it decrypts a body, IAM must have authorized
the caller, because deriving the key is expensive.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from bleepstore.admin_calls import Json
from bleepstore.exchange import Exchange
from bleepstore.signed_apis import Iam, secret_key

from bleepstore_minio_compat.admin.body_encryption import BodyKey, KeyDerivation
from bleepstore_minio_compat.admin.minio_errors import MinioError

MAX_BODY_BYTES = 256 * 1024

T = TypeVar("T")


class Request:
    """A signed request."""

    def __init__(self, x: Exchange, derivation: KeyDerivation) -> None:
        self.x = x
        self._derivation = derivation
        self._user = x.identity.user.id if x.identity.user else ""
        self._body: bytes | None = None
        self._key: BodyKey | None = None

    def parameter(self, name: str) -> str:
        """A required parameter of the query. Raises MinioError."""
        if value := self.x.query.get(name):
            return value
        raise MinioError("XMinioAdminInvalidArgument", f"The parameter {name} is missing.")

    async def body(self) -> bytes:
        """The body as it was sent. Raises S3Error, EntityTooLarge."""
        if self._body is None:
            self._body = await self.x.body.read(MAX_BODY_BYTES)
        return self._body

    async def content(self) -> Json:
        """The JSON object in a plain body. Raises S3Error."""
        return json_object(await self.body())

    async def decrypted(self) -> Json:
        """The JSON object in an encrypted body. Authorize the caller first. Raises S3Error."""
        body = await self.body()
        self._key = self._key or await self._derivation.key_of(body, await secret_key(self.x), self._user)
        return json_object(self._key.decrypt(body))

    async def encrypt(self, reply: bytes) -> bytes:
        """Encrypt a reply with the request's key, if any, so that this cannot fail after a written change."""
        key = self._key or await self._derivation.new_key(await secret_key(self.x), self._user)
        return key.encrypt(reply)


@dataclass(frozen=True, slots=True)
class AdminCall:
    """One call of the API."""

    name: str
    """The operation in logs."""
    method: str
    path: str
    """The path below ``/minio/admin/v3/``."""
    handler: Callable[[Request, Iam], Awaitable[Any]]
    """Returns the JSON value of the reply, or ``None`` for an empty body."""
    encrypts_reply: bool = False
    status: int = 200


def member(content: Json, name: str, kind: type[T]) -> T:
    """A member of a body. If it is missing or null, it is empty, as in Go. Raises MinioError."""
    value = content.get(name.lower())
    if value is None:
        return kind()
    if not isinstance(value, kind):
        raise MinioError(
            "XMinioAdminConfigBadJSON", f"The field {name} in the request body has the wrong type."
        )
    return value


def json_object(body: bytes) -> Json:
    """The members of a body by their names in lower case, because MinIO ignores case. Raises MinioError."""
    try:
        content = json.loads(body)
        json.dumps(content, ensure_ascii=False).encode()  # refuses lone surrogates
    except (ValueError, RecursionError):
        content = None
    if not isinstance(content, dict):
        raise MinioError("XMinioAdminConfigBadJSON", "The body must be a JSON object in UTF-8.")
    return {name.lower(): value for name, value in content.items()}
