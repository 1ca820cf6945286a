"""One of the two servers: it keeps the objects in a known state, and says what became of a request."""

from __future__ import annotations

import base64
import hashlib
import hmac
import http.client
import json
import re
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from urllib.parse import quote, urlsplit

from tests.features.from_minio.differential.generated_policies import BUCKETS
from tests.features.from_minio.differential.generated_requests import (
    OBJECTS,
    PART,
    SOURCE_VERSION,
    UPLOAD,
    VERSION,
    Request,
)
from tests.support.accounts import FIRST
from tests.support.waiting import PATIENCE
from tests.support.wire.s3_client import Answer
from tests.support.wire.sigv4_by_hand import Signer

ALLOWED = "allowed"
DENIED = "denied"


@dataclass(frozen=True)
class Caller(Signer):
    token: str = ""


ROOT = Caller(FIRST.access_key, FIRST.secret_key)


class ComparedServer:
    """It sends all requests on one connection."""

    def __init__(self, url: str) -> None:
        self.url = url
        self._host = urlsplit(url).netloc
        self.callers: dict[str, Caller | None] = {"anonymous": None}
        self._connection = http.client.HTTPConnection(self._host, timeout=PATIENCE)
        self._intact: dict[tuple[str, str], str] = {}
        """The version ids of the objects that no request has changed."""
        self._versions: dict[tuple[str, str], set[str]] = defaultdict(set)

    def close(self) -> None:
        self._connection.close()

    def create_buckets(self) -> None:
        self.as_root("PUT", f"/{BUCKETS[0]}", headers={"x-amz-bucket-object-lock-enabled": "true"})
        self.as_root("PUT", f"/{BUCKETS[1]}")

    def outcome(self, request: Request) -> str:
        """``allowed``, ``denied``, or the status and code of another error."""
        place = request.bucket, request.key
        path = f"/{request.bucket}/{quote(request.key)}"
        ids = {VERSION: self._prepare(*place)} if request.key else {}
        if request.source:
            ids[SOURCE_VERSION] = self._prepare(*request.source)
        if UPLOAD in request.target:
            ids[UPLOAD] = element(self.as_root("POST", f"{path}?uploads"), "UploadId")
        if PART in request.body:
            ids[PART] = self.as_root("PUT", f"{path}?partNumber=1&uploadId={ids[UPLOAD]}", b"part").etag
        answer = self._send_request(request, ids)
        outcome = _outcome(answer)
        if upload := ids.get(UPLOAD) or (request.operation == "start-upload" and element(answer, "UploadId")):
            self.send(ROOT, "DELETE", f"{path}?uploadId={upload}")
        if outcome != DENIED and request.method not in ("GET", "HEAD"):  # an error may follow a change
            del self._intact[place]
            version = answer.headers.get("x-amz-version-id") or element(answer, "DeleteMarkerVersionId")
            self._versions[place] |= {version} - {""}
        if outcome == ALLOWED and request.operation.endswith("delete") and request.is_misspelled:
            named = f"?versionId={ids[VERSION]}" if VERSION in request.target + request.body else ""
            return "no effect" if self.send(ROOT, "HEAD", path + named).status == 200 else outcome
        if request.operation == "put-acl" or (request.operation == "publish" and outcome == ALLOWED):
            return _outcome(self.send(None, "GET", path))
        if outcome == ALLOWED and request.operation == "get" and answer.body != request.key.encode():
            return f"the content {answer.body!r}"
        return outcome

    def _prepare(self, bucket: str, key: str) -> str:
        """Write the object again if a request has changed it. Returns its version id."""
        if (bucket, key) not in self._intact:
            path = f"/{bucket}/{quote(key)}"
            bypass = {"x-amz-bypass-governance-retention": "true"}
            for old in self._versions.pop((bucket, key), ()):
                self.send(ROOT, "DELETE", f"{path}?versionId={old}", headers=bypass)
            headers = {"x-amz-tagging": OBJECTS[key]} if OBJECTS[key] else {}
            version = self.as_root("PUT", path, key.encode(), headers).headers.get("x-amz-version-id", "")
            self._intact[bucket, key] = version
            self._versions[bucket, key] = {version} - {""}
        return self._intact[bucket, key]

    def _send_request(self, request: Request, ids: Mapping[str, str]) -> Answer:
        def filled(text: str) -> str:
            return re.sub(r"\{[a-z-]+\}", lambda name: ids[name[0]], text)

        caller = self.callers[request.caller]
        headers = {name: filled(value) for name, value in request.headers.items()}
        if request.form:
            headers["Content-Type"] = "multipart/form-data; boundary=next"
            return self.send(None, "POST", request.target, _form(request, caller), headers)
        target = filled(request.target)
        body = filled(request.body).encode()
        if caller is not None and request.is_presigned:
            if caller.token:
                target += f"{'&' if '?' in target else '?'}X-Amz-Security-Token={quote(caller.token, '')}"
            signed = {name.lower(): value for name, value in headers.items()}
            target = caller.presign(request.method, self._host, target, **signed)
            caller = None
        return self.send(caller, request.method, target, body, headers)

    def as_root(
        self, method: str, target: str, body: bytes = b"", headers: Mapping[str, str] | None = None
    ) -> Answer:
        """Send a request that must succeed."""
        answer = self.send(ROOT, method, target, body, headers)
        assert answer.status < 300, (self.url, method, target, answer)
        return answer

    def send(
        self,
        caller: Caller | None,
        method: str,
        target: str,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
    ) -> Answer:
        headers = {"Host": self._host, **(headers or {})}
        if body:
            headers["Content-MD5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        if caller is not None:
            headers |= {"x-amz-security-token": caller.token} if caller.token else {}
            headers = caller.sign(method, target, headers, hashlib.sha256(body).hexdigest()).headers
        try:
            return self._exchange(method, target, body, headers)
        except ConnectionError:  # an idle connection has ended, or MinIO has reset it after a refusal
            self.close()
            return self._exchange(method, target, body, headers)

    def _exchange(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> Answer:
        self._connection.request(method, target, body, dict(headers))
        reply = self._connection.getresponse()
        return Answer(reply.status, {name.lower(): value for name, value in reply.getheaders()}, reply.read())


def element(answer: Answer, name: str) -> str:
    """The text of the first XML element with this name; empty if there is none."""
    match = re.search(f"<{name}>(.*?)</{name}>", answer.body.decode(errors="replace"), re.DOTALL)
    return match[1] if match else ""


def _outcome(answer: Answer) -> str:
    code = element(answer, "Code")  # also that of an entry of DeleteObjects
    if code == "AccessDenied" or (answer.status == 403 and not code):
        return DENIED
    is_without_retention = code == "NoSuchObjectLockConfiguration"
    return (
        ALLOWED if is_without_retention or (answer.status < 300 and not code) else f"{answer.status} {code}"
    )


def _form(request: Request, caller: Caller | None) -> bytes:
    fields = dict(request.form)
    if caller is not None:
        date = datetime.now(UTC).strftime("%Y%m%dT%H%M%SZ")
        credential = f"{caller.access_key}/{date[:8]}/{caller.region}/s3/aws4_request"
        fields |= {"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": credential, "x-amz-date": date}
        fields |= {"x-amz-security-token": caller.token} if caller.token else {}
        conditions = [{name: value} for name, value in {"bucket": request.bucket, **fields}.items()]
        policy = json.dumps({"expiration": "2090-01-01T00:00:00.000Z", "conditions": conditions})
        fields["policy"] = base64.b64encode(policy.encode()).decode()
        signature = hmac.new(caller._key(date[:8]), fields["policy"].encode(), "sha256")
        fields["x-amz-signature"] = signature.hexdigest()
    parts = [f'name="{name}"\r\n\r\n{value}' for name, value in fields.items()]
    parts.append(f'name="file"; filename="file"\r\n\r\n{request.key}')
    body = "".join(f"--next\r\nContent-Disposition: form-data; {part}\r\n" for part in parts)
    return f"{body}--next--\r\n".encode()
