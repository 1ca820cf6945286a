"""The drill: only the URL and its key are left, and one printed command starts a server with everything."""

import contextlib
import datetime
import json
import os
import re
import shlex
import shutil
import stat
from types import SimpleNamespace

import pytest
from bleepstore.objects.encryption.root_keys import new_key

from tests.faults.backups.saved_store import SavedStore, files_in
from tests.support.accounts import FIRST, SECOND
from tests.support.commands import run, run_command
from tests.support.encryption import (
    MIB,
    MODES,
    content,
    encrypting_server,
    key_file,
    refused,
    to_read,
    upload_in_parts,
)
from tests.support.kinds_of_keys import create_user

KINDS = ("s3", "kms", "customer")
LARGE = content(200_000)
ROOT_KEY_LEFT_OUT = re.compile("root key .*not in the backup")
PARTS = (content(5 * MIB), content(70_000))
DENY = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::kept/small"}],
}
UNTIL = datetime.datetime(2099, 1, 1, tzinfo=datetime.UTC)
BODIES = {f"kept/{mode}": LARGE for mode in KINDS[:2]} | {
    "kept/small": b"small",
    "kept/twice": LARGE[::-1],
    "kept/parts": b"".join(PARTS),
    "kept/copied": PARTS[0][3 * MIB + 7 :],
}
"""The objects of the bucket ``kept`` that need no key of a client."""


def fill(server):
    s3 = server.s3
    s3.create_bucket(Bucket="kept")
    s3.put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    for mode in KINDS:
        s3.put_object(Bucket="kept", Key=mode, Body=LARGE, **MODES[mode])
    for key, body in (("small", b"small"), ("twice", LARGE), ("twice", LARGE[::-1])):
        s3.put_object(Bucket="kept", Key=key, Body=body, Tagging="a=b")
    upload_in_parts(server, "kept", "parts", PARTS)
    at = {"Bucket": "kept", "Key": "copied"}
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    span = f"bytes={3 * MIB + 7}-{5 * MIB - 1}"
    part = s3.upload_part_copy(**at, PartNumber=1, CopySource="kept/parts", CopySourceRange=span)
    parts = [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(
        Bucket="locked", Key="a", Body=LARGE, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=UNTIL
    )
    server.client(SECOND).create_bucket(Bucket="second")
    server.client(SECOND).put_object(Bucket="second", Key="a", Body=LARGE)
    user = create_user(server.url)
    server.iam.put_user_policy(UserName=user.user, PolicyName="deny", PolicyDocument=json.dumps(DENY))
    return user


def versions(server):
    """The bytes of all versions by bucket, key and id."""
    result = {}
    for bucket, account in (("kept", FIRST), ("locked", FIRST), ("second", SECOND)):
        s3 = server.client(account)
        for version in s3.list_object_versions(Bucket=bucket).get("Versions", ()):
            at = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
            key = to_read("customer") if version["Key"] == "customer" else {}
            result[*at.values()] = s3.get_object(**at, **key)["Body"].read()
    return result


def labels(data):
    return {
        file.name: [os.getxattr(file, name) for name in os.listxattr(file)]
        for file in data.glob("objects/blobs/*/*")
    }


@pytest.fixture(scope="module")
def lost(tmp_path_factory):
    """Backup 1 has everything. Then the root key is replaced, and backup 3 has no objects."""
    store = SavedStore(tmp_path_factory.mktemp("left"))
    home = tmp_path_factory.mktemp("lost")
    root = key_file(home / "root.key")
    server = encrypting_server(home, encryption={"root_key_file": str(root)}).start()

    def back_up():
        server.run("backup", then=(store.url, "--key-file", store.key))

    try:
        facts = SimpleNamespace(store=store, user=fill(server), versions=versions(server))
        facts.labels = labels(server.data)
        facts.keys = [root.read_text(), (home / "data.key").read_text()]
        back_up()
        facts.time = datetime.datetime.now(datetime.UTC).isoformat(timespec="microseconds")
        run("key", "add", root)
        server.run("key", "rotate")
        server.run("rekey")
        root.write_text(next(line for line in root.read_text().splitlines() if not line.startswith("#")))
        back_up()
        for bucket, key, version in versions(server):
            s3 = server.client(SECOND if bucket == "second" else FIRST)
            more = {"BypassGovernanceRetention": True} if bucket == "locked" else {}
            s3.delete_object(Bucket=bucket, Key=key, VersionId=version, **more)
        back_up()
    finally:
        server.kill()
    shutil.rmtree(home)
    return facts


def restore(lost, new, *words, environ=None):
    store = lost.store
    output = run("restore", new, store.url, "--key-file", store.key, "--json", *words, environ=environ)
    assert not any(line in output for key in lost.keys for line in key.splitlines() if len(line) > 40)
    return json.loads(output)


@contextlib.contextmanager
def started(command, folder):
    """Run a printed command. Only the accounts and the addresses are added."""
    words = shlex.split(command)
    program = next(at for at, word in enumerate(words) if word.endswith("bleepstore"))
    server = encrypting_server(folder)
    server.kms_keys = ()
    server.environ = dict(word.split("=", 1) for word in words[:program])
    server.arguments = [*words[program + 1 :], "--config", str(server.configure()), "--port", "0"]
    try:
        yield server.start()
    finally:
        server.kill()


def test_old_backup_brings_back_everything_with_one_printed_command(lost, tmp_path):
    assert restore(lost, tmp_path / "newest")["objects"] == 0
    facts = restore(lost, tmp_path / "new", "--at", lost.time)
    files = {"auth.key_file": tmp_path / "new.key", "encryption.root_key_file": tmp_path / "new.root.key"}
    assert facts["number"] == 1
    assert facts["key_files"] == {name: str(path) for name, path in files.items()}
    assert [stat.S_IMODE(path.stat().st_mode) for path in files.values()] == [0o600, 0o600]
    assert not any(ROOT_KEY_LEFT_OUT.search(line) for line in facts["messages"])
    restored = labels(tmp_path / "new")
    assert restored == {name: lost.labels[name] for name in restored}
    with started(facts["start_command"], tmp_path) as server:
        assert versions(server) == lost.versions
        assert server.tags("kept", "twice") == {"a": "b"}
        (version,) = (version for bucket, _, version in lost.versions if bucket == "locked")
        with refused(403, "AccessDenied"):
            server.s3.delete_object(Bucket="locked", Key="a", VersionId=version)
        user = server.client(lost.user)
        assert user.get_object(Bucket="kept", Key="kms")["Body"].read() == LARGE
        for s3, key in ((user, "small"), (server.client(SECOND), "s3")):
            with refused(403, "AccessDenied"):
                s3.get_object(Bucket="kept", Key=key)


def test_other_key_files_are_not_replaced(lost, tmp_path):
    configured = key_file(tmp_path / "root.key")
    default = key_file(tmp_path / "new.key")
    before = [configured.read_bytes(), default.read_bytes()]
    environ = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(configured)}
    facts = restore(lost, tmp_path / "new", "--number", 1, environ=environ)
    assert [configured.read_bytes(), default.read_bytes()] == before
    with started(facts["start_command"], tmp_path) as server:
        assert server.client(lost.user).get_object(Bucket="kept", Key="s3")["Body"].read() == LARGE


def test_keys_are_written_to_the_configured_places(lost, tmp_path):
    files = {"ENCRYPTION_ROOT_KEY_FILE": tmp_path / "keys/root", "AUTH_KEY_FILE": tmp_path / "keys/users"}
    environ = {f"BLEEPSTORE_{name}": str(path) for name, path in files.items()}
    for new in ("first", "second"):
        assert (
            "BLEEPSTORE_"
            not in restore(lost, tmp_path / new, "--number", 1, environ=environ)["start_command"]
        )
        assert [path.read_text() for path in files.values()] == lost.keys
    assert sorted(path.name for path in tmp_path.iterdir()) == ["first", "keys", "second"]


def test_keys_are_put_into_the_directory_if_nothing_else_can_be_written(lost, tmp_path):
    prelude = f"""
import errno, os
open_file = os.open
def read_only_outside(path, flags, *rest, **more):
    if flags & os.O_CREAT and os.path.dirname(path) == {str(tmp_path)!r}:
        raise OSError(errno.EROFS, os.strerror(errno.EROFS))
    return open_file(path, flags, *rest, **more)
os.open = read_only_outside
"""
    new = tmp_path / "new"
    store = lost.store
    done = run_command(
        "restore", new, store.url, "--key-file", store.key, "--number", 1, "--json", prelude=prelude
    )
    facts = json.loads(done.stdout)
    assert [*facts["key_files"].values()] == [str(new / "users.key"), str(new / "root.key")]
    with started(facts["start_command"], tmp_path) as server:
        assert server.client(lost.user).get_object(Bucket="kept", Key="s3")["Body"].read() == LARGE


def test_export_decrypts_with_the_keys_of_the_backup(lost, tmp_path):
    words = (lost.store.url, tmp_path, "--key-file", lost.store.key, "--at", lost.time, "--bucket", "kept")
    assert "kept/customer" in run("export", *words, status=1)
    assert {name: data for name, data in files_in(tmp_path).items() if "/" in name} == BODIES


@pytest.mark.parametrize("includes_keys", [True, False])
def test_root_key_of_a_variable_is_restored_or_named_as_lacking(tmp_path, includes_keys):
    store = SavedStore(tmp_path, section={"include_keys": includes_keys})
    (source := tmp_path / "source/photos").mkdir(parents=True)
    (source / "a").write_bytes(LARGE)
    environ = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY": f"name:{new_key()}"}
    store.run("import", store.data, source.parent, environ=environ)
    store.run("backup", store.data, store.url, environ=environ)
    output = store.run("restore", tmp_path / "new", store.url)
    assert bool(ROOT_KEY_LEFT_OUT.search(output)) != includes_keys
    assert (tmp_path / "new.root.key").exists() == includes_keys
    if includes_keys:
        environ = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(tmp_path / "new.root.key")}
    for name, source in (("restored", tmp_path / "new"), ("saved", store.url)):
        store.run("export", source, tmp_path / name, environ=environ)
        assert (tmp_path / name / "photos/a").read_bytes() == LARGE
