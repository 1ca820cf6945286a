"""Other programs and gateways use the prefix of an ordinary gateway."""

import pytest

from tests.modes.gateways.used_buckets import (
    MARKER,
    ONCE,
    in_each_cloud,
    printed_command,
    refusal,
    status_code,
    status_of,
)
from tests.support.accounts import SECOND
from tests.support.commands import run

pytestmark = pytest.mark.system

AT = {"Bucket": "photos", "Key": "a"}


@pytest.fixture
def first(used):
    server = used.gateway().start()
    server.s3.create_bucket(Bucket="photos")
    server.s3.put_object(**AT, Body=b"ours", Tagging="kept=yes", ACL="public-read")
    return server


@in_each_cloud
def test_claim_writes_a_deleted_marker_and_keeps_the_metadata(used, first):
    first.iam.create_user(UserName="reader")
    first.stop()
    used.remove(MARKER)
    run(*printed_command(refusal(first), "import"), environ=first.environ)
    first.start()
    assert first.iam.get_user(UserName="reader")
    assert first.s3.get_object_tagging(**AT)["TagSet"] == [{"Key": "kept", "Value": "yes"}]
    assert status_code(first.client(SECOND).get_object, **AT) == 200


def test_new_store_takes_the_objects_with_the_printed_command(used, first):
    second = used.gateway("second")
    claim = printed_command(refusal(second), "import")
    assert str(second.data) in claim
    run(*claim, environ=second.environ)
    assert second.start().s3.get_object(**AT)["Body"].read() == b"ours"


def test_claim_of_a_place_without_the_objects_needs_overwrite(used, first):
    first.stop()
    used.remove(MARKER)
    used.put("photos/a", b"else")
    assert "--overwrite" in first.run("import", then=["--claim"], status=2)
    assert MARKER not in used.names()
    first.run("import", then=["--claim", "--overwrite"])
    assert first.start().s3.get_object(**AT)["Body"].read() == b"else"


@in_each_cloud
def test_gateway_stops_writing_after_a_claim_and_can_take_the_marker_back(used, first):
    used.gateway("second").run("import", then=["--claim"])
    assert status_code(first.s3.put_object, **AT) == 503
    assert status_code(first.s3.delete_object, **AT) == 503
    assert status_code(first.s3.create_multipart_upload, **AT) == 503
    assert status_code(first.s3.copy_object, Bucket="photos", Key="b", CopySource=AT) == 503
    assert first.s3.get_object(**AT)["Body"].read() == b"ours"
    assert f"import --claim {first.data}" in status_of(first)["problems"][0]["remedy"]

    first.stop()
    run(*printed_command(refusal(first), "import"), environ=first.environ)
    assert status_code(first.start().s3.put_object, **AT) == 200


def test_writes_rely_on_a_recent_marker_until_a_check_finds_it_lost(used):
    server = used.gateway(prelude=ONCE).start()
    server.s3.create_bucket(Bucket="photos")
    used.remove(MARKER)
    assert status_code(server.s3.put_object, **AT) == 200
    assert status_of(server)["problems"]
    assert status_code(server.s3.put_object, **AT) == 503


@in_each_cloud
@pytest.mark.parametrize("name", [MARKER, "owner/store"])
def test_claim_never_takes_a_backup_target(used, name):
    used.put(name, b"backups 1\n")
    assert "backup target" in used.gateway().run("import", then=["--claim", "--overwrite"], status=2)
    assert used.names() == {name}
    assert used.get(name) == b"backups 1\n"


@in_each_cloud
def test_import_and_rescan_count_and_name_each_skipped_object(used):
    unescaped = (
        ["photos/img_x1080.png", "photos/Acme Inc./inv.pdf"] if used.backend == "azure" else ["photos/a/./b"]
    )
    skipped = [*unescaped, "README", "LICENSE", "Photos/one", "Photos/two"]
    for name in (*skipped, "photos/fine"):
        used.put(name)
    gateway = used.gateway()
    for command in ("import", "rescan"):
        output = gateway.run(command, then=["--verify"], status=1)
        assert f"{len(skipped)} unusable" in output
        for name in skipped:
            assert name in output


def test_export_names_an_object_whose_name_cannot_be_imported(used, first, tmp_path):
    used.put("photos/a/./b")
    assert "photos/a/./b" in first.run("export", then=[tmp_path / "out"], status=1)
