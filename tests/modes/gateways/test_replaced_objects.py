"""What a row keeps if another program writes its object in a real cloud, also in a mixed cluster."""

import pytest
from botocore import UNSIGNED

from tests.modes.gateways.foreign import Held
from tests.modes.gateways.test_interrupted_writes import read, single_attempts
from tests.modes.gateways.used_buckets import in_each_cloud, status_code
from tests.support.accounts import SECOND
from tests.support.cluster.cluster_nodes import client, running
from tests.support.patient_clients import patient
from tests.support.query_calls import connect
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of

pytestmark = pytest.mark.system

WITHOUT_DIGESTS = """
from google.cloud.storage import Blob
from bleepstore.objects.gateway import upstream_changes

async def is_comparable(*arguments):
    return False

Blob.md5_hash = None
upstream_changes._is_comparable = is_comparable
"""


@in_each_cloud
def test_public_object_stays_public_only_with_the_same_bytes(used):
    server = used.gateway().start()
    anonymous = single_attempts(server, signature_version=UNSIGNED)
    server.s3.create_bucket(Bucket="bucket")
    server.s3.put_object(Bucket="bucket", Key="key", Body=b"public", ACL="public-read", Tagging="a=b")

    used.cloud.put(f"{used.prefix}bucket/key", Held(b"public", "text/plain", metadata={"who": "them"}))
    assert read(anonymous, "key") == b"public"
    assert server.tags("bucket", "key") == {"a": "b"}

    used.put("bucket/key", b"secret")
    assert status_code(anonymous.head_object, Bucket="bucket", Key="key") == 403
    assert read(anonymous, "key") == "AccessDenied"
    assert server.read("bucket", "key") == b"secret"
    assert server.tags("bucket", "key") == {}


@pytest.mark.parametrize("emulator", ["gcp(strict)"], indirect=True)
def test_generation_shows_the_same_bytes_without_a_digest(used):
    server = used.gateway(prelude=WITHOUT_DIGESTS).start()
    server.s3.create_bucket(Bucket="bucket")
    server.s3.put_object(Bucket="bucket", Key="key", Body=b"public", Tagging="a=b")
    blob = used.cloud._bucket.get_blob(f"{used.prefix}bucket/key")
    blob.metadata = {"who": "them"}
    blob.patch()

    assert server.s3.get_object(Bucket="bucket", Key="key")["Metadata"] == {"who": "them"}
    assert server.tags("bucket", "key") == {"a": "b"}


@pytest.mark.parametrize("command", [["rescan", "--fix"], ["import", "--overwrite"], None])
def test_private_upload_after_a_backup_stays_private_after_its_restore(used, tmp_path, command):
    server = used.gateway().start()
    server.s3.create_bucket(Bucket="bucket")
    server.s3.put_object(Bucket="bucket", Key="key", Body=b"public", ACL="public-read")
    server.run("backup", then=[tmp_path / "backup"])
    server.s3.put_object(Bucket="bucket", Key="key", Body=b"secret")
    server.stop()

    restored = used.gateway("restored")
    restored.run("restore", then=[tmp_path / "backup"])
    if command is not None:
        restored.run(command[0], then=command[1:], status=1 if command[0] == "rescan" else 0)
    restored.start()
    assert read(single_attempts(restored, signature_version=UNSIGNED), "key") == "AccessDenied"
    assert restored.read("bucket", "key") == b"secret"


def test_cluster_with_a_node_of_the_last_release_gives_new_bytes_no_old_access(used, tmp_path):
    storage = {"backend": "aws", "aws": {**used.upstream.storage["aws"], "prefix": used.prefix}}
    code = environment_of(LAST_RELEASE, tmp_path / "release")
    with running(tmp_path, None, storage=storage, environ=used.upstream.environ, codes=[code]) as nodes:
        old, new, _ = nodes
        s3 = client(new)
        s3.create_bucket(Bucket="bucket", ACL="public-read-write")
        s3.put_object(Bucket="bucket", Key="public", Body=b"public", ACL="public-read", Tagging="a=b")
        new.client(SECOND).put_object(Bucket="bucket", Key="theirs", Body=b"theirs")
        used.put("bucket/public", b"secret")
        used.put("bucket/theirs", b"secret")

        for node in (new, old):
            anonymous = patient(single_attempts(node, signature_version=UNSIGNED))
            assert read(anonymous, "public") == "AccessDenied"
            assert node.read("bucket", "public") == b"secret"
            assert node.tags("bucket", "public") == {}

        # Only a command that the old node lacks can change an owner.
        assert read(connect(new.url, "s3", SECOND), "theirs") == "SlowDown"
        client(old).put_object(Bucket="bucket", Key="later")
        assert not old.tracebacks + new.tracebacks
