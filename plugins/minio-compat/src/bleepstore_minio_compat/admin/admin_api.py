"""Finds the call for a request, runs its handler, and writes the reply."""

from __future__ import annotations

import json
import re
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
from bleepstore_minio_compat.admin.policies import attachment_calls, policy_calls
from bleepstore_minio_compat.admin.policies.call_permissions import with_admin_permissions

PREFIX = "/minio/admin/v3/"
BUCKET_IN_THE_WAY = (
    "The admin API paths conflict with object keys in the bucket named minio. Delete that bucket, or manage "
    "users with `bleepstore user` or `aws iam`."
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
        """The operation of a request. Raises MinioError for a call that this server does not have."""
        call = self._calls.get((x.method, x.raw_path))
        if call is None:
            raise _not_implemented(x.raw_path)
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
            raise MinioError(
                "AccessDenied", "Sign the request with Signature Version 4 in the Authorization header."
            )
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
        iam = await with_admin_permissions(request.x, iam)
    return await call.handler(request, iam)


# --- calls that BleepStore does not have, and its own way to do their jobs ------------------------

_REMEDIES = {
    "trace|top/": "Use `bleepstore trace` or `bleepstore admin requests`.",
    "log": "Read the server's standard error, and set the log level with `bleepstore admin log-level`.",
    ".*-bucket-quota": "Use `bleepstore admin quota`.",
    "accountinfo|storageinfo": "Use `bleepstore admin usage`.",
    # The body with the name of the subsystem is encrypted, and webhooks are the common case.
    "set-config-kv": (
        "For notify_webhook:NAME, start the server with MINIO_NOTIFY_WEBHOOK_ENABLE_NAME=on and "
        "MINIO_NOTIFY_WEBHOOK_ENDPOINT_NAME=URL, and optionally MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_NAME. "
        "For other settings, edit the configuration file."
    ),
    "(.*-)?config": "Edit the configuration file. `bleepstore admin configuration` shows the settings.",
    "service": "Restart or stop the process with the program that started it, such as Docker or systemd.",
    "update": "Install the new release, and restart the server.",
    "(background-)?heal": "Use `bleepstore scrub`.",
    "metrics|prometheus": "Use `bleepstore admin tasks`. Prometheus reads /_bleepstore/metrics.",
    "healthinfo|obdinfo|inspect|profil|speedtest": "Use `bleepstore status` and `bleepstore admin server`.",
    "kms": "Use `bleepstore key`.",
    "site-replication|replication|.*-remote-target": "Use `bleepstore replication`.",
    "pools|rebalance": "Use `bleepstore cluster`.",
    ".*-jobs?$": "Use `bleepstore batch`.",
    "export-": "Use `bleepstore backup`.",
    "import-": "Use `bleepstore restore`.",
    "idp|temporary-account-info|revoke-tokens": "Use `bleepstore user`.",
    "tier": "BleepStore has no remote tiers. `bleepstore replication` copies objects to another server.",
}
"""The remedies, by a pattern for the beginning of the path after the version."""


def _not_implemented(path: str) -> MinioError:
    """The error for a path below ``/minio/admin/`` without a call."""
    version, _, name = path.removeprefix("/minio/admin/")[:100].partition("/")
    if version != "v3":
        return MinioError("XMinioAdminVersionMismatch")  # newer clients then repeat the call with v3
    remedies = (remedy for pattern, remedy in _REMEDIES.items() if re.match(pattern, name))
    remedy = next(remedies, "See `bleepstore admin --help`.")
    return MinioError("NotImplemented", f"BleepStore does not support MinIO's admin call {name}. {remedy}")
