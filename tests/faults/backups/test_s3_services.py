"""Stand-ins for S3 services: the limits and locks of Cloudflare R2, policies, and private authorities."""

import time

import pytest
from bleepstore.storage import Target, TokenMismatch
from bleepstore_backend_aws import uploading
from bleepstore_backend_aws.backup_target import AwsBackupTarget
from bleepstore_backend_aws.settings import AwsBackupSettings

from tests.faults.backups.saved_store import FILES
from tests.faults.backups.target_kinds import BUCKET, NO_METADATA_SERVICE, kinds
from tests.support.certificates import Authority
from tests.support.emulators import aws, faulty_http
from tests.support.encryption import MIB, content, key_file
from tests.support.iam_policies import deny, policy
from tests.support.server import ServerProcess

pytestmark = pytest.mark.full
one_s3 = pytest.mark.parametrize("service", kinds("bleepstore"), indirect=True)
MARKER = ".bleepstore/store"
LOCKED = "ObjectLockedByBucketPolicy"
MANY = {f"photos/{number}": content(70_000 + number) for number in range(10)} | {
    "photos/film": content(9 * MIB)
}


class R2:
    """It takes one write a second to a name. With a bucket lock, it refuses overwrites and deletes."""

    def __init__(self, lock_status=0):
        self.lock_status = lock_status
        self.written = {}
        self.throttled = []

    def __call__(self, request):
        name = request.target.partition("?")[0]
        now = time.monotonic()
        is_of_upload = "uploads" in request.query or (
            "uploadId" in request.query and request.method != "POST"
        )
        if request.method in ("GET", "HEAD") or is_of_upload:
            return faulty_http.ask(request)
        if now - self.written.get(name, -1) < 1:
            self.throttled.append(name)
            return faulty_http.error_of(429, "TooManyRequests")
        existed = name in self.written
        self.written[name] = now
        return (
            faulty_http.error_of(self.lock_status, LOCKED)
            if existed and self.lock_status
            else faulty_http.ask(request)
        )


@pytest.fixture
def proxy(service, store):
    with faulty_http.faulty(service.endpoint) as proxy:
        service.receive(store).environ = service.access(proxy.endpoint)
        yield proxy


def precondition_tests(proxy):
    return [one for one in proxy.seen if one.target.endswith(MARKER) and "if-none-match" in one.headers]


@one_s3
@pytest.mark.parametrize("lock_status", [0, 403, 409])
def test_each_run_tests_the_precondition_once_and_passes_a_lock(proxy, store, lock_status):
    proxy.behind = r2 = R2(lock_status)
    store.back_up()
    assert not r2.throttled
    store.put(MANY)
    proxy.arm(faulty_http.lost, method="PUT", target="points/")
    assert "cannot clean up" not in store.back_up()
    # On a fast machine, the second run begins within a second, and must repeat its throttled request.
    repeated = [name for name in r2.throttled if name.endswith(MARKER)]
    assert len(precondition_tests(proxy)) - len(repeated) == 2
    assert store.objects(store.restore()) == FILES | MANY


@one_s3
@pytest.mark.parametrize(("status", "code"), [(429, "TooManyRequests"), (403, "AccessDenied")])
def test_other_refusals_of_the_test_fail_with_their_cause(proxy, service, store, status, code):
    store.back_up()
    store.put(MANY)
    before = service.files(store.url)
    store.section = {"aws": {"attempts": 1}}
    proxy.arm(faulty_http.refused(status, code), times=100, target=MARKER, header="if-none-match")
    message = store.back_up(status=2)
    assert f"HTTP {status} {code}" in message
    assert "ignores" not in message
    # Another write may repeat the failed test before the run has ended.
    assert len(precondition_tests(proxy)) >= 2
    assert service.files(store.url) == before


@one_s3
def test_lock_that_prevents_expiry_is_a_finding_and_backups_continue(proxy, store, aging, monkeypatch):
    proxy.behind = R2(403)
    for name, value in store.environ.items():
        monkeypatch.setenv(name, value)
    aging.url = store.url
    aging.back_up()
    output = "".join(aging.later(status=None) for _ in range(5))
    assert f"HTTP 403 {LOCKED}" in output
    assert "keep the retention shorter than backup.keep" in output
    assert "credentials" not in output
    assert len(aging.objects(aging.restore())) == len(FILES) + 5


@one_s3
@pytest.mark.anyio
async def test_long_upload_to_a_locked_bucket_ends_and_a_taken_name_is_no_failure(
    service, proxy, monkeypatch
):
    proxy.behind = R2(403)
    monkeypatch.setattr(uploading, "LEASE_SECONDS", 0)
    for name, value in (aws.KEYS | NO_METADATA_SERVICE).items():
        monkeypatch.setenv(name, value)
    section = AwsBackupSettings(
        bucket=BUCKET, prefix="long", endpoint_url=proxy.endpoint, conditions="single_writer"
    )
    target = AwsBackupTarget(section, is_cluster=False)

    async def write(name):
        staged = await target.stage(name * 32, size=9 * MIB, target=Target(bucket="blobs", key="a"))
        await staged.write(bytes(9 * MIB))
        await staged.publish(expect="")
        await staged.settle()

    try:
        await target.start("backups", fresh=True)
        await write("a")
        with pytest.raises(TokenMismatch):
            await write("b")
    finally:
        await target.stop()
    assert len([name for name in service.files(f"s3://{BUCKET}/long") if "writes/" in name]) == 1


@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_private_authority_and_demanded_encryption_are_settings(store, tmp_path, algorithm):
    authority = Authority.issue(tmp_path)
    settings = {
        "server": {"tls": {"certificate": str(authority.certificate), "key": str(authority.key)}},
        "encryption": {"root_key_file": str(key_file(tmp_path / "root.key")), "kms_keys": ["backups"]},
    }
    server = ServerProcess(tmp_path / "offsite", settings=settings).start()
    try:
        client = aws.Endpoint(server.url, 0, authority.ca).client()
        client.create_bucket(Bucket=BUCKET)
        header = "s3:x-amz-server-side-encryption"
        own = {"server_side_encryption": algorithm}
        if algorithm == "aws:kms":
            encryption = {"ServerSideEncryption": algorithm, "SSEKMSKeyId": "backups"}
            own["kms_key_id"] = client.put_object(Bucket=BUCKET, Key="a", **encryption)["SSEKMSKeyId"]
        demands = zip((header, f"{header}-aws-kms-key-id"), own.values(), strict=False)
        refusal = deny("s3:PutObject", f"{BUCKET}/*") | {"Principal": "*"}
        denials = (refusal | {"Condition": {"StringNotEquals": {name: value}}} for name, value in demands)
        client.put_bucket_policy(Bucket=BUCKET, Policy=policy(*denials))
        store.url = f"s3://{BUCKET}/store"
        store.environ = aws.KEYS | NO_METADATA_SERVICE
        section = store.section["aws"] = {"endpoint_url": server.url, "attempts": 1}
        assert "set backup.aws.ca_file" in store.back_up(status=2)
        section["ca_file"] = str(store.key)
        assert f"backup.aws: ca_file: {store.key}: contains no PEM certificate" in store.back_up(status=2)
        section["ca_file"] = str(authority.ca)
        assert "HTTP 403 AccessDenied" in store.back_up(status=2)
        section |= own
        store.put(MANY)
        store.back_up()
        assert store.objects(store.restore()) == FILES | MANY
        assert f"backup.aws.ca_file: {authority.ca}" in store.run("backup", store.data, tmp_path / "plain")
    finally:
        server.kill()


@pytest.mark.parametrize(
    ("section", "status", "message"),
    [
        ({"kms_key_id": "k"}, 2, "kms_key_id: set server_side_encryption to aws:kms too"),
        ({"server_side_encryption": "aes"}, 2, "AES256"),
        ({"ca_file": "absent.pem"}, 0, "absent.pem: No such file or directory"),
    ],
)
def test_config_check_names_wrong_settings(store, section, status, message):
    store.url = "s3://offsite/store"
    store.section = {"aws": section}
    assert message in store.run("config", "check", status=status)
