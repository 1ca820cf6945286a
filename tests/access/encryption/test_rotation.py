"""``bleepstore key add``, ``key rotate`` and ``rekey`` next to a running server."""

import json
import re

import pytest
from bleepstore.cli.main import main
from bleepstore.metadata import MetadataBusy
from bleepstore.sqlite.engine import SqliteEngine

from tests.support.commands import run
from tests.support.encryption import (
    KIB,
    MIB,
    MODES,
    content,
    key_file,
    mode_of,
    refused,
    to_read,
    upload_in_parts,
)


def data_keys(server):
    """The ids of the data keys of all versions."""
    rows = server.rows("SELECT attributes FROM current UNION ALL SELECT attributes FROM history")
    return {items[4][2] for (text,) in rows if len(items := json.loads(text)) > 4} - {None}


def versions(server):
    listing = server.s3.list_object_versions(Bucket="vault")
    return listing["Versions"], listing.get("DeleteMarkers")


def test_rotate_serves_new_objects_and_rekey_rewrites_old_ones(start, tmp_path):
    server = start()
    s3 = server.s3
    stored = {}
    s3.put_bucket_versioning(Bucket="vault", VersioningConfiguration={"Status": "Enabled"})
    for mode in ("plain", "s3", "kms", "customer"):
        for size in (0, KIB, MIB):
            data = content(size, mode)
            stored[mode, s3.put_object(Bucket="vault", Key=mode, Body=data, **MODES[mode])["VersionId"]] = (
                data
            )
    parts = [content(5 * MIB), content(7)]
    stored["s3", upload_in_parts(server, "vault", "s3", parts, "s3")["VersionId"]] = b"".join(parts)
    s3.delete_object(Bucket="vault", Key="kms")
    summary = server.run("rekey").splitlines()[-1]
    assert summary.startswith("0 versions rewritten (0 B)")
    assert " 7 already" in summary
    assert " 3 stay unencrypted" in summary
    assert re.search(r" 3 [^,]*SSE-C", summary)
    server.restart(encryption={"root_key_file": str(key_file(tmp_path / "root.key"))})
    server.s3.put_object(Bucket="vault", Key="before", Body=b"before")
    old = data_keys(server)
    assert "wrapped with the current keys" in server.run("key", "rotate")
    server.s3.put_object(Bucket="vault", Key="after", Body=b"after")
    assert len(data_keys(server) - old) == 1
    before = versions(server)
    assert "11 versions would be rewritten" in server.run("rekey", then=["--dry-run"])
    assert old < data_keys(server)
    assert "3 versions rewritten" in server.run("rekey", then=["--bucket", "vault", "--prefix", "km"])
    assert "8 versions rewritten" in server.run("rekey")
    assert not data_keys(server) & old
    assert versions(server) == before
    for (mode, version), data in stored.items():
        reply = server.s3.get_object(Bucket="vault", Key=mode, VersionId=version, **to_read(mode))
        assert reply["Body"].read() == data
        assert mode_of(reply) == mode.replace("plain", "s3")
    assert server.read("vault", "s3", PartNumber=2) == parts[1]
    server.run("scrub")
    assert "no such bucket" in server.run("rekey", then=["--bucket", "other"], status=2)


def test_old_root_key_is_not_needed_after_add_and_rotate(start, tmp_path):
    file = key_file(tmp_path / "root.key")
    server = start(encryption={"root_key_file": str(file)})
    old = file.read_text()
    for mode in ("s3", "kms"):
        server.s3.put_object(Bucket="vault", Key=mode, Body=b"data", **MODES[mode])
    assert "contains 2 keys" in run("key", "add", file)
    assert file.read_text().endswith(old)
    server.run("key", "rotate")
    server.s3.put_object(Bucket="vault", Key="new", Body=b"data")
    file.write_text(file.read_text().removesuffix(old))
    server.restart()
    assert [server.read("vault", key) for key in ("s3", "kms", "new")] == [b"data"] * 3
    file.write_text(old)
    server.restart()
    with refused(500, "InternalError"):
        server.read("vault", "s3")


def test_rotate_after_the_loss_of_the_root_key_needs_force_and_destroys_nothing(start, tmp_path):
    file = key_file(tmp_path / "root.key")
    server = start(encryption={"root_key_file": str(file)})
    lost = file.read_text()
    server.s3.put_object(Bucket="vault", Key="old", Body=b"old")
    file.unlink()
    key_file(file)
    server.restart()
    for words in (("key", "rotate"), ("rekey",)):
        assert "restore the correct key" in server.run(*words, status=2)
    assert "generation 1 of SSE-S3 was not rewrapped" in server.run(
        "key", "rotate", then=["--force"], status=1
    )
    server.s3.put_object(Bucket="vault", Key="new", Body=b"new")
    assert "vault/old: " in server.run("rekey", status=1)
    file.write_text(file.read_text() + lost)
    assert server.read("vault", "old") == b"old"
    assert server.read("vault", "new") == b"new"


@pytest.mark.full
def test_rotate_and_rekey_repeat_a_command_that_a_busy_server_refused(start, monkeypatch):
    server = start()
    refused_once = set()
    apply = SqliteEngine.apply
    server.s3.put_object(Bucket="vault", Key="k", Body=content(MIB), **MODES["s3"])
    old = data_keys(server)

    async def busy(engine, command):
        if type(command) not in refused_once:
            refused_once.add(type(command))
            raise MetadataBusy("the command arrived after newer commands were applied")
        return await apply(engine, command)

    monkeypatch.setattr(SqliteEngine, "apply", busy)
    for words in (["key", "rotate"], ["rekey"]):
        assert main([*words, str(server.directory / "data"), "--config", str(server.configure())]) == 0
    assert len(refused_once) == 2
    assert not data_keys(server) & old
    assert server.read("vault", "k") == content(MIB)
