"""The interface between the core and the plugin ``iam``.

The core authenticates and authorizes the stored users. The plugin creates, changes and lists them.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, NamedTuple, Protocol

from bleepstore.access import Decision
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply

MISSING = "IAM and STS need the plugin iam, which is disabled or not installed on this server."


class IamTransaction(Protocol):
    """Actions whose changes are written together. :class:`bleepstore.signed_apis.Iam` describes them."""

    async def run(
        self, action: str, parameters: Mapping[str, str], *, own_keys: bool, extra: str
    ) -> dict[str, Any]: ...

    async def authorized(
        self, action: str, parameters: Mapping[str, str], *, own_keys: bool, extra: str
    ) -> object: ...

    async def decision(self, action: str) -> Decision: ...

    async def commit(self) -> None: ...


class IamApi(NamedTuple):
    """The plugin's attribute ``api``. It is in ``Services.shared`` of a server, and of a command."""

    answer: Handler
    """Answers a request to IAM or STS."""
    begin: Callable[[Exchange], IamTransaction]
    """Begins a transaction for the sender of a request."""
    retry_on_conflict: Callable[[Callable[[], Awaitable[Any]]], Awaitable[Any]]
    """Calls a function, and calls it again if another request has changed a record that it read."""


def iam_api(x: Exchange) -> IamApi:
    """The API of the IAM plugin. Raises S3Error NotImplemented without the plugin."""
    api = x.services.shared.get(IamApi)
    if api is None:
        raise S3Error("NotImplemented", MISSING)
    return api


async def answer_iam(x: Exchange) -> Reply:
    """The reply to a request to IAM or STS. Raises S3Error."""
    try:
        api = iam_api(x)
    except S3Error as error:
        # Clients of IAM and STS find no code in the error document of S3.
        error.document = (
            f"<ErrorResponse><Error><Type>Receiver</Type><Code>{error.code}</Code>"
            f"<Message>{MISSING}</Message></Error><RequestId>{x.request_id}</RequestId></ErrorResponse>"
        ).encode()
        raise
    return await api.answer(x)
