"""An API of its own, which acts with the rights of its caller."""

from __future__ import annotations

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Operation, Reply
from bleepstore.signed_apis import SignedApi, with_iam


class UserNames(SignedApi):
    """``GET /_bleepstore/example/users``: a line for each user, if the caller may call ListUsers."""

    def operation(self, x: Exchange) -> Operation:
        return Operation(
            name="ListUserNames",
            method="GET",
            scope=Scope.SERVICE,
            permission=Permission(action="iam:ListUsers", right=AclRight.SIGNED, on=Scope.SERVICE),
            handler=self._names,
        )

    def format_error(self, error: S3Error, x: Exchange) -> S3Error:
        error.document = error.message.encode()
        error.headers["content-type"] = "text/plain"
        return error

    async def _names(self, x: Exchange) -> Reply:
        users = await with_iam(x, lambda iam: iam.items("ListUsers", "Users"))
        return Reply(body="".join(f"{user['UserName']}\n" for user in users).encode())
