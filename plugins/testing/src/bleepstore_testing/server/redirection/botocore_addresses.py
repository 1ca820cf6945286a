"""The replacements that send botocore's S3 requests to the test server, and to no other address.

Two of them work independently of each other. The first changes the parameters from which botocore resolves
the endpoint of each call. That happens before the signing, and also for presigned URLs and forms. The second
refuses to send an S3 request to another address, and with protection also the requests of other services.
"""

from __future__ import annotations

import os
import re
import sys
from io import BytesIO
from typing import Any
from urllib.parse import urlsplit

from bleepstore_testing.server.redirection.patches import Function
from bleepstore_testing.server.redirection.route import CURRENT, Route
from bleepstore_testing.server.rehearsing import RUNNING

ENDPOINT_PARAMETERS = {
    "ForcePathStyle": True,
    "UseFIPS": False,
    "UseDualStack": False,
    "Accelerate": False,
    "DisableS3ExpressSessionAuth": True,
}
"""With these, S3's ``endpoint-rule-set-1.json`` accepts an endpoint and does not change its host."""
_LOOPBACK = ("127.0.0.1", "localhost", "::1", "0.0.0.0")


def resolve_to_server(original: Function) -> Function:
    def resolve_endpoint(provider: Any, **parameters: Any) -> Any:
        route = CURRENT.route
        known = provider.ruleset.parameters
        if route and "Bucket" in known and "ForcePathStyle" in known:  # only the rules of S3 have both
            if str(parameters.get("Bucket")).startswith("arn:"):
                raise RuntimeError(
                    "BleepStore does not support access points: use a bucket name, not an ARN."
                )
            parameters |= {name: value for name, value in ENDPOINT_PARAMETERS.items() if name in known}
            parameters["Endpoint"] = route.endpoint
        return original(provider, **parameters)

    return resolve_endpoint


def _is_at(endpoint: str, url: str) -> bool:
    return urlsplit(url)[:2] == urlsplit(endpoint)[:2]


def _is_redirected(url: str) -> bool:
    route = CURRENT.route
    return route is not None and _is_at(route.endpoint, url)


def send_only_to_server(original: Function) -> Function:
    # botocore does not call this for a request that moto has answered.

    def send(endpoint: Any, request: Any) -> Any:  # for aiobotocore it returns a coroutine
        route = CURRENT.route
        if route is not None and not _is_at(route.endpoint, request.url):
            _check_other_address(route, endpoint._endpoint_prefix, request.url)
        return original(endpoint, request)

    return send


def _check_other_address(route: Route, service: str, url: str) -> None:
    """Raise RuntimeError unless a request may go to another address than the test server's."""
    host = urlsplit(url).hostname
    if service == "s3":
        raise RuntimeError(
            f"BleepStore refused to send an S3 request to {host}, because the test uses {route.endpoint}. "
            "Remove the code that changes the request URL."
        )

    protection = route.protection
    if protection is None:
        return
    is_passed_through = service in protection.services or any(
        re.match(known, url) for known in protection.urls
    )
    is_test_server = any(_is_at(server.endpoint, url) for server in RUNNING)
    has_moto_server = "moto.server" in sys.modules or os.environ.get("TEST_SERVER_MODE", "").lower() == "true"
    if is_passed_through or is_test_server or (has_moto_server and host in _LOOPBACK):
        return
    raise RuntimeError(
        f"BleepStore refused to send a request for {service} to {host}, because mock_aws answers only S3. "
        "Mock this service with moto or a Stubber. If the address is an emulator, allow it with "
        f'mock_aws(config={{"core": {{"passthrough": {{"services": ["{service}"]}}}}}}).'
    )


def without_proxy(original: Function) -> Function:
    return lambda configuration, url: None if _is_redirected(url) else original(configuration, url)


def with_seekable_body(original: Function) -> Function:
    # botocore can send a stream of known length with HTTPS. With HTTP it reads the body twice.

    def convert_to_request_dict(*arguments: Any, **options: Any) -> Any:
        request = original(*arguments, **options)
        body = request["body"]
        is_seekable = body.seekable() if hasattr(body, "seekable") else hasattr(body, "seek")
        is_stream = hasattr(body, "read") and not is_seekable and "Content-Length" in request["headers"]
        if is_stream and _is_redirected(request["url"]):
            request["body"] = BytesIO(body.read())
        return request

    return convert_to_request_dict


def refuse_crt(*arguments: Any, **options: Any) -> None:
    raise RuntimeError(
        "BleepStore refused a transfer with the AWS CRT, because it would bypass the test server. Use "
        "the methods of a boto3 client, such as upload_file, instead of a CRTTransferManager."
    )
