"""APIs of plugins with their own paths and formats, whose requests are signed like requests to S3.

The hook ``bleepstore_signed_apis`` adds them. The server authenticates their requests and shows them to the
reply observers. It does not authorize them: a handler acts through :class:`Iam` and :func:`admin_call`, which
decide for the sender of the request, with its address, its session and the policy of its key.
"""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from copy import copy
from typing import Any, TypeVar

from bleepstore.access import Decision
from bleepstore.admin.api import AdminApi, admin_error
from bleepstore.admin_calls import Json
from bleepstore.auth.signatures.signers import find_signer
from bleepstore.auth.users.iam_api import iam_api
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Operation, Reply
from bleepstore.http.entrance import Service
from bleepstore.secret import Secret

_T = TypeVar("_T")


class SignedApi(ABC):
    """An API below the prefix of an ``ApiSpec``, whose ``build`` returns :meth:`answer`."""

    @abstractmethod
    def operation(self, x: Exchange) -> Operation:
        """The operation for a request that is not authenticated yet. Raises S3Error.

        Its handler is called after authentication, also for anonymous requests. The server does not check its
        ``permission``.
        """

    @abstractmethod
    def format_error(self, error: S3Error, x: Exchange) -> S3Error:
        """The error that the client gets. Set its ``document``, and ``content-type`` in its ``headers``.

        Faults of the engines and unexpected exceptions arrive here as the errors of the admin API.
        """

    async def answer(self, x: Exchange) -> Reply:
        """The reply to a request. Raises the result of :meth:`format_error`."""
        return await _ApiService(self).answer(x)


class _ApiService(Service):
    def __init__(self, api: SignedApi) -> None:
        self._api = api

    async def find(self, x: Exchange) -> Operation:
        return self._api.operation(x)

    def error(self, fault: Exception, x: Exchange) -> S3Error | None:
        error = admin_error(fault, x) if isinstance(fault, S3Error) or hasattr(x, "operation") else None
        return error and self._api.format_error(error, x)


class Iam:
    """The actions of ``specs/access/iam.md`` for the sender of a request. :func:`with_iam` creates it.

    Parameters have the names of IAM's forms, such as ``UserName`` and ``Tags.member.1.Key``. A result has the
    elements of IAM's reply as dictionaries and lists; a missing element can also be ``None``. Errors are
    S3Errors with IAM's codes. An action that fails changes nothing, so the caller can continue after it.
    """

    def __init__(self, x: Exchange) -> None:
        self._transaction = iam_api(x).begin(x)
        self._own_keys = False
        self._extra = ""

    def with_own_keys(self) -> Iam:
        """A view of the same changes, in which a user needs no allow to manage its own access keys.

        It may also read its own record, and the names of its groups and managed policies.
        Denies, the permissions boundary, and the rules for sessions and restricted keys still apply.
        """
        view = copy(self)
        view._own_keys = True
        return view

    def with_statement(self, statement: Json) -> Iam:
        """A view of the same changes, in which the policies of the user, its key and its session also have
        this statement. Denies and the permissions boundary still apply.
        """
        view = copy(self)
        view._extra = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
        return view

    async def decision(self, action: str) -> Decision:
        """What the sender's policies say about an action of the plugin, on the resource ``*``.

        Accounts are allowed every action.
        """
        return await self._transaction.decision(action)

    async def call(self, action: str, /, **parameters: str) -> Json:
        """Authorize and run an action.

        It reads the changes of earlier actions, except when it searches all users, groups or policies.
        """
        return await self._transaction.run(action, parameters, own_keys=self._own_keys, extra=self._extra)

    async def items(self, action: str, element: str, /, **parameters: str) -> list[Any]:
        """The list ``element`` of all pages of an action."""
        items: list[Any] = []
        position: dict[str, str] = {}
        while True:
            page = await self.call(action, MaxItems="1000", **parameters, **position)
            items += page[element]
            if not page["IsTruncated"]:
                return items
            position = {"Marker": page["Marker"]}

    async def authorize(self, action: str, /, **parameters: str) -> None:
        """Check the permission for :meth:`call` without running the action. Raises S3Error AccessDenied."""
        await self._transaction.authorized(action, parameters, own_keys=self._own_keys, extra=self._extra)


async def with_iam(x: Exchange, work: Callable[[Iam], Awaitable[_T]]) -> _T:
    """Call ``work``, and write the changes of its actions in one step. If it raises, nothing is changed.

    If another request has changed a user, group or policy that ``work`` read, ``work`` is called again.
    Raises S3Error ConcurrentModification after ten attempts, and NotImplemented without the plugin ``iam``.
    """

    async def attempt() -> _T:
        iam = Iam(x)
        result = await work(iam)
        await iam._transaction.commit()
        return result

    committed: _T = await iam_api(x).retry_on_conflict(attempt)
    return committed


async def admin_call(x: Exchange, path: str, **query: str) -> Json:
    """The result of a GET of the admin API for the sender of ``x``, such as ``/status``. Raises S3Error."""
    request = copy(x)
    request.method = "GET"
    request.query = query
    return await AdminApi(x.services).result(request, path)


async def secret_key(x: Exchange) -> Secret:
    """The secret key of the access key or session that signed the request. Raises S3Error."""
    identity = x.identity
    session = x.identity.session
    access_key, token = (session.access_key, session.token.reveal()) if session else (identity.access_key, "")
    return (await find_signer(x, x.services.accounts, access_key, identity.signature, token))[1]
