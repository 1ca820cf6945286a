"""The store of a served cloud bucket: its recorded URL, its mode, and the commands that open it."""

import pytest

from tests.modes.gateways.foreign import Held
from tests.modes.gateways.used_buckets import (
    MARKER,
    S3,
    in_each_cloud,
    keys_of,
    printed_command,
    refusal,
    status_code,
    status_of,
)
from tests.support.commands import run
from tests.support.emulators import faulty_http
from tests.support.emulators.upstreams import BUCKET, UPSTREAMS
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

TAGS = [{"Key": "kept", "Value": "yes"}]


@pytest.fixture
def tagged(used):
    """A running server with one tagged object."""
    used.put("a")
    server = used.served().start()
    server.s3.put_object_tagging(Bucket=BUCKET, Key="a", Tagging={"TagSet": TAGS})
    return server


def tags_of(server):
    return server.s3.get_object_tagging(Bucket=BUCKET, Key="a")["TagSet"]


def test_store_refuses_another_url_name_or_mode(used, tagged):
    tagged.kill()
    assert tagged.rows("SELECT feature_level FROM state") == [(23,)]
    before = used.cloud.names("")
    assert used.url in refusal(used.served("--files", f"{used.url}-typo"))
    assert used.url in refusal(used.served("--as-bucket", "other"))
    assert "--files" in refusal(used.gateway())
    assert used.cloud.names("") == before

    tagged.arguments = ()
    tagged.arguments = [*printed_command(refusal(tagged), "serve"), "--port", "0"]
    assert tags_of(tagged.start()) == TAGS


def test_rescan_with_the_configuration_of_another_prefix_is_refused(used, tagged):
    tagged.stop()
    mistyped = used.gateway(as_bucket=BUCKET, prefix="typo")
    assert "this store serves" in mistyped.run("rescan", then=["--fix"], status=2)
    assert tagged.rows("SELECT count(*) FROM current") == [(1,)]


def test_store_refuses_a_bucket_of_the_same_name_at_another_service(used, tagged, tmp_path):
    tagged.s3.put_object(Bucket=BUCKET, Key="README", Body=b"in both")
    tagged.stop()
    used.remove(MARKER)
    with UPSTREAMS[S3](tmp_path / "other") as other, other.cloud() as cloud:
        cloud.put(f"{used.prefix}README", Held(b"in both", "text/plain"))
        assert "endpoint" in refusal(used.served(endpoint=other.storage["aws"]["endpoint_url"]))
    with faulty_http.faulty(used.endpoint) as proxy:
        assert tags_of(used.served(endpoint=proxy.endpoint).start()) == TAGS


def test_store_without_rows_accepts_another_endpoint(used):
    used.put("a")
    used.served("--read-only").start().stop()
    with faulty_http.faulty(used.endpoint) as proxy:
        assert keys_of(used.served("--read-only", endpoint=proxy.endpoint).start()) == {"a"}


def test_failed_first_start_does_not_tie_the_store(used):
    assert "no-such-bucket" in refusal(used.served("--files", "s3://no-such-bucket"))
    assert keys_of(used.served().start()) == set()


@pytest.mark.parametrize("content", ["bucket", "user"])
def test_used_gateway_cannot_change_its_mode(used, content):
    gateway = used.gateway().start()
    if content == "bucket":
        gateway.s3.create_bucket(Bucket=BUCKET)
    else:
        gateway.iam.create_user(UserName="reader")
    gateway.stop()
    assert "already in use" in refusal(used.served())
    assert gateway.rows("SELECT feature_level < 23 FROM state") == [(1,)]


@in_each_cloud
def test_read_only_gateway_writes_nothing_and_can_become_writable(used):
    used.put("a")
    used.put(MARKER, b"of another program")
    with faulty_http.faulty(used.endpoint) as proxy:
        server = used.served("--read-only", endpoint=proxy.endpoint).start()
        s3 = server.s3
        assert s3.get_object(Bucket=BUCKET, Key="a")["Body"].read() == b"theirs"
        for call in (s3.put_object, s3.delete_object, s3.create_multipart_upload):
            assert status_code(call, Bucket=BUCKET, Key="a") == 403
        assert status_code(s3.delete_objects, Bucket=BUCKET, Delete={"Objects": [{"Key": "a"}]}) == 403
        assert status_of(server)["problems"] == []
        server.stop()
        server.run("rescan", then=["--fix"])
        assert "read-only" in server.run("import", then=["--claim"], status=2)
        assert {request.method for request in proxy.seen} <= {"GET", "HEAD"}

    used.remove(MARKER)
    used.served().start().s3.put_object(Bucket=BUCKET, Key="a", Body=b"ours")
    assert used.get("a") == b"ours"


def test_writable_gateway_rewrites_a_deleted_marker(used, tagged):
    marker = used.get(MARKER)
    used.remove(MARKER)
    wait_for(lambda: MARKER in used.names())
    assert used.get(MARKER) == marker
    tagged.stop()
    used.remove(MARKER)
    tagged.start()
    assert used.get(MARKER) == marker


def test_second_writable_gateway_takes_over_with_the_printed_command(used, tagged):
    second = used.served(name="second")
    run(*printed_command(refusal(second), "import"), environ=second.environ)
    second.start().s3.put_object(Bucket=BUCKET, Key="b")
    wait_for(lambda: status_code(tagged.s3.put_object, Bucket=BUCKET, Key="c") == 503)


def test_commands_read_the_url_from_the_running_store(tagged, tmp_path):
    assert "clean" in tagged.run("rescan", then=["--verify"])
    tagged.run("export", then=[tmp_path / "out"])
    assert (tmp_path / "out" / BUCKET / "a").read_bytes() == b"theirs"


@pytest.mark.parametrize("options", [(), ("--read-only",)])
def test_steps_that_salvage_prints_serve_the_bucket_again(used, tmp_path, options):
    used.put("a")
    lost = used.served(*options).start()
    lost.stop()
    new = used.served(name="new")
    serve = printed_command(lost.run("salvage", then=[new.data], status=2), "serve")
    new.arguments = [*serve, "--port", "0"]
    if not options:
        run(*printed_command(refusal(new), "import"), environ=new.environ)
    assert keys_of(new.start()) == {"a"}


@pytest.mark.parametrize("scheme", ["", "file://"])
def test_restored_store_keeps_its_url_and_tags(used, tagged, tmp_path, scheme):
    backup = [f"{scheme}{tmp_path}/backup"]
    if scheme:
        run("key", "create", tmp_path / "backup.key")
        backup += ["--key-file", tmp_path / "backup.key"]
    tagged.run("backup", then=backup)
    tagged.stop()

    restored = used.served(name="restored")
    assert f"--files {used.url}" in restored.run("restore", then=backup)
    assert "clean" in restored.run("rescan")
    assert tags_of(restored.start()) == TAGS

    trial = used.served(name="trial")
    trial.run("restore", then=[*backup, "--trial"])
    assert tags_of(trial.start()) == TAGS
    assert status_code(trial.s3.delete_object, Bucket=BUCKET, Key="a") == 403


def test_backup_into_the_served_bucket_is_refused(used, tagged, tmp_path):
    tagged.environ["BLEEPSTORE_BACKUP_AWS_ENDPOINT_URL"] = used.endpoint
    run("key", "create", tmp_path / "backup.key")
    key = ["--key-file", tmp_path / "backup.key"]
    assert "inside the served bucket" in tagged.run("backup", then=[f"{used.url}/backups", *key], status=2)
    assert used.names() == {"a", MARKER}
    tagged.run("backup", then=[f"{used.url}-backups", *key])


def test_read_only_in_the_section_of_folders_is_not_ignored(used):
    server = used.served()
    server.environ["BLEEPSTORE_STORAGE_FILES_READ_ONLY"] = "true"
    assert "storage.aws.read_only" in refusal(server)


def test_url_with_an_invalid_bucket_name_asks_for_as_bucket(used):
    server = used.served("--files", "s3://my_bucket")
    assert "add --as-bucket my-bucket" in refusal(server)


def test_all_workers_serve_a_new_store(used):
    used.put("a")
    server = used.served("--workers", "2").start()
    for _ in range(6):
        assert server.client().list_objects_v2(Bucket=BUCKET)["KeyCount"] == 1


@pytest.mark.parametrize(
    ("section", "others", "message"),
    [
        ({"conditions": "single_writer"}, {}, "--read-only"),
        ({"as_bucket": None, "read_only": True}, {}, "as_bucket"),
        ({"as_bucket": "My_Bucket"}, {}, "use my-bucket"),
        ({"prefix": "a/../b"}, {}, "storage.aws.prefix"),
        ({}, {"metadata": {"engine": "raft"}}, "cluster"),
        ({}, {"buckets": ["other"]}, "the only bucket"),
    ],
)
def test_unfit_settings_are_refused(used, section, others, message):
    gateway = used.gateway(**{"as_bucket": BUCKET, **section})
    gateway.settings.update(others)
    assert message in refusal(gateway)
    assert used.names() == set()
