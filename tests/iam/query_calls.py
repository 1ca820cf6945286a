"""Key pairs, and calls of IAM that the SDK does not know."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

import httpx
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from defusedxml.ElementTree import fromstring


@dataclass(frozen=True)
class KeyPair:
    """An access key of a user, or temporary credentials."""

    user: str
    access_key: str
    secret_key: str
    token: str | None = None


def outcome(call: Callable[..., Any], *arguments: Any, **parameters: Any) -> str:
    """Status and code of the error, such as ``403 AccessDenied``; empty if the call succeeds."""
    try:
        call(*arguments, **parameters)
    except ClientError as error:
        return f"{error.response['ResponseMetadata']['HTTPStatusCode']} {error.response['Error']['Code']}"
    return ""


def add_access_key(url: str, signer: Any, **parameters: str) -> KeyPair:
    """Call AddAccessKey, signed by a key pair. Raises ClientError."""
    body = urlencode({"Action": "AddAccessKey", "Version": "2010-05-08", **parameters})
    request = AWSRequest(
        "POST", url, data=body, headers={"content-type": "application/x-www-form-urlencoded"}
    )
    credentials = Credentials(signer.access_key, signer.secret_key, getattr(signer, "token", None))
    SigV4Auth(credentials, "iam", "us-east-1").add_auth(request)
    reply = httpx.post(url, content=body, headers=dict(request.headers), trust_env=False, timeout=60)
    values = {element.tag.rpartition("}")[2]: element.text for element in fromstring(reply.content).iter()}
    if reply.status_code != 200:
        error: Any = {"Error": values, "ResponseMetadata": {"HTTPStatusCode": reply.status_code}}
        raise ClientError(error, "AddAccessKey")
    secret_key = values.get("SecretAccessKey") or parameters["SecretAccessKey"]
    return KeyPair(values["UserName"], values["AccessKeyId"], secret_key)
