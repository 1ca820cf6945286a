"""Finds the call for a request, runs its handler, and writes the reply."""

from __future__ import annotations

import json
from functools import partial
from typing import Any

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Load, Operation, Reply
from bleepstore.signed_apis import Iam, SignedApi, with_iam

from bleepstore_minio_compat.admin import group_calls, info_calls, service_account_calls, user_calls
from bleepstore_minio_compat.admin.admin_call import AdminCall, Request
from bleepstore_minio_compat.admin.body_encryption import KeyDerivation
from bleepstore_minio_compat.admin.minio_errors import MinioError, with_document
from bleepstore_minio_compat.admin.other_calls import not_implemented
from bleepstore_minio_compat.admin.policies import attachment_calls, policy_calls
from bleepstore_minio_compat.admin.policies.call_rights import with_admin_rights

PREFIX = "/minio/admin/v3/"
BUCKET_IN_THE_WAY = (
    "The paths of the admin API are keys of the bucket named minio. Delete that bucket, or manage users with "
    "`bleepstore user` or `aws iam`."
)
CALLS: tuple[AdminCall, ...] = (
    *user_calls.CALLS,
    *group_calls.CALLS,
    *service_account_calls.CALLS,
    *info_calls.CALLS,
    *policy_calls.CALLS,
    *attachment_calls.CALLS,
)


class MinioAdminApi(SignedApi):
    """The API of one server process."""

    def __init__(self) -> None:
        self._calls = {(call.method, PREFIX + call.path): call for call in CALLS}
        self._derivation = KeyDerivation()

    def operation(self, x: Exchange) -> Operation:
        """Raises MinioError for a call that this server does not have."""
        call = self._calls.get((x.method, x.raw_path))
        if call is None:
            raise not_implemented(x.raw_path)
        return Operation(
            name=call.name,
            method=call.method,
            scope=Scope.SERVICE,
            permission=Permission(action=f"admin:{call.name}", right=AclRight.SIGNED, on=Scope.SERVICE),
            loads=Load.NOTHING,
            handler=partial(self._answer, call),
            any_region=True,  # the clients sign with an empty region
        )

    def format_error(self, error: S3Error, x: Exchange) -> S3Error:
        """The error with a JSON document."""
        return with_document(error, x)

    async def _answer(self, call: AdminCall, x: Exchange) -> Reply:
        # Programs presign URLs for keys that their users choose, and Version 2 does not sign the query.
        if x.identity.anonymous or not x.headers.get("authorization", "").startswith("AWS4-HMAC-SHA256"):
            raise MinioError("AccessDenied", "Sign the request by Signature Version 4, in its headers.")
        if await x.services.metadata.bucket("minio") is not None:
            raise MinioError("InvalidRequest", BUCKET_IN_THE_WAY)
        request = Request(x, self._derivation)
        result = await with_iam(x, partial(_run, call, request))
        if result is None:
            return Reply(call.status)
        body = json.dumps(result).encode()
        kind = "application/json"
        if call.encrypts_reply:
            body, kind = await request.encrypt(body), "application/octet-stream"
        return Reply(call.status, {"content-type": kind, "cache-control": "no-store"}, body)


async def _run(call: AdminCall, request: Request, iam: Iam) -> Any:
    dialect = request.x.services.dialect
    if dialect is not None and dialect.name == "minio":
        iam = await with_admin_rights(request.x, iam)
    return await call.handler(request, iam)
