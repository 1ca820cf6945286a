"""The fixtures of the kit: clients for the tested server, and buckets that are deleted after each test.

A ``conftest.py`` imports all of them, as in ``tests/e2e``. Override ``target`` to select the server,
or ``endpoint`` to start one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any
from urllib.parse import urlsplit

import pytest
from botocore.exceptions import ClientError

from bleepstore_testing.kits.s3.buckets import Ledger, connect, create, open_to_acls, remove
from bleepstore_testing.kits.s3.expectations import fetch
from bleepstore_testing.kits.s3.target import Account, Target

__all__ = [
    "acl_bucket",
    "anonymous",
    "bucket",
    "endpoint",
    "ledger",
    "make_acl_bucket",
    "make_bucket",
    "make_client",
    "new_name",
    "one_region",
    "other",
    "s3",
    "target",
    "unprivileged",
    "virtual",
]

TARGET = pytest.StashKey[Target]()
"""The target of ``run``. Without it, environment variables select the server."""
LEDGER = pytest.StashKey[Ledger]()

Client = Any
MakeBucket = Callable[..., str]


@pytest.fixture(scope="session")
def target(pytestconfig: pytest.Config) -> Target:
    """The tested server and the accounts of the tests."""
    return pytestconfig.stash.get(TARGET, None) or Target.from_environment()


@pytest.fixture(scope="session")
def endpoint(target: Target) -> str:
    """The URL of the server, without a slash at the end."""
    assert target.url, "set BLEEPSTORE_ENDPOINT, or override the fixture `target` or `endpoint`"
    return target.url.rstrip("/")


@pytest.fixture(scope="session")
def ledger(pytestconfig: pytest.Config) -> Ledger:
    """The buckets that this run has created."""
    return pytestconfig.stash.setdefault(LEDGER, Ledger())


@pytest.fixture(scope="session")
def make_client(endpoint: str, target: Target, ledger: Ledger) -> Callable[..., Client]:
    """A function ``(account=None, **config)`` that creates a client, by default for the first account."""

    def make(account: Account | None = None, **options: Any) -> Client:
        return ledger.watch(connect(endpoint, target, account or target.first, **options))

    return make


@pytest.fixture(scope="session")
def s3(make_client: Callable[..., Client]) -> Client:
    """A client with the first account."""
    return make_client()


@pytest.fixture(scope="session")
def other(make_client: Callable[..., Client], target: Target) -> Client:
    """A client with the second account."""
    if target.second is None:
        pytest.skip(NO_SECOND)
    return make_client(target.second)


NO_SECOND = "needs a second account on the server"


@pytest.fixture(scope="session")
def anonymous(endpoint: str, target: Target) -> Client:
    """A client that does not sign its requests."""
    return connect(endpoint, target, None)


@pytest.fixture
def unprivileged(s3: Client, other: Client, make_bucket: MakeBucket) -> None:
    """Skip the test if the first account has permissions to buckets of others, unlike all accounts of AWS."""
    try:
        s3.head_bucket(Bucket=make_bucket(other))
    except ClientError:
        return
    pytest.skip("the root account administers the server: test with two others")


@pytest.fixture(scope="session")
def one_region(endpoint: str, target: Target) -> None:
    """Skip the test if the server accepts signatures for any region, as many servers outside AWS do."""
    elsewhere = connect(endpoint, replace(target, region="eu-south-2"), target.first)
    absent = {"Bucket": target.new_name(), "Key": "k"}
    if fetch(elsewhere.generate_presigned_url("get_object", absent)).status == 404:
        pytest.skip("the server accepts signatures for any region")


@pytest.fixture
def make_bucket(s3: Client, target: Target) -> Iterator[MakeBucket]:
    """A function ``(client=s3, name=None, **parameters)`` that creates a bucket.

    The bucket is deleted after the test.
    """
    made: list[tuple[Client, str]] = []

    def make(client: Client = s3, name: str | None = None, **parameters: Any) -> str:
        name = name or target.new_name()
        made.append((client, name))
        return create(client, name, target.region, **parameters)

    yield make
    for client, name in made:
        remove(client, name)


@pytest.fixture
def bucket(make_bucket: MakeBucket) -> str:
    """The name of a new bucket."""
    return make_bucket()


@pytest.fixture
def make_acl_bucket(s3: Client, make_bucket: MakeBucket) -> MakeBucket:
    """Create buckets that accept ACLs, including public ones. New buckets on AWS do not."""

    def make(client: Client = s3, **parameters: Any) -> str:
        acl = parameters.pop("ACL", None)
        name = make_bucket(client, ObjectOwnership="ObjectWriter", **parameters)
        open_to_acls(client, name)
        if acl:
            client.put_bucket_acl(Bucket=name, ACL=acl)
        return name

    return make


@pytest.fixture
def acl_bucket(make_acl_bucket: MakeBucket) -> str:
    """The name of a new bucket that accepts ACLs."""
    return make_acl_bucket()


@pytest.fixture
def new_name(target: Target) -> Callable[..., str]:
    """Creates names that no bucket has."""
    return target.new_name


@pytest.fixture(scope="session")
def virtual(endpoint: str, target: Target, ledger: Ledger) -> Client:
    """A client that puts the bucket into the Host header, without needing DNS for this name.

    It signs for ``BUCKET.localhost:PORT`` (or the name in the endpoint) and connects to the endpoint.
    """
    parts = urlsplit(endpoint)
    named = endpoint
    if parts.hostname in ("127.0.0.1", "localhost"):
        named = f"{parts.scheme}://localhost:{parts.port}"
    client = ledger.watch(connect(named, target, target.first, s3={"addressing_style": "virtual"}))

    def connect_to_endpoint(request: Any, **_: Any) -> None:
        signed = urlsplit(request.url)
        request.headers["Host"] = signed.netloc
        request.url = endpoint + request.url.partition(signed.netloc)[2]

    client.meta.events.register("before-send.s3", connect_to_endpoint)
    return client
