"""Key pairs, and calls of IAM that the SDK does not know."""

from __future__ import annotations

import functools
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

import boto3
import httpx
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from defusedxml.ElementTree import fromstring

from tests.support.iam_policies import policy
from tests.support.patient_clients import patient
from tests.support.waiting import wait_for


@dataclass(frozen=True)
class KeyPair:
    """An access key of a user, or temporary credentials."""

    user: str
    access_key: str
    secret_key: str
    token: str | None = None


_sdk_session = functools.cache(boto3.session.Session)
"""One session reads the models of the services only once."""


def connect(url: str, service: str, pair: Any, attempts: int = 1, **config: Any) -> Any:
    """A client of a service of any server. Further arguments go to botocore's Config."""
    return _sdk_session().client(
        service,
        endpoint_url=url,
        region_name="us-east-1",
        aws_access_key_id=pair.access_key,
        aws_secret_access_key=pair.secret_key,
        aws_session_token=getattr(pair, "token", None),
        config=Config(retries={"total_max_attempts": attempts}, **config),
    )


def request_session(url: str, parent: Any, *statements: dict[str, Any]) -> KeyPair:
    """Call AssumeRole, with a session policy of these statements."""
    role = {"RoleArn": "arn:aws:iam::123456789012:role/any", "RoleSessionName": "job-1"}
    limit = {"Policy": policy(*statements)} if statements else {}
    keys = patient(connect(url, "sts", parent)).assume_role(**role, **limit)["Credentials"]
    user = getattr(parent, "user", "")
    return KeyPair(user, keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])


def outcome(call: Callable[..., Any], *arguments: Any, **parameters: Any) -> str:
    """Status and code of the error, such as ``403 AccessDenied``; empty if the call succeeds."""
    try:
        call(*arguments, **parameters)
    except ClientError as error:
        return f"{error.response['ResponseMetadata']['HTTPStatusCode']} {error.response['Error']['Code']}"
    return ""


def succeeds(call: Callable[..., Any], *arguments: Any, **parameters: Any) -> bool:
    """Whether a call succeeds. It is repeated after a 503, which says nothing about permissions."""
    error = ""

    def is_answered() -> bool:
        nonlocal error
        error = outcome(call, *arguments, **parameters)
        return not error.startswith("503 ")

    wait_for(is_answered, lambda: f"another answer than {error}")
    return not error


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
