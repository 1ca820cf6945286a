"""The first and later starts of the backend."""

import json
from collections.abc import Callable, Iterator

import pytest
from bleepstore.storage import BackendFailed, StorageFault, StoreMismatch, Target
from bleepstore.testing.storage import STORE
from bleepstore_backend_aws import uploading
from bleepstore_backend_aws.backend import AwsBackend

from tests.support.emulators.aws import BUCKET, Endpoint
from tests.support.emulators.faulty_http import Faults, Request, faulty, refused

pytestmark = pytest.mark.anyio


@pytest.fixture
def faults(endpoint: Endpoint) -> Iterator[Faults]:
    with faulty(endpoint.url) as faults:
        yield faults


@pytest.fixture
def stored(endpoint: Endpoint, prefix: str) -> Callable[[], dict[str, object]]:
    """The content of the store marker."""

    def stored() -> dict[str, object]:
        answer = endpoint.client().get_object(Bucket=BUCKET, Key=f"{prefix}/.bleepstore/store")
        noted: dict[str, object] = json.loads(answer["Body"].read())
        return noted

    return stored


async def test_preconditions_of_upstream_are_probed_once_and_recorded(
    make: Callable[..., AwsBackend], faults: Faults, stored: Callable[[], dict[str, object]]
) -> None:
    for fresh in (True, False):
        faults.seen.clear()
        storage = make(endpoint_url=faults.endpoint)
        await storage.start(STORE, fresh=fresh)
        await storage.stop()
        assert any("/probes/" in request.target for request in faults.seen) is fresh
    names = ("put", "complete", "copy", "delete", "etags", "folders", "slashes")
    honoured = dict.fromkeys(names, True)
    assert stored() == {"store": STORE, "version": 1, "honoured": honoured}


def ignored(request: Request) -> None:
    """Respond like a service that ignores the precondition."""
    result = {"POST": b"<CompleteMultipartUploadResult/>", "PUT": b""}.get(request.method, b"")
    if "x-amz-copy-source" in request.headers:
        result = b"<CopyObjectResult/>"
    request.answer(200, {"etag": '"0"'}, result)


PROBED = [
    ("PutObject", {"method": "PUT", "header": "if-match"}),
    ("PutObject", {"method": "PUT", "header": "if-none-match"}),
    ("CompleteMultipartUpload", {"method": "POST", "header": "if-match"}),
    ("CompleteMultipartUpload", {"method": "POST", "header": "if-none-match"}),
    ("DeleteObject", {"method": "DELETE", "header": "if-match"}),
]


@pytest.mark.parametrize(("operation", "like"), PROBED)
@pytest.mark.parametrize("how", ["ignored", pytest.param("not built", marks=pytest.mark.full)])
async def test_an_upstream_without_a_precondition_is_refused_by_name(
    make: Callable[..., AwsBackend],
    faults: Faults,
    prefix: str,
    operation: str,
    like: dict[str, str],
    how: str,
) -> None:
    act = ignored if how == "ignored" else refused(501, "NotImplemented")
    faults.arm(act, times=2, target="probes", **like)
    storage = make(endpoint_url=faults.endpoint)
    with pytest.raises(BackendFailed, match=f"preconditions on {operation}:"):
        await storage.start(STORE, fresh=True)
    await storage.stop()


async def test_upkeep_removes_probes_of_a_dead_process(
    make: Callable[..., AwsBackend], endpoint: Endpoint, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    client = endpoint.client()
    begin = {"Bucket": BUCKET, "Prefix": f"{prefix}/.bleepstore/probes/"}
    place = {"Bucket": BUCKET, "Key": f"{prefix}/.bleepstore/probes/tried"}
    client.put_object(**place, Body=b"abc")
    client.create_multipart_upload(**place)
    storage = make()
    await storage.start(STORE, fresh=True)
    await storage.abandoned()
    assert client.list_objects_v2(**begin)["KeyCount"] == 1  # it is new, so another process may use it
    monkeypatch.setattr(uploading, "LEASE_SECONDS", -10.0)
    await storage.abandoned()
    assert client.list_objects_v2(**begin)["KeyCount"] == 0
    assert "Uploads" not in client.list_multipart_uploads(**begin)
    await storage.stop()


async def test_probes_are_removed_without_the_right_to_list_uploads(
    make: Callable[..., AwsBackend],
    endpoint: Endpoint,
    faults: Faults,
    prefix: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(uploading, "LEASE_SECONDS", -10.0)
    place = {"Bucket": BUCKET, "Key": f"{prefix}/.bleepstore/probes/tried"}
    storage = make(endpoint_url=faults.endpoint)
    await storage.start(STORE, fresh=True)
    endpoint.client().put_object(**place, Body=b"abc")
    faults.arm(refused(403, "AccessDenied"), times=100, method="GET", target="?uploads")
    await storage.abandoned()
    await storage.stop()
    assert any("?uploads" in request.target for request in faults.seen)
    assert endpoint.client().list_objects_v2(Bucket=BUCKET, Prefix=place["Key"])["KeyCount"] == 0


@pytest.mark.full
async def test_single_writer_starts_without_conditional_writes(
    make: Callable[..., AwsBackend], faults: Faults, stored: Callable[[], dict[str, object]]
) -> None:
    for header in ("if-match", "if-none-match", "x-amz-copy-source-if-match"):
        faults.arm(ignored, times=100, target="probes", header=header)
    storage = make(endpoint_url=faults.endpoint, conditions="single_writer")
    await storage.start(STORE, fresh=True)
    await storage.stop()
    honoured = {
        "put": False,
        "complete": False,
        "copy": False,
        "delete": False,
        "etags": True,
        "folders": True,
        "slashes": True,
    }
    assert stored()["honoured"] == honoured
    again = make(endpoint_url=faults.endpoint)
    with pytest.raises(BackendFailed, match="PutObject, CompleteMultipartUpload, DeleteObject"):
        await again.start(STORE, fresh=False)
    await again.stop()


@pytest.mark.parametrize(
    ("more", "says"),
    [
        ({"bucket": "nobody-made-this"}, "NoSuchBucket"),
        ({"bucket": "s3://bucket"}, "Invalid bucket name"),
        ({"profile": "nobody"}, "profile"),
    ],
)
async def test_refused_start_names_the_reason(
    make: Callable[..., AwsBackend], more: dict[str, str], says: str
) -> None:
    storage = make(**more)
    with pytest.raises(StorageFault, match=says):
        await storage.start(STORE, fresh=True)
    await storage.stop()


async def test_wrong_and_missing_credentials_are_named_at_start(
    make: Callable[..., AwsBackend], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    storage = make()
    with pytest.raises(BackendFailed, match="SignatureDoesNotMatch"):
        await storage.start(STORE, fresh=True)
    await storage.stop()
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    storage = make()
    with pytest.raises(BackendFailed, match="credentials"):
        await storage.start(STORE, fresh=True)
    await storage.stop()


@pytest.mark.parametrize("content", [b"no json", b'{"store": "another"}'])
async def test_store_of_another_program_is_refused_and_unchanged(
    make: Callable[..., AwsBackend], endpoint: Endpoint, prefix: str, content: bytes
) -> None:
    place = {"Bucket": BUCKET, "Key": f"{prefix}/.bleepstore/store"}
    endpoint.client().put_object(**place, Body=content)
    storage = make()
    with pytest.raises(StoreMismatch):
        await storage.start(STORE, fresh=True)
    await storage.stop()
    assert endpoint.client().get_object(**place)["Body"].read() == content


async def test_objects_that_are_there_already_wait_for_import(
    make: Callable[..., AwsBackend], endpoint: Endpoint, prefix: str
) -> None:
    endpoint.client().put_object(
        Bucket=BUCKET, Key=f"{prefix}/bucket/key", Body=b"there", Metadata={"a": "b"}
    )
    storage = make()
    await storage.start(STORE, fresh=True)
    found = await storage.stat(storage.name_of("bucket", "key"))
    assert found is not None
    assert found.size == 5
    assert found.metadata == {"a": "b"}
    await storage.stop()


@pytest.mark.full
async def test_two_prefixes_of_a_bucket_are_two_stores(make: Callable[..., AwsBackend], prefix: str) -> None:
    stores = [make(prefix=f"{prefix}/{name}/") for name in "ab"]
    for n, storage in enumerate(stores):
        await storage.start(str(n) * 32, fresh=True)
        staged = await storage.stage("f" * 32, target=Target(bucket="bucket", key="key"))
        await staged.write(bytes([n]) * (n + 1))
        await staged.publish(expect="")
    for n, storage in enumerate(stores):
        assert [(o.key, o.size) async for o in storage.objects("bucket")] == [("key", n + 1)]
        await storage.stop()
