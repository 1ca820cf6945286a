"""Targets that are missing, refuse access, are full or slow, or lose responses."""

import re
import subprocess
import time

import pytest

from tests.faults.backups.saved_store import FILES, files_in
from tests.faults.backups.target_kinds import BUCKET, NO_METADATA_SERVICE, SERVICES, kinds
from tests.faults.disks.conftest import loop_disk  # noqa: F401 - a fixture
from tests.faults.durability.kill_points import before
from tests.support.accounts import FIRST
from tests.support.emulators import azurite, faulty_http
from tests.support.encryption import MIB, content
from tests.support.iam_policies import allow, policy
from tests.support.server import ServerProcess

pytestmark = pytest.mark.full
each_service = pytest.mark.parametrize("service", kinds(*SERVICES), indirect=True)
each_s3 = pytest.mark.parametrize("service", kinds("bleepstore", "minio"), indirect=True)
one_s3 = pytest.mark.parametrize("service", kinds("bleepstore"), indirect=True)
IMPATIENT = {"aws": {"attempts": 1}, "gcp": {"deadline": 1}, "azure": {"attempts": 1}}


def refusals(store):
    """The messages of a command that writes and of one that reads."""
    messages = store.back_up(status=2), store.run("restore", "new", store.url, status=2)
    for message in messages:
        print(message)
        assert f"{store.url}: " in message
        assert not any(word in message for word in ("storage.aws", "storage.gcp", "storage.azure", "served"))
    return messages


@each_service
def test_missing_bucket_is_named(service, store):
    service.receive(store).url = service.new_url().replace(BUCKET, "absent")
    for message in refusals(store):
        assert "absent" in message.removeprefix(f"bleepstore: {store.url}")
        assert "Check the URL" in message


@pytest.mark.parametrize("service", kinds("bleepstore", "minio", "azure"), indirect=True)
def test_wrong_credentials_are_named(service, store):
    wrong = {FIRST.secret_key: "hush" * 10, azurite.KEY: "hush" * 22}
    for name, value in service.receive(store).environ.items():
        store.environ[name] = wrong.get(value) or value.replace(azurite.KEY, wrong[azurite.KEY])
    for message in refusals(store):
        assert re.search("Check the URL.* credentials.* permissions", message)
        assert "hush" not in message


@one_s3
def test_missing_credentials_are_named(service, store):
    service.receive(store).environ = {"AWS_ENDPOINT_URL": service.endpoint, **NO_METADATA_SERVICE}
    assert all("Unable to locate credentials" in message for message in refusals(store))
    store.environ["AWS_PROFILE"] = "absent"
    assert all("backup.aws: The config profile (absent)" in message for message in refusals(store))


@each_service
def test_refused_connection_names_the_address(service, store):
    with faulty_http.closed_port() as port:
        service.receive(store).environ = service.access(f"http://127.0.0.1:{port}/{azurite.ACCOUNT}")
        store.section = IMPATIENT
        assert all(str(port) in message for message in refusals(store))


@one_s3
def test_profile_gives_address_and_keys(service, store, tmp_path):
    keys = f"aws_access_key_id = {FIRST.access_key}\naws_secret_access_key = {FIRST.secret_key}"
    (tmp_path / "config").write_text(f"[profile offsite]\nendpoint_url = {service.endpoint}\n{keys}\n")
    service.receive(store).environ = {"AWS_CONFIG_FILE": str(tmp_path / "config"), **NO_METADATA_SERVICE}
    store.section = {"aws": {"profile": "offsite"}}
    store.back_up()
    assert "points/0000000001" in service.files(store.url)


@one_s3
def test_own_keys_and_address_replace_the_variables(service, store):
    own = {"endpoint_url": service.endpoint, "access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
    with faulty_http.closed_port() as port:
        others = {
            "AWS_ACCESS_KEY_ID": "other",
            "AWS_SECRET_ACCESS_KEY": "other",
            "AWS_SESSION_TOKEN": "other",
        }
        service.receive(store).environ = service.access(f"http://127.0.0.1:{port}") | others
        store.section = {"aws": own}
        store.back_up()
        assert FIRST.secret_key not in store.run("config", "show")
    assert "points/0000000001" in service.files(store.url)


@each_service
def test_reading_commands_and_an_unchanged_run_only_read(service, store):
    service.receive(store).back_up()
    with faulty_http.faulty(service.endpoint) as proxy:
        store.environ = service.access(proxy.endpoint)
        store.back_up()
        store.restore()
        assert {request.method for request in proxy.seen} <= {"GET", "HEAD"}


def test_user_who_may_only_read_restores(store, tmp_path):
    server = ServerProcess(tmp_path / "offsite", buckets=[BUCKET]).start()
    try:
        store.url = f"s3://{BUCKET}/store"
        store.environ = NO_METADATA_SERVICE

        def as_user(name, *actions):
            server.iam.create_user(UserName=name)
            rights = policy(allow("s3:ListBucket", BUCKET), allow([*actions], f"{BUCKET}/store/*"))
            server.iam.put_user_policy(UserName=name, PolicyName="backups", PolicyDocument=rights)
            key = server.iam.create_access_key(UserName=name)["AccessKey"]
            keys = {"access_key": key["AccessKeyId"], "secret_key": key["SecretAccessKey"]}
            store.section = {"aws": {"endpoint_url": server.url, **keys}}

        as_user("writer", "s3:GetObject", "s3:PutObject")
        store.back_up()
        as_user("reader", "s3:GetObject")
        assert store.objects(store.restore()) == FILES
        store.put({"photos/new": b"new"})
        assert re.search("Check the URL.* credentials.* permissions", store.back_up(status=2))
    finally:
        server.kill()


@each_service
def test_lost_response_to_each_write_does_not_fail_the_run(service, store):
    with before(service.endpoint, "", service.forward) as proxy:
        service.receive(store).environ = service.access(proxy.endpoint)
        written = set()
        take = proxy.take
        names = ("owner/store", "blobs/", "bases/", "points/")

        def lose_first_response(request):
            if request.method in ("PUT", "POST"):
                text = request.target + request.body[:500].decode("latin-1")
                for name in {name for name in names if name in text} - written:
                    written.add(name)
                    return faulty_http.lost
            return take(request)

        proxy.take = lose_first_response
        assert store.json("backup", store.data, store.url)["number"] == 1
        assert written == {*names}
        assert store.objects(store.restore()) == FILES


@each_service
def test_upload_may_stall_for_longer_than_that_of_a_gateway(service, store):
    with faulty_http.faulty(service.endpoint) as proxy:
        service.receive(store).environ = service.access(proxy.endpoint)
        store.section = IMPATIENT
        proxy.arm(faulty_http.after(lambda: time.sleep(6)), method="POST" if service.kind == "gcp" else "PUT")
        store.back_up()


@pytest.mark.parametrize("service", kinds("bleepstore", ci=("bleepstore",)), indirect=True)
@pytest.mark.parametrize("answer", ["ignored", "refused"])
def test_service_without_if_none_match_needs_single_writer(service, store, answer):
    def without_precondition(request):
        if answer == "refused":
            return request.answer(*faulty_http.error_of(501, "NotImplemented"))
        key = request.target.removeprefix(f"/{BUCKET}/")
        etag = service.client.put_object(Bucket=BUCKET, Key=key, Body=request.body)["ETag"]
        return request.answer(200, {"etag": etag})

    with faulty_http.faulty(service.endpoint) as proxy:
        proxy.arm(without_precondition, times=1000, header="if-none-match")
        service.receive(store).environ = service.access(proxy.endpoint)
        assert "set backup.aws.conditions: single_writer" in store.back_up(status=2)
        store.section = {"aws": {"conditions": "single_writer"}}
        store.back_up()
        assert store.objects(store.restore()) == FILES


@each_s3
def test_bucket_with_versions_and_a_default_retention_is_a_target(service, store):
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
    service.client.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    service.client.put_object_lock_configuration(
        Bucket="locked", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )
    large = {"photos/film": content(9 * MIB)}
    with faulty_http.faulty(service.endpoint) as proxy:
        store.url = "s3://locked"
        store.environ = service.access(proxy.endpoint)
        store.back_up()
        store.put(large)
        store.back_up()
        assert all("content-md5" in request.headers for request in proxy.seen if request.method == "PUT")
        assert store.objects(store.restore()) == FILES | large


@one_s3
def test_full_bucket_is_named(service, store):
    with faulty_http.faulty(service.endpoint) as proxy:
        service.receive(store).environ = service.access(proxy.endpoint)
        proxy.arm(faulty_http.refused(400, "XMinioAdminBucketQuotaExceeded"), method="PUT", target="blobs/")
        assert "The target is full" in store.back_up(status=2)
        store.back_up()


@pytest.mark.system
def test_full_disk_is_named_and_a_read_only_mount_restores(store, loop_disk):  # noqa: F811 - the fixture
    disk = loop_disk("offsite", 8 * MIB)
    store.url = f"file://{disk.folder}"
    store.back_up()
    saved = files_in(disk.folder)
    store.put({"photos/film": content(9 * MIB)})
    refusal = store.back_up(status=2)
    assert "No space left on device" in refusal
    assert "target is full" in refusal
    assert files_in(disk.folder) == saved
    subprocess.run(["mount", "-o", "remount,ro", disk.folder], check=True)
    assert "Mount the target read-write" in store.back_up(status=2)
    assert store.objects(store.restore()) == FILES
