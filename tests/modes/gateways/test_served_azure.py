"""A served container with things that only Azure has, such as directory stubs, snapshots and leases."""

import pytest
from azure.storage.blob import BlobServiceClient, ContainerClient, ContentSettings
from botocore.exceptions import ClientError

from tests.modes.gateways.foreign import Held
from tests.modes.gateways.used_buckets import AZURE, MARKER, keys_of, refusal, status_code, status_of
from tests.support.emulators import faulty_http
from tests.support.emulators.azure_namespace import with_directories
from tests.support.emulators.upstreams import BUCKET
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.parametrize("emulator", [AZURE], indirect=True)]

FOLDER = {"hdi_isfolder": "true"}
THEIRS = {"Bucket": BUCKET, "Key": "theirs"}
NOT_ALLOWED = faulty_http.refused(
    403, "AuthorizationPermissionMismatch", x_ms_error_code="AuthorizationPermissionMismatch"
)
WRONG_MD5 = ContentSettings(content_md5=bytearray(16))


def put_with_folder_metadata(used, name, body=b""):
    used.cloud.put(used.prefix + name, Held(body, "application/octet-stream", metadata=FOLDER))


@pytest.fixture
def proxy(used):
    with faulty_http.faulty(used.endpoint) as faults:
        yield faults


@pytest.fixture
def blob(used):
    """The other program's client for the key ``theirs``."""
    connection = used.upstream.environ["AZURE_STORAGE_CONNECTION_STRING"]
    with BlobServiceClient.from_connection_string(connection) as service:
        yield service.get_blob_client(BUCKET, used.prefix + "theirs")


def test_directory_stub_is_named_but_not_served(used):
    put_with_folder_metadata(used, "dataset")
    put_with_folder_metadata(used, "marker/")
    put_with_folder_metadata(used, "has data", b"data")
    used.put("dataset/part-0.parquet")
    server = used.served("--read-only").start()

    assert status_code(server.s3.head_object, Bucket=BUCKET, Key="dataset") == 404
    assert keys_of(server) == {"dataset/part-0.parquet", "marker/", "has data"}
    assert "hdi_isfolder" in server.run("rescan", status=1)


def test_write_over_a_directory_stub_gets_400(used):
    put_with_folder_metadata(used, "dataset")
    used.put("source")
    s3 = used.served().start().s3
    at = {"Bucket": BUCKET, "Key": "dataset"}

    assert status_code(s3.put_object, **at, Body=b"ours") == 400
    assert status_code(s3.copy_object, **at, CopySource=f"{BUCKET}/source") == 400
    assert used.cloud.get(used.prefix + "dataset").metadata == FOLDER


def test_write_that_would_become_a_directory_stub_gets_400(used):
    s3 = used.served().start().s3
    at = {"Bucket": BUCKET, "Key": "dataset", "Metadata": FOLDER}

    assert status_code(s3.put_object, **at) == 400
    assert status_code(s3.create_multipart_upload, **at) == 400
    assert "dataset" not in used.names()


def test_gateway_with_many_buckets_keeps_objects_with_folder_metadata(used):
    s3 = used.gateway().start().s3
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key="dataset", Metadata=FOLDER)
    assert s3.get_object(Bucket=BUCKET, Key="dataset")["Metadata"] == FOLDER


def test_hierarchical_namespace_can_only_be_read(used, proxy):
    def report_hierarchical_namespace(request):
        request.answer(200, {"x-ms-is-hns-enabled": "true"})

    proxy.arm(report_hierarchical_namespace, times=100, target="restype=account")
    assert "--read-only" in refusal(used.served(endpoint=proxy.endpoint))
    assert used.names() == set()
    used.served("--read-only", endpoint=proxy.endpoint).start()


@pytest.mark.parametrize("as_bucket", [None, BUCKET])
def test_hierarchical_namespace_is_found_without_the_account_information(used, as_bucket):
    connection = used.upstream.environ["AZURE_STORAGE_CONNECTION_STRING"]
    with (
        ContainerClient.from_connection_string(connection, BUCKET) as container,
        with_directories(used.endpoint, container) as account,
    ):
        account.arm(NOT_ALLOWED, times=100, target="restype=account")
        gateway = used.gateway(as_bucket=as_bucket, endpoint=account.endpoint)
        assert "hierarchical namespace" in refusal(gateway)
        assert "hierarchical namespace" in gateway.run("import", status=2)
    assert used.names() == set()


def test_flat_namespace_is_found_without_the_account_information(used, proxy):
    proxy.arm(NOT_ALLOWED, times=100, target="restype=account")
    used.gateway(endpoint=proxy.endpoint).start()
    assert used.names() == {MARKER}


def test_start_fails_if_an_outage_hides_the_kind_of_namespace(used, proxy):
    proxy.arm(faulty_http.refused(503, "ServerBusy"), times=100, target="restype=account")
    server = used.gateway(as_bucket=BUCKET, endpoint=proxy.endpoint, attempts=1)
    assert "ServerBusy" in refusal(server)


def test_blob_with_an_empty_metadata_value_is_listed(used, blob):
    blob.upload_blob(b"", metadata={"note": ""})
    server = used.served().start()

    assert keys_of(server) == {"theirs"}
    assert server.s3.head_object(**THEIRS)["Metadata"] == {"note": ""}


def test_delete_of_a_blob_with_snapshots_is_refused(used, blob):
    blob.upload_blob(b"backed up")
    blob.create_snapshot()
    s3 = used.served().start().s3

    with pytest.raises(ClientError, match=r"InvalidRequest.*cannot delete.*SnapshotsPresent"):
        s3.delete_object(**THEIRS)
    assert s3.get_object(**THEIRS)["Body"].read() == b"backed up"


def test_write_or_delete_of_a_leased_blob_gets_400(used, blob):
    blob.upload_blob(b"leased")
    blob.acquire_lease()
    s3 = used.served().start().s3

    with pytest.raises(ClientError, match=r"InvalidRequest.*LeaseIdMissing"):
        s3.put_object(**THEIRS, Body=b"ours")
    assert status_code(s3.delete_object, **THEIRS) == 400
    assert s3.get_object(**THEIRS)["Body"].read() == b"leased"


def test_append_blob_is_served_although_its_md5_is_outdated(used, blob):
    blob.create_append_blob(content_settings=WRONG_MD5)
    blob.append_block(b"line")
    s3 = used.served().start().s3

    reply = s3.get_object(**THEIRS)
    assert reply["Body"].read() == b"line"
    assert reply["ETag"].endswith('-1"')


def test_wrong_md5_of_a_block_blob_gets_a_remedy_that_keeps_the_data(used, blob):
    blob.upload_blob(b"intact")
    blob.set_http_headers(WRONG_MD5)
    server = used.served().start()
    assert status_code(server.s3.get_object, **THEIRS) == 500
    problems = wait_for(
        lambda: [one for one in status_of(server)["problems"] if one["kind"] == "damaged-object"]
    )
    assert "Content-MD5" in problems[0]["remedy"]

    blob.set_http_headers(ContentSettings(content_type="text/plain"))
    assert server.s3.get_object(**THEIRS)["Body"].read() == b"intact"
