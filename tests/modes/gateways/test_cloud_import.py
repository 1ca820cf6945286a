"""``import`` reads a cloud bucket directly, whatever the order of its listings."""

import hashlib
import json
from datetime import UTC, datetime, timedelta

import pytest
from azure.storage.blob import BlobServiceClient, ContentSettings, generate_container_sas

from tests.modes.gateways.foreign import PART, Held
from tests.modes.gateways.used_buckets import AZURE, GOOGLE, MARKER, keys_of
from tests.support.commands import run
from tests.support.emulators import faulty_http
from tests.support.emulators.upstreams import BUCKET
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

KEYS = {"a.csv", "a/x", "Photos/large.jpg"}
LATER = datetime(2099, 1, 1, tzinfo=UTC)

on_google = pytest.mark.parametrize("emulator", [GOOGLE], indirect=True)
on_azure = pytest.mark.parametrize("emulator", [AZURE], indirect=True)
on_both = pytest.mark.parametrize("emulator", [GOOGLE, AZURE], indirect=True)


@pytest.fixture
def proxy(used):
    with faulty_http.faulty(used.endpoint) as faults:
        yield faults
    assert {request.method for request in faults.seen} <= {"GET", "HEAD"}


@pytest.fixture
def local(used, tmp_path):
    server = ServerProcess(tmp_path / "local")
    used.servers.append(server)
    return server


@pytest.fixture
def migrate(used, proxy, local):
    def run_import(*options, status=0, url=used.url, environ=used.upstream.environ):
        command = ("import", local.data, url, "--endpoint", proxy.endpoint, *options)
        return run(*command, status=status, environ=environ)

    return run_import


@pytest.fixture
def container(used):
    connection = used.upstream.environ["AZURE_STORAGE_CONNECTION_STRING"]
    with BlobServiceClient.from_connection_string(connection) as service:
        yield service.get_container_client(BUCKET)


def amend_google(proxy, objects, bucket=None):
    """Add fields that the emulator lacks to its replies. ``objects`` has them by key."""

    def amend(body):
        if not body.startswith(b"{"):
            return body
        reply = json.loads(body)
        if reply.get("kind") == "storage#bucket":
            reply |= bucket or {}
        for item in reply.get("items", [reply]):
            item |= objects.get(item.get("name", "").rpartition("/")[2], {})
        return json.dumps(reply).encode()

    proxy.disarm()
    proxy.arm(faulty_http.said(amend), times=10_000)


def lock_of(s3, key):
    head = s3.head_object(Bucket=BUCKET, Key=key)
    fields = ("ObjectLockMode", "ObjectLockRetainUntilDate", "ObjectLockLegalHoldStatus")
    return [head[field] for field in fields if field in head]


def requests_for_objects(used, proxy):
    paths = (request.target.partition("?")[0] for request in proxy.seen)
    return [path for path in paths if used.prefix.rstrip("/") in path]


@pytest.mark.parametrize("emulator", [GOOGLE, AZURE, "aws(seaweedfs)"], indirect=True)
def test_import_copies_a_bucket_and_writes_nothing_there(used, tmp_path):
    large = Held(bytes(PART + 1), "image/jpeg", metadata={"camera": "x"})
    used.cloud.put(f"{used.prefix}Photos/large.jpg", large)
    used.put("a.csv")
    used.put("a/x")
    local = ServerProcess(tmp_path / "local")
    used.servers.append(local)
    command = (
        "import",
        local.data,
        f"{used.url}/",
        "--into",
        "moved",
        "--endpoint",
        used.endpoint,
        "--verify",
    )

    assert "3 imported" in run(*command, environ=used.upstream.environ)
    assert "3 here already" in run(*command, environ=used.upstream.environ)
    assert used.names() == KEYS
    assert keys_of(local.start(), "moved") == KEYS
    moved = local.s3.get_object(Bucket="moved", Key="Photos/large.jpg")
    assert moved["Body"].read() == large.body
    assert (moved["ContentType"], moved["Metadata"]) == (large.content_type, large.metadata)


@on_azure
def test_import_skips_folders_and_names_what_it_cannot_copy(used, tmp_path):
    used.cloud.put(f"{used.prefix}folder", Held(b"", "text/plain", metadata={"hdi_isfolder": "true"}))
    used.cloud.put(f"{used.prefix}verbose", Held(b"", "text/plain", metadata={"note": "x" * 3000}))
    used.put("Acme Inc./invoice")
    used.put("folder/file")
    command = ("import", tmp_path / "local", used.url, "--endpoint", used.endpoint)
    output = run(*command, environ=used.upstream.environ, status=1)
    for text in ("2 imported", "1 skipped", "incomplete upstream/verbose: ", "Acme Inc./invoice: skipped"):
        assert text in output


@on_google
def test_gateway_does_not_import_its_own_place(used):
    gateway = used.gateway().start()
    gateway.stop()
    assert "into itself" in gateway.run("import", then=[used.url, "--endpoint", used.endpoint], status=2)


@on_google
def test_object_without_an_md5_is_verified_and_compared_by_its_crc(used, proxy, migrate):
    used.put("composite")
    used.put("kms")
    key = {"kmsKeyName": "projects/p/locations/l/keyRings/r/cryptoKeys/k", "md5Hash": "A" * 22 + "=="}
    amend_google(proxy, {"composite": {"md5Hash": None, "crc32c": "AAAAAA=="}, "kms": key})
    output = migrate(status=1)
    assert "damaged upstream/composite: the data does not match the CRC32C" in output
    assert "1 imported" in output

    amend_google(proxy, {"composite": {"md5Hash": None}, "kms": key})
    assert "not copied *: permissions" in migrate()
    proxy.seen.clear()
    assert "are identical: 2 objects" in migrate("--verify")
    assert requests_for_objects(used, proxy) == []

    # With another URL for the same place, the record does not apply.
    assert "are identical: 2 objects" in migrate("--verify", url=used.url.replace("/used", "//used"))
    assert not any("alt=media" in request.target for request in proxy.seen)


@on_azure
def test_content_md5_of_azure_is_no_proof(used, proxy, migrate, local, container):
    stale = ContentSettings(content_md5=bytearray(hashlib.md5(b"before").digest()))
    used.put("a", b"before")
    blob = container.get_blob_client(f"{used.prefix}a")
    blob.set_http_headers(stale)
    proxy.arm(faulty_http.said(lambda _: b"broken"), target=f"{used.prefix}a", header="x-ms-range")
    assert "damaged in transit" in migrate(status=1)
    migrate()

    used.put("a", b"after!")
    blob.set_http_headers(stale)
    without_record = used.url.replace("/used", "//used")
    assert "changed upstream/a" in migrate("--verify", url=without_record, status=1)
    assert "wrong MD5 upstream/a" in migrate("--overwrite", "--verify")
    assert local.start().s3.get_object(Bucket=BUCKET, Key="a")["Body"].read() == b"after!"


@on_google
def test_locks_of_google_are_copied_or_named(used, proxy, migrate, local):
    later = "2099-01-01T00:00:00Z"
    locks = {
        "temporary": {"temporaryHold": True},
        "event": {"eventBasedHold": True},
        "locked": {"retention": {"mode": "Locked", "retainUntilTime": later}},
        "unlocked": {"retention": {"mode": "Unlocked", "retainUntilTime": later}},
        "policy": {"retentionExpirationTime": later},
        "expired": {"retentionExpirationTime": "2001-01-01T00:00:00.000Z"},
    }
    for key in locks:
        used.put(key)
    amend_google(proxy, locks, {"retentionPolicy": {"isLocked": True, "retentionPeriod": "1"}})
    s3 = local.start().s3
    assert "5 incomplete" in migrate("--into", "plain", status=1)

    s3.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
    migrate()
    assert {key: lock_of(s3, key) for key in locks} == {
        "temporary": ["ON"],
        "event": ["ON"],
        "locked": ["COMPLIANCE", LATER],
        "unlocked": ["GOVERNANCE", LATER],
        "policy": ["COMPLIANCE", LATER],
        "expired": [],
    }


@on_azure
def test_locks_of_azure_are_copied_or_named(used, proxy, migrate, local):
    policy = (
        b"<ImmutabilityPolicyUntilDate>Thu, 01 Jan 2099 00:00:00 GMT</ImmutabilityPolicyUntilDate>"
        b"<ImmutabilityPolicyMode>locked</ImmutabilityPolicyMode></Properties>"
    )
    used.put("a")
    s3 = local.start().s3
    s3.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
    add_policy = faulty_http.said(lambda body: body.replace(b"</Properties>", policy))
    proxy.arm(add_policy, times=10_000, target="immutabilitypolicy")
    migrate()
    assert lock_of(s3, "a") == ["COMPLIANCE", LATER]

    of_container = faulty_http.said(x_ms_has_legal_hold="true", x_ms_has_immutability_policy="true")
    proxy.arm(of_container, times=10_000, target="restype=container")
    assert "not copied upstream: immutability policy of the container" in migrate("--overwrite", status=1)
    assert lock_of(s3, "a") == ["COMPLIANCE", LATER, "ON"]


@on_azure
def test_index_tags_are_copied_or_named(used, proxy, migrate, local, container):
    used.put("a")
    blob = container.get_blob_client(f"{used.prefix}a")
    blob.set_blob_tags({"state": "new"})
    migrate()
    blob.set_blob_tags({"state": "done"})
    assert "1 imported" in migrate("--overwrite")
    proxy.seen.clear()
    migrate("--overwrite", "--delete", "--verify")
    assert requests_for_objects(used, proxy) == []
    tags = local.start().s3.get_object_tagging(Bucket=BUCKET, Key="a")["TagSet"]
    assert tags == [{"Key": "state", "Value": "done"}]

    denied = faulty_http.refused(403, "AuthorizationPermissionMismatch")
    proxy.arm(denied, times=10_000, target="tags")
    assert "incomplete other/a: its index tags" in migrate("--into", "other", status=1)


@on_google
def test_altered_metadata_is_named(used, proxy, migrate):
    used.put("a")
    odd = {
        "metadata": {"Owner": "x", "owner": "y", "two words": "z"},
        "cacheControl": "no-cache\r\n",
        "customTime": "2020-01-01T00:00:00Z",
    }
    amend_google(proxy, {"a": odd})
    output = migrate(status=1)
    for text in ("1 imported", ": Owner, owner", ": two words", ": cache-control", "Custom-Time"):
        assert text in output


@on_both
def test_private_folder_is_skipped_only_if_it_belongs_to_a_gateway(used, migrate):
    used.put(f"gate/{MARKER}", b"0123-abcd 1\n")
    used.put("gate/.bleepstore/staging/x")
    used.put(".bleepstore/mine")
    output = migrate(status=1)
    assert "skipped upstream/gate/.bleepstore/: " in output
    assert "unusable upstream/.bleepstore/mine: " in output
    assert "imported" not in output


@on_both
def test_copy_is_deleted_only_if_the_service_itself_misses_the_object(used, proxy, migrate, local):
    used.put("stays")
    used.put("gone")
    migrate()
    used.remove("gone")
    s3 = local.start().s3
    s3.put_object(Bucket=BUCKET, Key=MARKER)
    for status in (403, 404):
        proxy.arm(faulty_http.refused(status), times=10_000, target="/gone")
        output = migrate("--delete", status=1)
        assert "upstream/gone: the source does not list it, but its absence cannot be confirmed" in output
        proxy.disarm()

    assert f"upstream/{MARKER}: the source does not have it" in migrate("--delete", status=1)
    assert keys_of(local) == {"stays", MARKER}


@on_azure
@pytest.mark.parametrize("says_so", [True, False])
def test_key_with_two_slashes_does_not_get_another_blob(used, proxy, migrate, local, container, says_so):
    def as_hierarchical(request):
        if "tags" in request.target or "legalhold" in request.target:
            request.answer(*faulty_http.error_of(400, "InvalidQueryParameterValue"))
            return
        request.target = request.target.replace("a//b", "a/b")
        faulty_http.said(**{"x_ms_is_hns_enabled": "true"} if says_so else {})(request)

    used.put("a/b")
    s3 = local.start().s3
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key="a//b", Body=b"ours")
    proxy.arm(as_hierarchical, times=10_000)
    # Unlike a key, a signature stays valid if the proxy changes the path.
    signature = generate_container_sas(
        container.account_name,
        BUCKET,
        container.credential.account_key,
        permission="rl",
        expiry=datetime.now(UTC) + timedelta(hours=1),
    )
    environ = {"AZURE_STORAGE_SAS_TOKEN": signature}
    output = migrate("--overwrite", "--delete", environ=environ, status=1)
    assert "extra upstream/a//b" in output
    assert "1 imported" in output
    assert s3.get_object(Bucket=BUCKET, Key="a//b")["Body"].read() == b"ours"
    assert not any(b"sig=" in path.read_bytes() for path in local.data.iterdir() if path.is_file())


@on_both
def test_url_without_objects_is_explained(used, migrate):
    used.put("file")
    assert "is an object, not a folder" in migrate(url=f"{used.url}/file", status=2)
    assert "has no objects" in migrate(url=f"{used.url}/typo")
    assert "secret" not in migrate(url=f"{used.url}?sig=secret", status=2)
