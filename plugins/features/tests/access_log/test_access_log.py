"""The server access log: from a request to a log object."""

from __future__ import annotations

import json
import re
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import boto3
import httpx
import pytest
from bleepstore_testing.server.server import Server
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.certificates import Authority
from tests.support.waiting import wait_for

FIELD = re.compile(r'"[^"]*"|\[[^\]]*\]|[^ ]+')
"""How programs split a line: https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html"""
FIELDS = [
    *("owner", "bucket", "time", "ip", "requester", "request", "operation", "key", "uri", "status", "error"),
    *("sent", "size", "total", "turnaround", "referer", "agent", "version", "host", "signature", "cipher"),
    *("authentication", "header", "tls", "point", "acl", "region"),
]


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    other = {"access_key": "other", "secret_key": "other"}
    with Server({"bucket_logging": {"interval": "500ms"}, "auth": {"users": [other]}}) as server:
        yield server


def client(server: Server, service: str = "s3", **options: Any) -> Any:
    return boto3.client(
        service,
        endpoint_url=options.pop("url", server.endpoint),
        verify=options.pop("verify", None),
        region_name=server.region,
        aws_access_key_id=options.pop("key", server.access_key),
        aws_secret_access_key=options.pop("secret", server.secret_key),
        config=Config(retries={"total_max_attempts": 1}, **options),
    )


@pytest.fixture
def s3(server: Server) -> Iterator[Any]:
    """A client, with the buckets ``photos`` and ``logs``. The first one logs to the second one."""
    client_ = client(server)
    for name in ("photos", "logs"):
        client_.create_bucket(Bucket=name)
    enable(client_)
    yield client_
    server.reset()


def enable(s3: Any, bucket: str = "photos", target: str = "logs", prefix: str = "log/", **more: Any) -> None:
    enabled = {"TargetBucket": target, "TargetPrefix": prefix, **more}
    s3.put_bucket_logging(Bucket=bucket, BucketLoggingStatus={"LoggingEnabled": enabled})


def read_log(s3: Any, bucket: str = "logs", prefix: str = "") -> list[dict[str, str]]:
    """The lines of all log objects, by the names in FIELDS."""
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket=bucket, Prefix=prefix).get("Contents", ())]
    texts = [s3.get_object(Bucket=bucket, Key=key)["Body"].read().decode("ascii") for key in keys]
    lines = [FIELD.findall(line) for text in texts for line in text.splitlines()]
    assert all(len(line) == len(FIELDS) for line in lines)
    return [dict(zip(FIELDS, line, strict=True)) for line in lines]


def wait_for_line(s3: Any, condition: Callable[[dict[str, str]], bool], **options: str) -> dict[str, str]:
    """The first line that matches the condition."""
    return wait_for(
        lambda: next(filter(condition, read_log(s3, **options)), {}), lambda: read_log(s3, **options)
    )


def test_line_has_all_fields_of_aws_in_order(s3: Any) -> None:
    """Wire trap 137"""
    s3.put_object(Bucket="photos", Key="a b/ü", Body=b"12345")
    reply = s3.get_object(Bucket="photos", Key="a b/ü")
    request, host = (reply["ResponseMetadata"][name] for name in ("RequestId", "HostId"))
    owner = s3.list_buckets()["Owner"]["ID"]
    line = wait_for_line(s3, lambda line: line["request"] == request)
    assert re.fullmatch(r"\[\d\d/[A-Z][a-z][a-z]/\d{4}:\d\d:\d\d:\d\d \+0000\]", line.pop("time"))
    assert line.pop("agent").startswith('"Boto3/')
    assert line.pop("total").isdigit()
    assert line == {
        "owner": owner,
        "bucket": "photos",
        "ip": "127.0.0.1",
        "requester": owner,
        "request": request,
        "operation": "REST.GET.OBJECT",
        "key": "a%20b/%C3%BC",
        "uri": '"GET /photos/a%20b/%C3%BC HTTP/1.1"',
        "status": "200",
        "error": "-",
        "sent": "5",
        "size": "5",
        "turnaround": "-",
        "referer": '"-"',
        "version": "-",
        "host": host,
        "signature": "SigV4",
        "cipher": "-",
        "authentication": "AuthHeader",
        "header": s3.meta.endpoint_url.removeprefix("http://"),
        "tls": "-",
        "point": "-",
        "acl": "-",
        "region": "-",
    }


@pytest.mark.full
def test_line_has_tls_version_and_cipher(tmp_path: Path) -> None:
    authority = Authority.issue(tmp_path)
    tls = {"certificate": str(authority.certificate), "key": str(authority.key)}
    with Server({"bucket_logging": {"interval": "500ms"}, "server": {"tls": tls}}) as server:
        s3 = client(server, url=server.endpoint.replace("http:", "https:"), verify=str(authority.ca))
        s3.create_bucket(Bucket="logs")
        enable(s3, "logs")
        s3.put_object(Bucket="logs", Key="key")
        line = wait_for_line(s3, lambda line: line["key"] == "key")
    assert line["tls"] == "TLSv1.3"
    assert line["cipher"] == "TLS_AES_256_GCM_SHA384"


def test_refused_requests_are_logged(s3: Any, server: Server) -> None:
    """Wire trap 138"""
    with pytest.raises(ClientError):
        s3.get_object(Bucket="photos", Key="none")
    with pytest.raises(ClientError):
        client(server, secret="wrong").get_object(Bucket="photos", Key="key")
    line = wait_for_line(s3, lambda line: line["error"] == "NoSuchKey")
    assert line["status"] == "404"
    assert line["key"] == "none"
    assert line["size"] == "-"
    line = wait_for_line(s3, lambda line: line["error"] == "SignatureDoesNotMatch")
    assert line["status"] == "403"
    assert line["requester"] == "-"
    assert line["operation"] == "REST.GET.OBJECT"


HOSTILE = 'a" 200 - "b\\ \u00fc'


def send(server: Server, target: str) -> bytes:
    """Send a request with hostile headers on a connection, because clients would encode them."""
    with socket.create_connection(("127.0.0.1", int(server.endpoint.rpartition(":")[2]))) as connection:
        lines = [f"{target} HTTP/1.1", f"Host: {server.endpoint[7:]}", "Content-Length: 0"]
        lines += [f"Referer: {HOSTILE}", f"User-Agent: {HOSTILE}", "Connection: close", "\r\n"]
        connection.sendall("\r\n".join(lines).encode("latin-1"))
        with connection.makefile("rb") as reply:
            return reply.read()


def test_client_cannot_end_a_field_or_a_line(s3: Any, server: Server) -> None:
    """Wire trap 137"""
    key = 'x" 200\n\r\x7f [y] ü'
    url = s3.generate_presigned_url("put_object", Params={"Bucket": "photos", "Key": key})
    assert send(server, f"PUT {url.removeprefix(server.endpoint)}").startswith(b"HTTP/1.1 200 ")
    line = wait_for_line(s3, lambda line: line["operation"] == "REST.PUT.OBJECT")
    assert unquote(line["key"]) == key
    assert line["referer"] == line["agent"] == '"a%22 200 - %22b\\ %FC"'
    assert line["authentication"] == "QueryString"
    assert "Signature=REDACTED" in line["uri"]
    assert send(server, 'GET /photos/"200"?versionId="-"').startswith(b"HTTP/1.1 40")
    line = wait_for_line(s3, lambda line: line["operation"] == "REST.GET.OBJECT")
    assert line["uri"] == '"GET /photos/%22200%22?versionId=%22-%22 HTTP/1.1"'
    assert line["version"] == "%22-%22"


def test_link_with_an_encoded_question_mark_leaves_no_signature(s3: Any, server: Server) -> None:
    url = s3.generate_presigned_url("get_object", Params={"Bucket": "photos", "Key": "mangled"})
    send(server, f"GET {url.removeprefix(server.endpoint).replace('?', '%3F')}")
    line = wait_for_line(s3, lambda line: line["operation"] == "REST.GET.OBJECT")
    assert "Signature=REDACTED" in line["uri"]
    assert "Signature=REDACTED" in unquote(line["key"])


def test_each_deleted_key_has_a_line(s3: Any) -> None:
    """Wire trap 138"""
    objects = [{"Key": "one"}, {"Key": "two", "VersionId": "null"}, {"Key": "three", "Size": -1}]
    s3.delete_objects(Bucket="photos", Delete={"Objects": objects})
    request = wait_for_line(s3, lambda line: line["operation"] == "REST.POST.MULTI_OBJECT_DELETE")["request"]
    lines = [line for line in read_log(s3) if line["operation"] == "BATCH.DELETE.OBJECT"]
    found = sorted((line["key"], line["version"], line["status"], line["error"]) for line in lines)
    assert found == [
        ("one", "-", "204", "-"),
        ("three", "-", "400", "InvalidArgument"),
        ("two", "null", "204", "-"),
    ]
    assert {line["request"] for line in lines} == {request}


def test_copy_has_a_line_for_its_source(s3: Any) -> None:
    s3.put_object(Bucket="photos", Key="source", Body=b"123")
    s3.copy_object(Bucket="logs", Key="other", CopySource="photos/source")
    s3.copy_object(Bucket="photos", Key="copy", CopySource="photos/source")
    source = wait_for_line(s3, lambda line: line["operation"] == "REST.COPY.OBJECT_GET", prefix="log/")
    assert source["bucket"] == "photos"
    assert source["key"] == "source"
    assert source["size"] == "3"
    copy = wait_for_line(s3, lambda line: line["operation"] == "REST.COPY.OBJECT", prefix="log/")
    assert copy["bucket"] == "photos"
    assert copy["key"] == "copy"
    assert copy["size"] == "3"


@pytest.mark.full
def test_form_upload_is_logged_as_a_write_of_its_object(s3: Any) -> None:
    form = s3.generate_presigned_post("photos", "form")
    reply = httpx.post(form["url"], data=form["fields"], files={"file": b"12345"}, trust_env=False)
    assert reply.status_code == 204
    line = wait_for_line(s3, lambda line: line["key"] == "form")
    assert line["operation"] == "REST.POST.OBJECT"
    assert line["size"] == "5"


def test_partitioned_names_have_account_region_bucket_and_date(s3: Any) -> None:
    """Wire trap 155"""
    enable(s3, TargetObjectKeyFormat={"PartitionedPrefix": {"PartitionDateSource": "EventTime"}})
    s3.put_object(Bucket="photos", Key="key")
    wait_for_line(s3, lambda line: line["key"] == "key")
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket="logs")["Contents"]]
    day = r"(\d{4})/(\d\d)/(\d\d)/\1-\2-\3"
    assert any(
        re.fullmatch(rf"log/\d{{12}}/us-east-1/photos/{day}-00-00-00-[0-9A-F]{{16}}", key) for key in keys
    )


def test_names_have_prefix_and_time(s3: Any) -> None:
    """Wire trap 155"""
    s3.get_bucket_logging(Bucket="photos")
    wait_for_line(s3, lambda line: line["operation"] == "REST.GET.LOGGING_STATUS")
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket="logs")["Contents"]]
    assert any(re.fullmatch(r"log/\d{4}(-\d\d){5}-[0-9A-F]{16}", key) for key in keys)


def test_bucket_that_logs_into_itself_does_not_log_these_writes(s3: Any) -> None:
    """Wire trap 139"""
    enable(s3, "logs", "logs", "own/")
    s3.put_object(Bucket="logs", Key="of-a-client")
    wait_for_line(s3, lambda line: line["key"] == "of-a-client", prefix="own/")
    s3.put_object(Bucket="logs", Key="last")
    wait_for_line(s3, lambda line: line["key"] == "last", prefix="own/")
    written = {line["key"] for line in read_log(s3, prefix="own/") if line["operation"] == "REST.PUT.OBJECT"}
    assert written == {"of-a-client", "last"}


def test_empty_status_turns_the_log_off(s3: Any) -> None:
    """Wire trap 136"""
    s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={})
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket="photos")
    s3.put_object(Bucket="photos", Key="unseen")
    s3.put_object(Bucket="logs", Key="unseen")
    enable(s3)
    s3.put_object(Bucket="photos", Key="seen")
    wait_for_line(s3, lambda line: line["key"] == "seen")
    lines = read_log(s3, prefix="log/")
    assert "unseen" not in {line["key"] for line in lines}
    assert "REST.PUT.LOGGING_STATUS" in {
        line["operation"] for line in lines
    }  # the request that turned it off


def test_grants_become_the_acl_of_log_objects(s3: Any) -> None:
    group = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
    enable(s3, TargetGrants=[{"Grantee": {"Type": "Group", "URI": group}, "Permission": "READ"}])
    returned = s3.get_bucket_logging(Bucket="photos")["LoggingEnabled"]
    assert returned["TargetGrants"] == [{"Grantee": {"Type": "Group", "URI": group}, "Permission": "READ"}]
    s3.put_object(Bucket="photos", Key="key")
    wait_for_line(s3, lambda line: line["key"] == "key")
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket="logs")["Contents"]]
    grants = [one for key in keys for one in s3.get_object_acl(Bucket="logs", Key=key)["Grants"]]
    assert (group, "READ") in {(one["Grantee"].get("URI"), one["Permission"]) for one in grants}


def test_target_of_another_account_is_refused(s3: Any, server: Server) -> None:
    """Wire trap 135: with the same error as for a missing bucket."""
    client(server, key="other", secret="other").create_bucket(Bucket="theirs")
    for target in ("theirs", "missing"):
        with pytest.raises(ClientError) as caught:
            enable(s3, target=target)
        assert caught.value.response["Error"]["Code"] == "InvalidTargetBucketForLogging"
        assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 400
    client(server, key="other", secret="other").delete_bucket(Bucket="theirs")


def test_user_needs_the_right_to_write_into_the_target(s3: Any, server: Server) -> None:
    """Users must not be able to fill buckets that they cannot use."""
    iam = client(server, "iam")
    iam.create_user(UserName="ann")
    key = iam.create_access_key(UserName="ann")["AccessKey"]
    ann = client(server, key=key["AccessKeyId"], secret=key["SecretAccessKey"])

    def allow(*statements: tuple[str, str]) -> None:
        entries = [
            {"Effect": "Allow", "Action": f"s3:{a}", "Resource": f"arn:aws:s3:::{r}"} for a, r in statements
        ]
        document = json.dumps({"Version": "2012-10-17", "Statement": entries})
        iam.put_user_policy(UserName="ann", PolicyName="logs", PolicyDocument=document)

    allow(("PutBucketLogging", "photos"), ("PutObject", "logs/theirs/*"))
    with pytest.raises(ClientError) as caught:
        enable(ann)
    assert caught.value.response["Error"]["Code"] == "InvalidTargetBucketForLogging"
    allow(("PutBucketLogging", "photos"), ("PutObject", "logs/log/*"))
    enable(ann)


REFUSED: list[tuple[str, dict[str, Any]]] = [
    ("KeyTooLongError", {"prefix": "p" * 1000}),
    ("MalformedXML", {"TargetObjectKeyFormat": {}}),
    ("MalformedXML", {"TargetObjectKeyFormat": {"PartitionedPrefix": {"PartitionDateSource": "Never"}}}),
    (
        "MalformedXML",
        {"TargetGrants": [{"Grantee": {"Type": "Group", "URI": "x"}, "Permission": "READ_ACP"}]},
    ),
    ("InvalidArgument", {"TargetGrants": [{"Grantee": {"Type": "Group", "URI": "x"}, "Permission": "READ"}]}),
]


@pytest.mark.parametrize(("code", "options"), REFUSED)
def test_wrong_configuration_is_refused(s3: Any, code: str, options: dict[str, Any]) -> None:
    with pytest.raises(ClientError) as caught:
        enable(s3, **options)
    assert caught.value.response["Error"]["Code"] == code
    assert s3.get_bucket_logging(Bucket="photos")["LoggingEnabled"]["TargetPrefix"] == "log/"
