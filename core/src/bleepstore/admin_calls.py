"""The calls that a plugin adds to the admin API with the hook ``bleepstore_admin_calls``.

The server checks the signature, the permission, and the names of parameters before it calls a handler.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, TypeAlias

from bleepstore.access import Identity, Permission
from bleepstore.auth.policies.decision import is_allowed
from bleepstore.errors import CODES, S3Error
from bleepstore.exchange import Access, Exchange, Services
from bleepstore.metadata import BucketRecord

Json: TypeAlias = "dict[str, Any]"


def iso(milliseconds: int) -> str:
    """A time since 1970 as replies have it: ``2026-01-02T03:04:05Z``."""
    # ``fromtimestamp`` ends with the year 3000 on Windows.
    moment = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=milliseconds)
    return moment.strftime("%Y-%m-%dT%H:%M:%SZ")


class AdminError(S3Error):
    """An error reply of the admin API. It has the codes of S3 and some of its own."""

    codes = CODES | {
        "NoSuchCall": (404, "The admin API has no call at this path."),
        "NoSuchTarget": (404, "No target has this name."),
        "NoSuchAccount": (404, "No account has this access key or canonical id."),
        "NoSuchProblem": (404, "No problem has this id or kind."),
        "NoSuchSnapshot": (404, "The bucket has no snapshot with this name or version."),
        "SnapshotAlreadyExists": (409, "The bucket already has a snapshot with this name."),
        "Conflict": (409, "Another request changed the resource at the same time."),
    }


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Call:
    """A request to the admin API, as its handler gets it."""

    services: Services
    identity: Identity
    path: Mapping[str, str] = field(default_factory=dict)
    """Values for the names in braces in ``CallSpec.path``."""
    query: Mapping[str, str] = field(default_factory=dict)
    """Parameters in ``CallSpec.query``; others were refused."""
    content: Json = field(default_factory=dict)
    """The JSON object in the body, with the members in ``CallSpec.content``."""
    exchange: Exchange
    """The request."""
    authorized: BucketRecord | None = None
    """The bucket for which the permission of S3 was checked. Calls for administrators have none."""

    @property
    def caller(self) -> str:
        """Who calls, for the log."""
        user = self.identity.user
        account = self.identity.account
        session = self.identity.session
        if user is not None:
            name = f"user {user.name}"
        elif account is None or account.is_administrator:
            name = "the root account"
        else:
            name = f"account {account.display_name}"
        return name if session is None else f"{name} (session {session.name})"

    def number(self, name: str, default: int, *, minimum: int = 1, maximum: int) -> int:
        """A parameter of the query. Raises AdminError InvalidArgument."""
        text = self.query.get(name)
        if text is None:
            return default
        if text.isascii() and text.isdecimal() and len(text) < 20 and minimum <= int(text) <= maximum:
            return int(text)
        raise AdminError("InvalidArgument", f"{name} must be between {minimum} and {maximum}.")

    async def bucket(self) -> BucketRecord:
        """The bucket in the path. Raises AdminError NoSuchBucket.

        That is also raised if another bucket has got the name since the permission was checked.
        """
        bucket = await self.services.metadata.bucket(self.path["bucket"])
        if bucket is None or (self.authorized is not None and bucket.id != self.authorized.id):
            raise AdminError("NoSuchBucket")
        return bucket

    async def may(
        self,
        permission: Permission,
        bucket: BucketRecord,
        key: str | None,
        facts: Mapping[str, str | None] | None = None,
    ) -> bool:
        """Whether the caller has a permission of S3 for a key, or for the bucket without a key.

        ``facts``: see ``exchange.Access``.
        """
        access = Access(
            identity=self.identity,
            permission=permission,
            bucket=bucket,
            key=key,
            exchange=self.exchange,
            facts=facts,
        )
        return await is_allowed(access)


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class CallSpec:
    """One call of the API."""

    name: str
    """The call's action in policies is ``bleepstore:NAME``, unless the call has a ``permission``."""
    method: str
    path: str
    """The path below ``/_bleepstore/v1``, with names in braces."""
    handler: Callable[[Call], Awaitable[Json]]
    """Returns the JSON object of the reply. Raises S3Error and the errors of the engines."""
    query: tuple[str, ...] = ()
    """Allowed parameters."""
    content: tuple[str, ...] = ()
    """Required members of the body. If both this and ``optional`` are empty, the call has no body."""
    optional: tuple[str, ...] = ()
    """Members that the body may have in addition."""
    permission: Permission | None = None
    """The permission of S3 that the call needs for the bucket in its path. ``None``: the call is for
    administrators."""
    alternative: Permission | None = None
    """A permission for the keys below ``prefix`` that suffices instead of ``permission``."""
    for_everybody: bool = False
    """The call needs a signature but no permission, because it only describes the caller."""

    def match(self, segments: list[str]) -> Mapping[str, str] | None:
        """Values for the names in the path, or ``None`` if the path is another one."""
        names = self.path[1:].split("/")
        if len(names) != len(segments):
            return None
        pairs = list(zip(names, segments, strict=True))
        if any(name != segment for name, segment in pairs if name[0] != "{"):
            return None
        return {name[1:-1]: segment for name, segment in pairs if name[0] == "{"}
