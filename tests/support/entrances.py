"""One request for each kind of client and each API of a server."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from functools import partial
from typing import Any

import httpx

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, policy
from tests.support.kinds_of_keys import BUCKET, create_objects, create_user
from tests.support.query_calls import request_session
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE
from tests.support.wire.sigv4_by_hand import Signer

SETTINGS = {"server": {"websites": {"site.example": BUCKET}}, "auth": {"key_file": "users.key"}}
OBJECT = f"/{BUCKET}/open"
ORIGIN = {"origin": "https://example.com", "access-control-request-method": "GET"}
SELECT = (
    b"<SelectObjectContentRequest><Expression>select * from s3object</Expression>"
    b"<ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization>"
    b"<OutputSerialization><CSV/></OutputSerialization></SelectObjectContentRequest>"
)
Requests = dict[str, Callable[[], httpx.Response]]


def write_key_file(server: ServerProcess) -> None:
    path = server.directory / "users.key"
    path.touch(mode=0o600)
    path.write_text("a random text of 32 characters or more")


class Entrances:
    """A public website and a user with all permissions, on a server with :data:`SETTINGS`."""

    def __init__(self, server: ServerProcess) -> None:
        self._server = server
        self._host = server.url.removeprefix("http://")
        self._client = httpx.Client(base_url=server.url, timeout=PATIENCE, trust_env=False)
        create_objects(server.url)
        s3 = server.s3
        s3.delete_public_access_block(Bucket=BUCKET)
        public = {**allow(["s3:GetObject", "s3:PutObject"], f"{BUCKET}/*"), "Principal": "*"}
        s3.put_bucket_policy(Bucket=BUCKET, Policy=policy(public))
        rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}
        s3.put_bucket_cors(Bucket=BUCKET, CORSConfiguration={"CORSRules": [rule]})
        redirect = {"Condition": {"KeyPrefixEquals": "old"}, "Redirect": {"ReplaceKeyWith": "open"}}
        website = {"IndexDocument": {"Suffix": "open"}, "RoutingRules": [redirect]}
        s3.put_bucket_website(Bucket=BUCKET, WebsiteConfiguration=website)

        self.user = create_user(server.url)
        everything = policy({"Effect": "Allow", "Action": "*", "Resource": "*"})
        server.iam.put_user_policy(UserName=self.user.user, PolicyName="all", PolicyDocument=everything)
        self._sessions = [request_session(server.url, pair) for pair in (self.user, FIRST)]
        self._browsers = {pair.access_key: self._browser() for pair in (self.user, FIRST)}
        for pair in self.user, FIRST:
            assert self._sign_in(pair).status_code == 303

    def close(self) -> None:
        for client in (self._client, *self._browsers.values()):
            client.close()

    def readiness(self) -> str:
        return self._client.get("/_bleepstore/health/ready").text

    def of_root(self) -> Requests:
        """The requests that a node answers even without contact."""
        return self._reads(FIRST) | {
            "health": partial(self._client.get, "/_bleepstore/health/live"),
            "metrics": partial(self._client.get, "/_bleepstore/metrics"),
        }

    def of_others(self) -> Requests:
        """The requests that depend on stored permissions."""
        user = self.user
        get = self._client.get
        site = {"host": "site.example"}
        copy = {"x-amz-copy-source": OBJECT}
        return self._reads(user) | {
            "put": partial(self.signed, user, "PUT", f"/{BUCKET}/new", b"new"),
            "copy": partial(self.signed, user, "PUT", f"/{BUCKET}/copy", **copy),
            "form": partial(self.form, user),
            "iam": partial(self._query, user, "iam", "GetUser"),
            "s3 control": partial(self.signed, user, "GET", "/v20180820/jobs", **{"x-amz-account-id": "0"}),
            "mc admin": partial(self.signed, user, "GET", "/minio/admin/v3/list-canned-policies"),
            "console's share link": partial(
                self._browsers[user.access_key].post, f"/buckets/{BUCKET}/share", data={"key": "open"}
            ),
            "session of user": partial(self.signed, self._sessions[0], "GET", OBJECT),
            "session of root": partial(self.signed, self._sessions[1], "GET", OBJECT),
            "configured account": partial(self.signed, SECOND, "GET", OBJECT),
            "anonymous": partial(get, OBJECT, headers=ORIGIN),
            "anonymous with root's name": partial(get, OBJECT, params={"awsaccesskeyid": FIRST.access_key}),
            "anonymous form": partial(
                self._client.post, f"/{BUCKET}", data={"key": "form"}, files={"file": b"form"}
            ),
            "preflight": partial(self._client.options, OBJECT, headers=ORIGIN),
            "website": partial(get, "/", headers=site),
            "website's redirect": partial(get, "/old", headers=site),
        }

    def _reads(self, pair: Any) -> Requests:
        link = Signer(pair.access_key, pair.secret_key).presign("GET", self._host, OBJECT)
        return {
            "get": partial(self.signed, pair, "GET", OBJECT),
            "head": partial(self.signed, pair, "HEAD", OBJECT),
            "select": partial(self.signed, pair, "POST", f"{OBJECT}?select&select-type=2", SELECT),
            "presigned": partial(self._client.get, link),
            "sts": partial(self._query, pair, "sts", "AssumeRole"),
            "admin": partial(self.signed, pair, "GET", "/_bleepstore/v1/status?cached=true"),
            "console": partial(self._browsers[pair.access_key].get, "/manual"),
            "console's sign-in": partial(self._sign_in, pair),
        }

    def signed(
        self, pair: Any, method: str, target: str, body: bytes = b"", service: str = "s3", **headers: str
    ) -> httpx.Response:
        headers["host"] = self._host
        if token := getattr(pair, "token", None):
            headers["x-amz-security-token"] = token
        signer = Signer(pair.access_key, pair.secret_key, service=service)
        signed = signer.sign(method, target, headers, hashlib.sha256(body).hexdigest())
        return self._client.request(method, target, headers=signed.headers, content=body)

    def form(self, pair: Any) -> httpx.Response:
        form = self._server.client(pair).generate_presigned_post(BUCKET, "form")
        return self._client.post(f"/{BUCKET}", data=form["fields"], files={"file": b"form"})

    def _query(self, pair: Any, service: str, action: str) -> httpx.Response:
        kind = {"content-type": "application/x-www-form-urlencoded"}
        return self.signed(pair, "POST", "/", f"Action={action}".encode(), service, **kind)

    def _browser(self) -> httpx.Client:
        url = self._server.console
        return httpx.Client(base_url=url, headers={"origin": url}, timeout=PATIENCE, trust_env=False)

    def _sign_in(self, pair: Any) -> httpx.Response:
        browser = self._browsers[pair.access_key]
        return browser.post("/sign-in", data={"access_key": pair.access_key, "secret_key": pair.secret_key})


def failures(requests: Requests) -> dict[str, str]:
    """The requests that get an error, with its beginning."""
    replies = {name: send() for name, send in requests.items()}
    return {name: f"{one.status_code} {one.text[:300]}" for name, one in replies.items() if one.is_error}


def not_refused(requests: Requests) -> dict[str, int]:
    """The requests that do not get a 503 with Retry-After, with their status."""
    replies = {name: send() for name, send in requests.items()}
    return {
        name: reply.status_code
        for name, reply in replies.items()
        if reply.status_code != 503 or "retry-after" not in reply.headers
    }
