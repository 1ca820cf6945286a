"""Undo after the rekey of release 0.3, and undo by the last release after a rekey and an import of today."""

import os
from datetime import timedelta

import httpx
import pytest
from bleepstore.metadata.write_times import WRITE_TIME_LEVEL

from tests.support.accounts import FIRST
from tests.support.bucket_model import next_moment
from tests.support.commands import run
from tests.support.encryption import ARN, MODES, encrypting_server
from tests.support.releases.archives import LAST_RELEASE, feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.replication import versioned_bucket
from tests.support.waiting import PATIENCE, wait_for

RELEASE = "d012972"
KEYS = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}


@pytest.fixture(scope="module")
def code(tmp_path_factory):
    return environment_of(RELEASE, tmp_path_factory.mktemp("code"))


@pytest.fixture
def server(tmp_path):
    server = encrypting_server(tmp_path / "server", console={"enabled": True})
    try:
        yield server
    finally:
        server.kill()


def undo(server, moment):
    return run("undo", "vault", "--to", moment.isoformat(), "--endpoint", server.url, environ=KEYS)


def keys_of(server):
    return [entry["Key"] for entry in server.s3.list_objects_v2(Bucket="vault").get("Contents", ())]


def test_undo_keeps_objects_that_the_release_has_rekeyed_and_says_so(server, code):
    server.code = code
    s3 = server.start().s3
    versioned_bucket(s3, "vault")
    for key in ("kept", "moved"):
        s3.put_object(Bucket="vault", Key=key, Body=key.encode(), **MODES["s3"])
    moment = next_moment().replace(microsecond=0) + timedelta(seconds=1)  # the console has whole seconds
    wait_for(lambda: next_moment() > moment)
    s3.rename_object(Bucket="vault", Key="new", RenameSource="moved")
    for key in ("kept", "moved", "new"):
        (version,) = s3.list_object_versions(Bucket="vault", Prefix=key)["Versions"]
        encryption = {"SSEKMS": {"KMSKeyArn": f"{ARN}one"}}
        s3.update_object_encryption(
            Bucket="vault", Key=key, VersionId=version["VersionId"], ObjectEncryption=encryption
        )
    server.code = {}
    server.restart()
    server.run("key", "rotate")
    assert "3 versions rewritten" in server.run("rekey")

    url = server.console
    time = {"time": f"{moment.astimezone():%Y-%m-%dT%H:%M:%S}"}
    with httpx.Client(base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False) as console:
        console.post("/sign-in", data={"access_key": FIRST.access_key, "secret_key": FIRST.secret_key})
        assert console.get("/buckets/vault/at", params=time).text.count("may have been written later") == 2
        page = console.get("/buckets/vault/undo", params=time).text
        assert "imported them: they stay as they are</dt><dd>1</dd>" in page
    output = undo(server, moment)
    assert "unchanged (may not have existed" in output
    assert "of these may not have existed" in output
    assert keys_of(server) == ["kept", "moved"]
    assert server.read("vault", "moved") == b"moved"


def test_last_release_undoes_an_import_and_keeps_objects_that_were_rekeyed_today(server, tmp_path):
    s3 = server.start().s3
    versioned_bucket(s3, "vault")
    s3.put_object(Bucket="vault", Key="kept", Body=b"kept", **MODES["s3"])
    moment = next_moment()
    file = tmp_path / "files" / "vault" / "imported"
    file.parent.mkdir(parents=True)
    file.write_bytes(b"old file")
    os.utime(file, (1e9, 1e9))
    server.run("import", then=[tmp_path / "files"])
    server.run("key", "rotate")
    assert "1 version rewritten" in server.run("rekey")
    assert feature_level_of(server.directory / "data" / "metadata.db") < WRITE_TIME_LEVEL
    server.code = environment_of(LAST_RELEASE, tmp_path / "code")
    undo(server.restart(), moment)
    assert keys_of(server) == ["kept"]
