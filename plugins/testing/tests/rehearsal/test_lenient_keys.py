"""A lenient server accepts invented keys and any clock, and still checks the keys that it has issued."""

import base64
import json
import time
import zlib
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import botocore.auth
import botocore.crt.auth
import botocore.session
import botocore.signers
import httpx
import pytest
from bleepstore.testing import Server
from botocore.config import Config

from plugins.testing.tests.rehearsal.faulty_server import bucket, keys_in, quiet_server, refusal
from tests.support.wire.sigv4_by_hand import Signer

__all__ = ["bucket"]

FIRST = ("test", "test")
SECOND = ("second", "second-secret")
INVENTED = ("testing", "testing", "testing")
YEARS = timedelta(days=3000)
Connect = Callable[..., Any]
each_version = pytest.mark.parametrize("version", ["s3v4", "s3"])


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    users = [{"access_key": SECOND[0], "secret_key": SECOND[1]}]
    settings = {"server": {"lenient": True, "region": "us-east-1"}, "auth": {"users": users}}
    with quiet_server(tmp_path_factory.mktemp("lenient") / "log", settings) as running:
        yield running


@pytest.fixture(scope="module")
def connect(server: Server) -> Connect:
    session = botocore.session.Session()

    def client(keys: tuple[str, ...], service: str = "s3", region: str = "us-east-1", **config: Any) -> Any:
        names = ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")
        options = Config(retries={"total_max_attempts": 1}, **config)
        given = dict(zip(names, keys, strict=False))
        return session.create_client(service, region, endpoint_url=server.endpoint, config=options, **given)

    return client


@pytest.fixture(scope="module")
def iam(connect: Connect) -> Any:
    return connect(INVENTED, "iam")


@pytest.fixture(scope="module")
def web(server: Server) -> Iterator[httpx.Client]:
    with httpx.Client(base_url=server.endpoint, verify=False) as client:
        yield client


@pytest.fixture
def move_clock(monkeypatch: pytest.MonkeyPatch) -> Callable[[timedelta], None]:
    """Freeze the clocks that botocore and the own requests of the server could read, as freezegun does."""
    now = datetime.now(UTC)
    gmtime = time.gmtime

    def move(distance: timedelta) -> None:
        at = now + distance
        for module in (botocore.auth, botocore.crt.auth, botocore.signers):
            monkeypatch.setattr(module, "get_current_datetime", lambda **_: at)
        monkeypatch.setattr(time, "time", at.timestamp)
        monkeypatch.setattr(time, "monotonic", at.timestamp)
        monkeypatch.setattr(time, "gmtime", lambda seconds=None: gmtime(seconds or at.timestamp()))

    return move


def new_reader(iam: Any, name: str) -> tuple[str, str]:
    iam.create_user(UserName=name)
    statement = {"Effect": "Allow", "Action": ["s3:Get*", "s3:List*"], "Resource": "*"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    iam.put_user_policy(UserName=name, PolicyName="read", PolicyDocument=policy)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return key["AccessKeyId"], key["SecretAccessKey"]


def new_session(sts: Any) -> tuple[str, str, str]:
    keys = sts.get_session_token()["Credentials"]
    return keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"]


def use_url_and_form(s3: Any, web: httpx.Client, bucket: str, seconds: int = 60) -> tuple[int, int]:
    url = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "url"}, seconds)
    form = s3.generate_presigned_post(bucket, "form", ExpiresIn=seconds)
    posted = web.post(form["url"], data=form["fields"], files={"file": b"form"})
    return web.put(url, content=b"url").status_code, posted.status_code


def send(web: httpx.Client, keys: tuple[str, ...], target: str, **headers: str) -> httpx.Response:
    sent = {"host": web.base_url.netloc.decode(), **{n.replace("_", "-"): v for n, v in headers.items()}}
    return web.get(target, headers=Signer(*keys[:2]).sign("GET", target, sent).headers)


@each_version
@pytest.mark.parametrize(
    "keys",
    [INVENTED, ("test", "other", "token"), pytest.param(("ASIA a/b", "x"), marks=pytest.mark.full)],
    ids=str,
)
def test_invented_keys_act_as_first_account_in_header_url_and_form(
    server: Server, connect: Connect, web: httpx.Client, bucket: str, keys: tuple[str, ...], version: str
) -> None:
    s3 = connect(keys, region="eu-west-3", signature_version=version)
    s3.put_object(Bucket=bucket, Key="header", Body=b"header")
    assert use_url_and_form(s3, web, bucket) == (200, 204)
    assert keys_in(s3, bucket) == ["form", "header", "url"]
    assert {request.user for request in server.requests(bucket=bucket)} == {"test"}


@pytest.mark.parametrize("access_key", ["", "a", "a, b", "AKIAIOSFODNN7EXAMPLE", "ASIAIOSFODNN7EXAMPLE"])
def test_access_key_of_any_shape_is_accepted(web: httpx.Client, access_key: str) -> None:
    assert send(web, (access_key, "x"), "/", x_amz_security_token="a.b").status_code == 200


@pytest.mark.parametrize(("checked", "status"), [(b"abcdef", 200), (b"other", 400)])
def test_signed_chunks_of_invented_key_are_accepted_if_checksum_is_right(
    web: httpx.Client, bucket: str, checked: bytes, status: int
) -> None:
    headers = {
        "host": web.base_url.netloc.decode(),
        "x-amz-decoded-content-length": "6",
        "x-amz-trailer": "x-amz-checksum-crc32",
    }
    signed = Signer("a", "b").sign(
        "PUT", f"/{bucket}/k", headers, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
    )
    chunks, last = signed.chunks([b"abc", b"def"])
    line = b"x-amz-checksum-crc32:" + base64.b64encode(zlib.crc32(checked).to_bytes(4))
    trailer = b"%s\r\nx-amz-trailer-signature:%s\r\n\r\n" % (
        line,
        signed.trailer(last, line + b"\n").encode(),
    )
    assert web.put(f"/{bucket}/k", headers=signed.headers, content=chunks + trailer).status_code == status


def test_body_with_wrong_sha256_is_refused(web: httpx.Client, bucket: str) -> None:
    signed = Signer("a", "b").sign("PUT", f"/{bucket}/k", {"host": web.base_url.netloc.decode()}, "0" * 64)
    assert "XAmzContentSHA256Mismatch" in web.put(f"/{bucket}/k", headers=signed.headers, content=b"a").text


def test_invented_keys_work_for_s3_control_but_not_for_admin_apis(web: httpx.Client, bucket: str) -> None:
    tags = f"/v20180820/tags/arn%3Aaws%3As3%3A%3A%3A{bucket}"
    assert send(web, INVENTED, tags, x_amz_account_id="123456789012").status_code == 200
    for path in ("/_bleepstore/v1/rehearsal/faults", "/minio/admin/v3/info"):
        assert [send(web, keys, path).status_code for keys in (INVENTED, ("test", "x"), FIRST)] == [
            403,
            403,
            200,
        ]


def test_unsigned_request_stays_anonymous(web: httpx.Client, bucket: str) -> None:
    assert web.get(f"/{bucket}").status_code == 403


@pytest.mark.parametrize(
    "headers",
    [{"x_forwarded_for": "127.0.0.1"}, {"host": "rebound.example.com"}, {"user_agent": "BleepStore-Console"}],
    ids=str,
)
def test_request_of_proxy_foreign_host_or_console_needs_real_keys(
    web: httpx.Client, headers: dict[str, str]
) -> None:
    assert "InvalidAccessKeyId" in send(web, INVENTED, "/", **headers).text
    assert send(web, FIRST, "/", **headers).status_code == 200


@each_version
@pytest.mark.parametrize("keys", [INVENTED, FIRST], ids=["invented", "first"])
def test_write_from_page_of_another_site_needs_cors_rule(
    connect: Connect, web: httpx.Client, bucket: str, version: str, keys: tuple[str, ...]
) -> None:
    s3 = connect(keys, signature_version=version)
    site = "https://site.example"

    def statuses(headers: dict[str, str]) -> tuple[int, int]:
        web.headers.update(headers)
        try:
            return use_url_and_form(s3, web, bucket)
        finally:
            for name in headers:
                del web.headers[name]

    for headers in ({"origin": site}, {"origin": "null"}, {"sec-fetch-site": "cross-site"}):
        assert statuses(headers) == (403, 403)
    assert keys_in(s3, bucket) == []
    assert send(web, keys, f"/{bucket}", origin=site).status_code == 200
    assert statuses({"origin": "http://localhost:3000"}) == (200, 204)
    rule = {"AllowedOrigins": [site], "AllowedMethods": ["POST"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    assert statuses({"origin": site}) == (403, 204)


@each_version
def test_second_account_is_checked(connect: Connect, web: httpx.Client, bucket: str, version: str) -> None:
    wrong = connect((SECOND[0], "wrong"), signature_version=version)
    assert refusal(wrong.list_buckets) == (403, "SignatureDoesNotMatch")
    assert use_url_and_form(wrong, web, bucket) == (403, 403)
    assert (
        refusal(connect(SECOND, signature_version=version).list_objects, Bucket=bucket)[1] == "AccessDenied"
    )


def test_key_of_user_is_checked_also_when_inactive_or_deleted(
    connect: Connect, iam: Any, web: httpx.Client, bucket: str
) -> None:
    keys = new_reader(iam, "reader")
    s3 = connect(keys)
    named = {"UserName": "reader", "AccessKeyId": keys[0]}
    assert keys_in(s3, bucket) == []
    assert refusal(s3.put_object, Bucket=bucket, Key="k") == (403, "AccessDenied")
    assert "SignatureDoesNotMatch" in send(web, (keys[0], "wrong"), "/").text
    iam.update_access_key(**named, Status="Inactive")
    assert refusal(s3.list_buckets) == (403, "InvalidAccessKeyId")
    iam.delete_access_key(**named)
    assert refusal(s3.list_buckets) == (403, "InvalidAccessKeyId")


def test_session_is_checked_also_without_token_or_after_its_end(
    connect: Connect, iam: Any, web: httpx.Client
) -> None:
    parent = new_reader(iam, "parent")
    of_first, of_user = (new_session(connect(keys, "sts")) for keys in (INVENTED, parent))
    assert send(web, of_first, "/", x_amz_security_token=of_first[2]).status_code == 200
    assert send(web, (of_first[0], "wrong"), "/", x_amz_security_token=of_first[2]).status_code == 403
    assert "InvalidAccessKeyId" in send(web, of_first, "/").text
    assert "InvalidToken" in send(web, of_first, "/", x_amz_security_token="invented").text
    iam.delete_access_key(UserName="parent", AccessKeyId=parent[0])
    assert "InvalidAccessKeyId" in send(web, of_user, "/", x_amz_security_token=of_user[2]).text


@each_version
@pytest.mark.parametrize(
    "distance", [-YEARS, pytest.param(YEARS, marks=pytest.mark.full)], ids=["past", "future"]
)
def test_any_clock_is_accepted_for_a_session(
    connect: Connect, web: httpx.Client, bucket: str, move_clock: Any, distance: timedelta, version: str
) -> None:
    move_clock(distance)
    s3 = connect(new_session(connect(FIRST, "sts")), signature_version=version)
    assert use_url_and_form(s3, web, bucket) == (200, 204)
    assert keys_in(s3, bucket) == ["form", "url"]


def test_admin_api_accepts_any_clock_but_not_through_a_proxy(server: Server, web: httpx.Client) -> None:
    path = "/_bleepstore/v1/rehearsal/faults"
    host = {"host": web.base_url.netloc.decode()}
    headers = Signer(*FIRST).sign("GET", path, host, at=datetime.now(UTC) - YEARS).headers
    assert web.get(path, headers=headers).status_code == 200
    assert "RequestTimeTooSkewed" in web.get(path, headers={**headers, "x-forwarded-for": "192.0.2.1"}).text


@each_version
def test_url_and_form_of_the_real_clock_expire(
    connect: Connect, web: httpx.Client, bucket: str, move_clock: Any, version: str
) -> None:
    move_clock(timedelta(minutes=-2))
    assert use_url_and_form(connect(INVENTED, signature_version=version), web, bucket) == (403, 403)


@pytest.mark.parametrize(
    "distance", [-YEARS, pytest.param(YEARS, marks=pytest.mark.full)], ids=["past", "future"]
)
def test_dates_of_retentions_and_sessions_follow_the_clock_of_the_client(
    server: Server, connect: Connect, move_clock: Any, distance: timedelta
) -> None:
    move_clock(distance)
    now = datetime.fromtimestamp(int(time.time()), UTC)
    day = timedelta(days=1)
    s3 = connect(INVENTED)
    place = {"Bucket": "locked", "Key": "k"}
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(**place, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=now + day)
    assert s3.head_object(**place)["ObjectLockRetainUntilDate"] == now + day
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": now + 2 * day}
    s3.put_object_retention(**place, Retention=retention)
    assert s3.get_object_retention(**place)["Retention"] == retention
    ended = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": now - day}
    assert refusal(s3.put_object, **place, **ended) == (400, "InvalidArgument")
    session = connect(INVENTED, "sts").get_session_token(DurationSeconds=900)["Credentials"]
    assert session["Expiration"] == now + timedelta(seconds=900)
    server.delete_bucket("locked")


def test_set_leniency_makes_keys_and_clocks_strict_and_lenient_again(
    server: Server, connect: Connect, web: httpx.Client, bucket: str, move_clock: Any
) -> None:
    s3 = connect(FIRST)
    assert send(web, INVENTED, "/").status_code == 200
    server._admin("PUT", "rehearsal", "leniency", content={"lenient": False})
    try:
        assert "InvalidAccessKeyId" in send(web, INVENTED, "/").text
        assert "SignatureDoesNotMatch" in send(web, ("test", "other"), "/").text
        move_clock(-YEARS)
        assert refusal(s3.list_buckets) == (403, "RequestTimeTooSkewed")
        assert use_url_and_form(s3, web, bucket) == (403, 403)
    finally:
        server._admin("PUT", "rehearsal", "leniency", content={"lenient": True})
    assert use_url_and_form(s3, web, bucket) == (200, 204)


def test_keys_from_before_an_initial_reset_are_unknown_again(
    server: Server, connect: Connect, iam: Any, web: httpx.Client
) -> None:
    user = new_reader(iam, "earlier")
    session = new_session(connect(user, "sts"))
    server.reset(initial=True)
    assert send(web, user, "/").status_code == 200
    assert send(web, session, "/", x_amz_security_token=session[2]).status_code == 200


def test_own_requests_work_under_a_frozen_clock_while_the_server_is_strict(
    server: Server, bucket: str, move_clock: Any
) -> None:
    move_clock(YEARS)
    server._admin("PUT", "rehearsal", "leniency", content={"lenient": False})
    try:
        with server.hold("PutObject", required=False) as hold, pytest.raises(TimeoutError):
            hold.wait(timeout=0.01)
        server.age(bucket, days=1)
        server.reset()
        assert server.requests() == []
    finally:
        server._admin("PUT", "rehearsal", "leniency", content={"lenient": True})
