"""The way back: the last release serves what today's code has written, and today's code serves it again."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.feature_facts import bucket_facts
from tests.release.releases.record import record_store
from tests.release.releases.store_changes import change_all, continue_rights, continue_uploads
from tests.release.releases.store_facts import Facts, read_facts
from tests.support.commands import run, run_release
from tests.support.default_classes import TIERING, default_of, set_default
from tests.support.encryption import MODES, content, encrypting_server, key_file, upload_in_parts
from tests.support.kinds_of_keys import (
    ALL,
    BUCKET,
    NARROWED,
    WORKING,
    create_keys,
    create_objects,
    create_user,
    reads,
    reads_of_all,
)
from tests.support.query_calls import KeyPair
from tests.support.releases.archives import (
    FIRST,
    LAST_RELEASE,
    OTHERS,
    SETTINGS,
    archive_of,
    feature_level_of,
    unpack,
)
from tests.support.releases.release_code import environment_of
from tests.support.replication import put_rules, rule, versioned_bucket, wait_until_sent
from tests.support.server import ServerProcess

Code = Mapping[str, str]
TODAY: Code = {}
BYTE_ORDER_MARK = "\ufeff"
LARGE = content(100_000)
FEATURE_BUCKETS = ("vault", "copy", "fork", "tiered")


@pytest.fixture(scope="module")
def last_release(tmp_path_factory: pytest.TempPathFactory) -> Code:
    return environment_of(LAST_RELEASE, tmp_path_factory.mktemp("code"))


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerProcess]:
    """A server for a new store. It is not started."""
    server = encrypting_server(tmp_path / "server")
    yield server
    server.kill()


@pytest.fixture
def server_of_recording(tmp_path: Path) -> Iterator[ServerProcess]:
    """A server with the accounts and settings of recorded stores. It is not started."""
    server = ServerProcess(tmp_path, accounts=(FIRST, *OTHERS), settings=SETTINGS)
    yield server
    server.kill()


def restart(server: ServerProcess, code: Code) -> None:
    assert server.stop() == 0
    server.code = code
    server.start()


def use_features(server: ServerProcess) -> None:
    """Fill ``FEATURE_BUCKETS``: encryption, annotations, a rename, replicas, a fork and a default class."""
    s3 = server.s3
    versioned_bucket(s3, "vault")
    versioned_bucket(s3, "copy")
    put_rules(s3, "vault", rule("copy"))
    for mode in ("plain", "s3", "kms"):
        s3.put_object(Bucket="vault", Key=f"{mode}/small", Body=b"small", **MODES[mode])
        s3.put_object(Bucket="vault", Key=f"{mode}/large", Body=LARGE, **MODES[mode])
        upload_in_parts(server, "vault", f"{mode}/parts", [LARGE], mode)
    s3.put_object_annotation(Bucket="vault", Key="s3/large", AnnotationName="note", AnnotationPayload=b"text")
    s3.rename_object(Bucket="vault", Key="renamed", RenameSource="plain/large")
    wait_until_sent(server, "vault")

    options = ("--config", server.configure(), "--endpoint", server.url)
    run("snapshot", "create", "vault", "monday", *options)
    run("fork", "vault@monday", "fork", *options)
    s3.delete_object(Bucket="vault", Key="kms/large")
    wait_until_sent(server, "vault")

    s3.create_bucket(Bucket="tiered")
    set_default(s3, "tiered")
    s3.put_object(Bucket="tiered", Key="file", Body=LARGE)


def feature_facts(server: ServerProcess) -> Facts:
    return {bucket: bucket_facts(server.s3, bucket) for bucket in FEATURE_BUCKETS}


def create_user_without_rights(server: ServerProcess) -> KeyPair:
    user = create_user(server.url)
    server.iam.delete_user_policy(UserName=user.user, PolicyName="rights")
    return user


def statement(effect: str, key: str, **more: object) -> dict[str, object]:
    return {"Effect": effect, "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/{key}", **more}


def test_last_release_reads_and_changes_a_store_of_today(
    server_of_recording: ServerProcess, last_release: Code
) -> None:
    server = server_of_recording
    record_store(server.directory)
    manifest = json.loads((server.directory / "manifest.json").read_text())

    server.code = last_release
    server.start()
    assert_unchanged(manifest["state"], read_facts(server.url, manifest), at_least=3000)
    continue_uploads(server.url, manifest)
    continue_rights(server.url, manifest)
    run_release(last_release, "scrub", server.data)

    restart(server, TODAY)
    change_all(server.url, manifest)
    run("scrub", server.data)


def test_last_release_serves_the_features_that_were_used_today(
    server: ServerProcess, last_release: Code
) -> None:
    use_features(server.start())
    create_objects(server.url)
    keys = create_keys(server.url)
    server.run("key", "rotate")
    before = feature_facts(server)

    restart(server, last_release)
    assert_unchanged(before, feature_facts(server), at_least=1000)
    assert reads_of_all(server.url, keys) == WORKING
    assert default_of(server.s3, "tiered") == TIERING
    server.s3.put_object(Bucket="vault", Key="went back", Body=LARGE, **MODES["s3"])
    wait_until_sent(server, "vault")
    assert server.read("copy", "went back") == LARGE
    changed = feature_facts(server)

    restart(server, TODAY)
    assert_unchanged(changed, feature_facts(server), at_least=1000)
    assert reads_of_all(server.url, keys) == WORKING
    server.run("scrub")


@pytest.mark.parametrize("kind", ["folder", "url"])
def test_last_release_restores_a_backup_of_today(
    server: ServerProcess, last_release: Code, tmp_path: Path, kind: str
) -> None:
    use_features(server.start())
    before = feature_facts(server)
    assert server.stop() == 0
    places = {
        "folder": [tmp_path / "backup"],
        "url": [(tmp_path / "backup").as_uri(), "--key-file", key_file(tmp_path / "backup.key")],
    }
    server.run("backup", then=places[kind])
    shutil.rmtree(server.data)

    run_release(last_release, "restore", server.data, *places[kind], "--verify")

    server.code = last_release
    assert_unchanged(before, feature_facts(server.start()), at_least=1000)


@pytest.mark.parametrize("writer", ["today", "last release"])
def test_policy_with_a_repeated_sid_applies_and_reads_the_same_in_both_releases(
    server: ServerProcess, last_release: Code, writer: str
) -> None:
    """The last release stores each repetition with a number, and today's code stores the original text."""
    codes = [TODAY, last_release] if writer == "today" else [last_release, TODAY]
    server.code = codes[0]
    create_objects(server.start().url)
    user = create_user_without_rights(server)
    common = {"Sid": "Read", "Principal": {"AWS": server.iam.get_user(UserName=user.user)["User"]["Arn"]}}
    statements = [statement("Allow", "*", **common), statement("Deny", "closed", **common)]
    policy = json.dumps({"Statement": statements}, indent=1)

    server.s3.put_bucket_policy(Bucket=BUCKET, Policy=policy)

    ((stored,),) = server.rows("SELECT body FROM bucket_documents WHERE name = 'policy'")
    assert (stored == policy.encode()) is (writer == "today")
    restart(server, codes[1])
    assert server.s3.get_bucket_policy(Bucket=BUCKET)["Policy"] == policy
    assert reads(server.url, user) == NARROWED

    # The policy is bound to the user, and not to the name.
    server.iam.update_user(UserName=user.user, NewUserName="renamed")
    shown = server.s3.get_bucket_policy(Bucket=BUCKET)["Policy"]
    assert json.loads(shown) == json.loads(policy.replace(user.user, "renamed"))
    assert reads(server.url, user) == NARROWED


def test_last_release_applies_policies_that_had_a_byte_order_mark(
    server: ServerProcess, last_release: Code
) -> None:
    create_objects(server.start().url)
    user = create_user_without_rights(server)
    allow = BYTE_ORDER_MARK + json.dumps({"Statement": [statement("Allow", "*")]})
    deny = BYTE_ORDER_MARK + json.dumps({"Statement": [statement("Deny", "closed", Principal="*")]})
    server.iam.put_user_policy(UserName=user.user, PolicyName="read", PolicyDocument=allow)
    assert reads(server.url, user) == ALL
    server.s3.put_bucket_policy(Bucket=BUCKET, Policy=deny)

    restart(server, last_release)

    assert reads(server.url, user) == NARROWED


def test_store_of_a_release_keeps_its_level_and_opens_in_the_last_release(
    release: str, server_of_recording: ServerProcess, last_release: Code
) -> None:
    """The configuration has users and buckets, and quotas that the store has had before."""
    server = server_of_recording
    unpack(archive_of(release), server.directory, "data", "data.key")
    level = feature_level_of(server.data / "metadata.db")
    buckets = ["configured", {"shared": {"public": "read", "cors": "*", "quota": None}}]
    server.settings = {**SETTINGS, "buckets": buckets}
    server.start().s3.put_object(Bucket="configured", Key="new", Body=b"new")
    restart(server, TODAY)
    assert feature_level_of(server.data / "metadata.db") == level

    restart(server, last_release)
    assert server.read("configured", "new") == b"new"
    server.s3.put_object(Bucket="configured", Key="went back", Body=b"back")

    restart(server, TODAY)
    assert server.read("configured", "went back") == b"back"
