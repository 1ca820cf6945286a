"""One table of requests, to find out what a caller may do at MinIO and at BleepStore."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import httpx
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST
from tests.support.waiting import PATIENCE

REQUESTS = {
    "get": "GET /{bucket}/a",
    "get-version": "GET /{bucket}/a?versionId={version}",
    "get-tags": "GET /{bucket}/a?tagging=",
    "get-home": "GET /{bucket}/home/a",
    "put": "PUT /{bucket}/new",
    "put-home": "PUT /{bucket}/home/new",
    "start-upload": "POST /{bucket}/parts?uploads=",
    "delete": "DELETE /{bucket}/new",
    "delete-version": "DELETE /{bucket}/spare?versionId={spare}",
    "head-bucket": "HEAD /{bucket}",
    "location": "GET /{bucket}?location=",
    "list": "GET /{bucket}?list-type=2",
    "list-home": "GET /{bucket}?list-type=2&prefix=home%2F",
    "list-versions": "GET /{bucket}?versions=",
    "list-uploads": "GET /{bucket}?uploads=",
    "versioning": "GET /{bucket}?versioning=",
    "get-other": "GET /closed/a",
    "list-buckets": "GET /",
    "create-bucket": "PUT /fresh",
    "list-groups": "GET /minio/admin/v3/groups",
    "server-info": "GET /minio/admin/v3/info",
}


class Table:
    """Sends the requests to one server."""

    def __init__(self, url: str, client: httpx.Client) -> None:
        self.url = url
        self._client = client

    def allowed(self, caller: Any, bucket: str = "data") -> set[str]:
        """The requests that succeed. All others must get 403. ``caller``: a key pair, or ``None``."""
        paths = (f"/{bucket}/a", f"/{bucket}/spare", f"/{bucket}/home/a", "/closed/a")
        version, spare, *_ = (
            self._send(FIRST, "PUT", path).raise_for_status().headers.get("x-amz-version-id", "null")
            for path in paths
        )
        succeeded = set()
        for name, request in REQUESTS.items():
            reply = self._send(caller, *request.format(bucket=bucket, version=version, spare=spare).split())
            assert reply.is_success or reply.status_code == 403, f"{name}: {reply.text}"
            if reply.is_success:
                succeeded.add(name)
        if "create-bucket" in succeeded:
            self._send(FIRST, "DELETE", "/fresh").raise_for_status()
        return succeeded

    def _send(self, caller: Any, method: str, path: str) -> httpx.Response:
        request = AWSRequest(method, self.url + path)
        if caller is not None:
            credentials = Credentials(caller.access_key, caller.secret_key, getattr(caller, "token", None))
            S3SigV4Auth(credentials, "s3", "us-east-1").add_auth(request)
        return self._client.request(method, self.url + path, headers=dict(request.headers))


@contextmanager
def table_of(url: str) -> Iterator[Table]:
    limits = httpx.Limits(max_keepalive_connections=0)  # MinIO resets a connection after some refusals
    with httpx.Client(trust_env=False, timeout=PATIENCE, limits=limits) as client:
        yield Table(url, client)
