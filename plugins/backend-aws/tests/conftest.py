import functools
import itertools
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import ExitStack
from typing import Any

import boto3
import pytest
from bleepstore.storage import Blob
from bleepstore_backend_aws import names, preconditions
from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.client import Upstream
from bleepstore_backend_aws.settings import AwsSettings

from tests.support.emulators import native_writes
from tests.support.emulators.aws import BUCKET, KEYS, UPSTREAMS, Endpoint, settings

_numbers = itertools.count(1)
_honoured: dict[str, preconditions.Honoured] = {}
_session = functools.cache(boto3.Session)


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use the test credentials."""
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, calls may wait longer for a free thread."""
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", 120.0)


@pytest.fixture(scope="session")
def started(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[[str], Endpoint]]:
    """Start an upstream by its name, once."""
    endpoints: dict[str, Endpoint] = {}
    with ExitStack() as stack:

        def start(name: str) -> Endpoint:
            if name not in endpoints:
                endpoint = stack.enter_context(UPSTREAMS[name](tmp_path_factory.mktemp(name) / "server"))
                endpoint.client().create_bucket(Bucket=BUCKET)
                endpoints[name] = endpoint
            return endpoints[name]

        start("bleepstore")  # here, so that it does not count as the own process of a test
        yield start


@pytest.fixture
def upstream_name() -> str:
    """The name of the upstream that a test uses."""
    return "bleepstore"


@pytest.fixture
def endpoint(upstream_name: str, started: Callable[[str], Endpoint]) -> Endpoint:
    """The upstream of a test."""
    return started(upstream_name)


@pytest.fixture
def prefix() -> str:
    """A new prefix in the bucket for each test."""
    return f"some/where/{next(_numbers)}"


@pytest.fixture
def make(endpoint: Endpoint, upstream_name: str, prefix: str) -> Callable[..., AwsBackend]:
    """Create a backend that is not started."""

    def make(**more: object) -> AwsBackend:
        section = {"bucket": BUCKET, "prefix": prefix, **settings(endpoint, upstream_name), **more}
        return AwsBackend(AwsSettings(**section))

    return make


@pytest.fixture
def quick_start(upstream_name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Share one SDK session and one test of preconditions, to save time. ``test_start.py`` tests both."""

    def probe(upstream: Upstream) -> preconditions.Honoured:
        if upstream_name not in _honoured:
            _honoured[upstream_name] = preconditions.probe(upstream)
        return _honoured[upstream_name]

    monkeypatch.setattr("bleepstore_backend_aws.backend.probe", probe)
    monkeypatch.setattr("bleepstore_backend_aws.client.boto3.Session", _session)


@pytest.fixture
async def storage(make: Callable[..., AwsBackend], quick_start: None) -> AsyncIterator[AwsBackend]:
    """A started backend."""
    from bleepstore.testing.storage import STORE

    storage = make()
    await storage.start(STORE, fresh=True)
    yield storage
    await storage.stop()


@pytest.fixture
def read(storage: AwsBackend) -> Callable[..., Awaitable[bytes]]:
    """Read a span."""

    async def read(blob: Blob, start: int = 0, length: int | None = None) -> bytes:
        return await native_writes.read(storage, blob, start, length)

    return read


@pytest.fixture
def upstream(endpoint: Endpoint, prefix: str) -> Callable[..., dict[str, Any]]:
    """Read an object with the SDK of the cloud."""

    def get(name: str) -> dict[str, Any]:
        answer = endpoint.client().get_object(Bucket=BUCKET, Key=f"{prefix}/{name}")
        return {**answer, "Body": answer["Body"].read()}

    return get


@pytest.fixture
def uploads(storage: AwsBackend) -> Callable[[], list[str]]:
    """Ids of multipart uploads, and keys of their records."""

    def found() -> list[str]:
        place = {"Bucket": storage.upstream.bucket, "Prefix": storage.upstream.prefix}
        client = storage.upstream.client
        uploads = client.list_multipart_uploads(**place).get("Uploads", ())
        objects = client.list_objects_v2(**place).get("Contents", ())
        return [u["UploadId"] for u in uploads] + [o["Key"] for o in objects if names.WRITES in o["Key"]]

    return found
