"""The error codes that MinIO's clients expect, and their JSON document."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager

from bleepstore.errors import CODES, S3Error
from bleepstore.exchange import Exchange


class MinioError(S3Error):
    """An error reply. It has the codes of S3 and those of MinIO's admin API."""

    codes = CODES | {
        "XMinioAdminConfigBadJSON": (400, "The body cannot be decrypted, or is not the expected JSON."),
        "XMinioAdminGroupNotEmpty": (400, "The specified group is not empty - cannot remove it."),
        "XMinioAdminInvalidAccessKey": (400, "The access key is invalid."),
        "XMinioAdminInvalidArgument": (400, "Invalid arguments specified."),
        "XMinioAdminInvalidSecretKey": (400, "The secret key is invalid."),
        "XMinioAdminNoSuchGroup": (404, "The specified group does not exist."),
        "XMinioAdminNoSuchPolicy": (404, "The canned policy does not exist."),
        "XMinioAdminNoSuchUser": (404, "The specified user does not exist."),
        "XMinioAdminVersionMismatch": (426, "The server supports version 3 of the admin API."),
        "XMinioIAMActionNotAllowed": (403, "The specified IAM action is not allowed."),
        "XMinioIAMPolicyInUse": (400, "The policy cannot be removed, as it is in use."),
        "XMinioIAMServiceAccountNotAllowed": (400, "The specified service account action is not allowed."),
        "XMinioInvalidIAMCredentials": (403, "The access key cannot be used for a user."),
        "XMinioMalformedIAMPolicy": (400, "The policy is not well-formed."),
    }


_FROM_IAM = {
    "InvalidInput": "XMinioAdminInvalidArgument",
    "LimitExceeded": "XMinioAdminInvalidArgument",
    "MalformedPolicy": "XMinioMalformedIAMPolicy",
    "MalformedPolicyDocument": "XMinioMalformedIAMPolicy",
    "UnmodifiableEntity": "XMinioIAMActionNotAllowed",
    "ValidationError": "XMinioAdminInvalidArgument",
}
"""MinIO's codes for errors of IAM that no handler has translated."""
_KEY_FILE = (
    "Users need this file. Create it with `openssl rand -hex 32`, set BLEEPSTORE_AUTH_KEY_FILE to its "
    "path, and give each node of a cluster the same file"
)


@contextmanager
def translated(**codes: str) -> Iterator[None]:
    """Give errors of IAM other codes: ``with translated(NoSuchEntity="XMinioAdminNoSuchUser")``."""
    try:
        yield
    except S3Error as error:
        if error.code in codes:
            raise MinioError(codes[error.code], error.message) from error
        raise


@contextmanager
def ignored(*codes: str) -> Iterator[None]:
    """Continue after the block if it raises an error with one of these codes."""
    try:
        yield
    except S3Error as error:
        if error.code not in codes:
            raise


def no_such_service_account(access_key: str) -> MinioError:
    """MinIO uses this code with two statuses."""
    text = f"The specified service account is not found: {access_key[:128]}"
    error = MinioError("XMinioInvalidIAMCredentials", text)
    error.status = 404
    return error


def with_document(error: S3Error, x: Exchange) -> S3Error:
    """The error as the client gets it."""
    if error.code in _FROM_IAM:
        remedy = f". {_KEY_FILE}" if error.message.startswith("auth.key_file") else ""
        error = MinioError(_FROM_IAM[error.code], error.message + remedy)
    document = {
        "Code": error.code,
        "Message": error.message,
        "Resource": x.raw_path,
        "RequestId": x.request_id,
        "HostId": x.host_id,
    }
    error.document = json.dumps(document).encode()
    error.headers["content-type"] = "application/json"
    return error
