"""Setups in the shapes of known projects run with only the image changed, and serve their first requests.

``setup_files.py`` runs the files of ``setups/``. All rounds also start each setup a second time.
"""

import io
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

import boto3
import httpx
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.features.from_minio.setup_files import FOLDER, Setup
from tests.protocol.clients.session_policies import lakekeeper as folder_policy
from tests.support.runs.chance import rounds
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]
ORIGIN = "https://app.example"


@dataclass
class Server:
    url: str
    ca: str | None

    def client(self, *keys: str, region: str = "us-east-1", service: str = "s3") -> Any:
        """``keys``: the access key, the secret key, and perhaps a session token."""
        config = Config(signature_version="s3v4" if service == "s3" else "v4", parameter_validation=False)
        return boto3.client(
            service, region, None, True, self.ca and str(self.ca), self.url, *keys, config=config
        )

    def minio(self, access_key: str, secret_key: str) -> Any:
        """MinIO's library for Python sends the requests of its library for Go."""
        from minio import Minio

        return Minio(self.url.removeprefix("http://"), access_key, secret_key, secure=False)


def read(s3: Any, bucket: str, key: str, **options: Any) -> bytes:
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def refusal(call: Callable[..., Any], **arguments: Any) -> str:
    with pytest.raises(ClientError) as raised:
        call(**arguments)
    return raised.value.response["Error"]["Code"]


def upload_from_browser(url: str, content: bytes, **headers: str) -> httpx.Response:
    asked = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": ",".join(headers)}
    preflight = httpx.options(url, headers={"Origin": ORIGIN, **asked})
    assert preflight.headers["Access-Control-Allow-Origin"] in (ORIGIN, "*")
    reply = httpx.put(url, content=content, headers={"Origin": ORIGIN, **headers})
    assert reply.status_code == 200
    assert reply.headers["Access-Control-Allow-Origin"] in (ORIGIN, "*")
    return reply


def milvus(server: Server) -> None:
    client = server.minio("minioadmin", "minioadmin")
    key = "files/insert_log/4511/4512/100/1"
    if not client.bucket_exists("a-bucket"):
        client.make_bucket("a-bucket")
    client.put_object("a-bucket", key, io.BytesIO(b"vectors"), 7)
    assert [entry.object_name for entry in client.list_objects("a-bucket", "files/", recursive=True)] == [key]
    assert read(server.client("minioadmin", "minioadmin"), "a-bucket", key, Range="bytes=3-") == b"tors"
    client.remove_object("a-bucket", key)


def loki(server: Server) -> None:
    s3 = server.client("logs", "the-secret-of-logs", region="dummy")
    chunk = "tenant/5f1c/18f2a:18f2b:9c0d"
    assert s3.list_objects_v2(Bucket="rules", Prefix="rules/")["KeyCount"] == 0
    assert refusal(s3.get_object, Bucket="chunks", Key="cluster_seed.json") == "NoSuchKey"
    for key in (chunk, "index/index_20000/1.tsdb.gz"):
        s3.put_object(Bucket="chunks", Key=key, Body=b"lines", StorageClass="STANDARD")
    tables = s3.list_objects_v2(Bucket="chunks", Prefix="index/", Delimiter="/")["CommonPrefixes"]
    assert read(s3, "chunks", chunk) == b"lines"
    assert tables == [{"Prefix": "index/index_20000/"}]


def sail(server: Server) -> None:
    """Flysystem sends an ACL with each upload, and reads it before a copy. MinIO publishes nothing."""
    s3 = server.client("shop", "password")
    if not s3.list_buckets()["Buckets"]:
        s3.create_bucket(Bucket="local")
    s3.put_object(Bucket="local", Key="avatars/1.png", Body=b"face", ACL="public-read")
    assert httpx.get(f"{server.url}/local/avatars/1.png").status_code == 403
    assert s3.get_object_acl(Bucket="local", Key="avatars/1.png")["Grants"]
    s3.copy_object(Bucket="local", Key="avatars/2.png", CopySource="local/avatars/1.png", ACL="private")
    url = s3.generate_presigned_url("get_object", {"Bucket": "local", "Key": "avatars/2.png"})
    assert httpx.get(url).content == b"face"


def plane(server: Server) -> None:
    s3 = server.client("tickets", "the-secret-of-tickets")
    key = "workspace/3f2a-Größe.png"
    s3.head_bucket(Bucket="uploads")
    fields = {"Content-Type": "image/png"}
    form = s3.generate_presigned_post("uploads", key, fields, [fields, ["content-length-range", 1, 5]])
    assert httpx.post(form["url"], data=form["fields"], files={"file": b"image"}).status_code == 204
    assert s3.head_object(Bucket="uploads", Key=key)["ContentType"] == "image/png"
    disposition = f"attachment; filename*=UTF-8''{quote('Größe.png')}"
    parameters = {"Bucket": "uploads", "Key": key, "ResponseContentDisposition": disposition}
    reply = httpx.get(s3.generate_presigned_url("get_object", parameters))
    assert reply.content == b"image"
    assert reply.headers["Content-Disposition"] == disposition


def overleaf(server: Server) -> None:
    s3 = server.client("HISTORY_OF_PAPERS_S3_ACCESS_KEY_ID", "SECRET_OF_HISTORY")
    blob = {"Bucket": "blobs", "Key": "123/dek"}
    customer_key = {"SSECustomerAlgorithm": "AES256"}
    customer_key["SSECustomerKey"] = "k" * 32
    assert refusal(s3.get_object, **blob, **customer_key) == "NoSuchKey"
    s3.put_object(**blob, **customer_key, Body=b"key", IfNoneMatch="*")
    assert refusal(s3.put_object, **blob, **customer_key, IfNoneMatch="*") == "PreconditionFailed"
    assert read(s3, "blobs", "123/dek", **customer_key) == b"key"
    assert refusal(s3.put_object, Bucket="templates", Key="other") == "AccessDenied"
    assert "Errors" not in s3.delete_objects(Bucket="blobs", Delete={"Objects": [{"Key": "123/dek"}]})


def argo(server: Server) -> None:
    client = server.minio("workflows", "password")
    key = "hello-x7k2p/hello-x7k2p/main.log"
    wait_for(lambda: [bucket.name for bucket in client.list_buckets()] == ["archive", "artifacts"], "buckets")
    client.put_object("artifacts", key, io.BytesIO(b"hello"), 5)
    assert client.stat_object("artifacts", key).size == 5
    assert [entry.object_name for entry in client.list_objects("artifacts")] == ["hello-x7k2p/"]


def ente(server: Server) -> None:
    s3 = server.client("photos", "the+secret/of=photos", region="eu-central-2")
    wait_for(lambda: len(s3.list_buckets()["Buckets"]) == 2, "buckets")
    video = {"Bucket": "hot-copies", "Key": "1580559962386438/9d1c"}
    video["UploadId"] = s3.create_multipart_upload(**video)["UploadId"]
    reply = upload_from_browser(
        s3.generate_presigned_url("upload_part", {**video, "PartNumber": 1}), b"video"
    )
    assert "etag" in reply.headers["Access-Control-Expose-Headers"].lower()
    parts = f"<Part><PartNumber>1</PartNumber><ETag>{reply.headers['ETag']}</ETag></Part>"
    url = s3.generate_presigned_url("complete_multipart_upload", video)
    httpx.post(url, content=f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").raise_for_status()
    assert read(s3, "hot-copies", video["Key"]) == b"video"


def lobechat(server: Server) -> None:
    """The bucket has a public prefix. Uploads to other prefixes stay private in spite of their ACL."""
    s3 = server.client("chat", "the-secret-of-chat")
    wait_for(lambda: httpx.get(f"{server.url}/chat?prefix=files/").status_code == 200, "the policy")
    for key, status in (("files/486/a.png", 200), ("exports/a.json", 403)):
        url = s3.generate_presigned_url("put_object", {"Bucket": "chat", "Key": key, "ACL": "public-read"})
        upload_from_browser(url, b"image", **{"x-amz-acl": "public-read", "content-type": "image/png"})
        assert httpx.get(f"{server.url}/chat/{key}").status_code == status


def lakekeeper(server: Server) -> None:
    """The catalog tests a new warehouse with temporary credentials for one folder. It names no role."""
    sts = server.client("catalog", "the-secret-of-catalog", region="local-01", service="sts")
    policy = folder_policy("tables", "warehouse/table")
    session = sts.assume_role(RoleSessionName="iceberg", Policy=policy, DurationSeconds=3600)["Credentials"]
    s3 = server.client(
        *map(session.get, ("AccessKeyId", "SecretAccessKey", "SessionToken")), region="local-01"
    )
    key = "warehouse/table/metadata/00000.gz.metadata.json"
    s3.put_object(Bucket="tables", Key=key, Body=b"{}")
    assert read(s3, "tables", key) == b"{}"
    assert s3.list_objects_v2(Bucket="tables", Prefix="warehouse/table/")["KeyCount"] == 1
    assert refusal(s3.put_object, Bucket="tables", Key="warehouse/other/file") == "AccessDenied"
    s3.delete_object(Bucket="tables", Key=key)


APPLICATIONS = (milvus, loki, sail, plane, overleaf, argo, ente, lobechat, lakekeeper)


@pytest.mark.parametrize(
    "application",
    [pytest.param(each, marks=[pytest.mark.ci] if each is lobechat else []) for each in APPLICATIONS],
)
def test_setup_serves_its_application(tmp_path, application):
    assert {each.__name__ for each in APPLICATIONS} == {path.stem for path in FOLDER.iterdir()}
    setup = Setup(application.__name__, tmp_path)
    for _ in range(rounds(1, 2)):
        with setup.up():
            application(Server(setup.container.url, setup.ca))
        assert "Traceback" not in setup.container.stderr.read_text()
