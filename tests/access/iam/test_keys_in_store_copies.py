"""Chosen keys and sessions after a restart, in copies of their store, and with changes of the key file."""

import re
import shutil
import sqlite3
import time
from contextlib import closing
from dataclasses import replace

import pytest
from bleepstore.sqlite.after_restore import after_restore
from botocore.exceptions import ClientError

from tests.faults.salvage.database_damage import change
from tests.support.accounts import FIRST
from tests.support.encryption import encrypting_server
from tests.support.kinds_of_keys import (
    ALL,
    BUCKET,
    INVALID_TOKEN,
    KEYS,
    NARROWED,
    NEWER_FIELDS,
    SESSIONS,
    UNKNOWN_KEY,
    USER_SESSIONS,
    WORKING,
    create_keys,
    create_objects,
    create_user,
    files_with,
    files_with_secrets,
    reads,
    reads_of_all,
    set_status,
)
from tests.support.query_calls import add_access_key, connect, request_session
from tests.support.releases.archives import LAST_RELEASE, feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

WITHOUT_KEY_FILE = WORKING | dict.fromkeys(KEYS | USER_SESSIONS, UNKNOWN_KEY)
ENDED = dict.fromkeys(SESSIONS, INVALID_TOKEN)


@pytest.fixture
def new_server(tmp_path):
    servers = []

    def new_server(name):
        servers.append(encrypting_server(tmp_path / name))
        return servers[-1]

    yield new_server
    for server in servers:
        server.kill()
        assert not server.log.exists() or "Traceback" not in server.log.read_text()


@pytest.fixture
def old(new_server):
    server = new_server("old").start()
    create_objects(server.url)
    return server


@pytest.fixture
def keys(old):
    return create_keys(old.url)


def key_file(server):
    return server.directory / "data.key"


def test_keys_and_sessions_survive_a_kill_and_no_file_has_their_secrets(old, keys):
    assert reads_of_all(old.url, keys) == WORKING
    old.kill()
    assert files_with(old.directory / "data", keys["chosen"].access_key), "the search finds nothing"
    assert files_with_secrets(old.directory, keys) == []
    assert reads_of_all(old.start().url, keys) == WORKING


def test_new_secret_of_the_first_account_ends_only_its_sessions(old, keys):
    old.accounts = [replace(FIRST, secret_key="another-secret")]
    assert reads_of_all(old.restart().url, keys) == WORKING | {"session of account": INVALID_TOKEN}


@pytest.mark.full
@pytest.mark.parametrize("command", ["restore", "salvage"])
def test_copy_has_keys_but_no_sessions_as_soon_as_it_has_the_key_file(
    old, keys, new_server, tmp_path, command
):
    new = new_server("new")
    if command == "restore":
        old.run("backup", then=[tmp_path / "backup"])
        new.run("restore", then=[tmp_path / "backup"])
    else:
        old.kill()
        new.configure()
        old.run("salvage", then=[new.directory / "data"])
    assert files_with_secrets(tmp_path, keys) == []
    assert feature_level_of(new.directory / "data" / "metadata.db") == 12
    assert reads_of_all(new.start().url, keys) == WITHOUT_KEY_FILE | {"session of account": INVALID_TOKEN}
    assert keys["chosen"].user in wait_for_problem(new, "user-key-file")["text"]
    shutil.copy(key_file(old), key_file(new))
    assert reads_of_all(new.url, keys) == KEYS | ENDED
    wait_until_resolved(new, "user-key-file")


def salvage_after(damage, old, new):
    old.stop()
    change(old.directory / "data" / "metadata.db", damage)
    new.configure()
    output = old.run("salvage", then=[new.directory / "data"], status=1)
    shutil.copy(key_file(old), key_file(new))
    new.start()
    return output


@pytest.mark.full
def test_key_that_salvage_disables_loses_its_sessions(old, keys, new_server):
    iam = connect(old.url, "iam", FIRST)
    chosen = keys["chosen"]
    new = new_server("new")
    iam.create_group(GroupName="team")
    iam.add_user_to_group(GroupName="team", UserName=chosen.user)
    output = salvage_after("UPDATE iam SET body = x'7b' WHERE name = 'group/team'", old, new)
    assert f"{chosen.access_key} of the user {chosen.user} is inactive" in output
    assert re.search("secret keys.* removed users.* valid again", output)
    for name in KEYS:
        set_status(new.url, keys[name], "Active")
    assert reads_of_all(new.url, keys) == KEYS | ENDED


@pytest.mark.full
def test_salvage_does_not_take_a_key_with_a_damaged_policy(old, keys, new_server):
    new = new_server("new")
    body = """replace(body, '"policy":"{', '"policy":"[')"""
    salvage_after(f"UPDATE iam SET body = CAST({body} AS BLOB) WHERE name GLOB 'user/*'", old, new)
    assert reads(new.url, keys["limited"]) == UNKNOWN_KEY


def test_restore_has_the_keys_of_the_backup_and_ends_all_sessions(old, keys, new_server, tmp_path):
    set_status(old.url, keys["limited"], "Inactive")
    set_status(old.url, keys["limited"], "Active")
    old.run("backup", then=[tmp_path / "backup"])
    set_status(old.url, keys["chosen"], "Inactive")
    later = request_session(old.url, create_user(old.url))
    new = new_server("new")
    new.run("restore", then=[tmp_path / "backup"])
    shutil.copy(key_file(old), key_file(new))
    assert reads_of_all(new.start().url, keys) == KEYS | ENDED
    assert reads(new.url, later) == UNKNOWN_KEY
    sessions = [request_session(new.url, parent) for parent in (FIRST, keys["chosen"])]
    new.restart()
    assert [reads(new.url, session) for session in sessions] == [ALL, ALL]


def test_last_release_refuses_the_sessions_after_a_restore(old, keys, new_server, tmp_path):
    old.run("backup", then=[tmp_path / "backup"])
    new = new_server("new")
    new.run("restore", then=[tmp_path / "backup"])
    shutil.copy(key_file(old), key_file(new))
    new.code = environment_of(LAST_RELEASE, tmp_path / "code")
    assert reads_of_all(new.start().url, keys) == WORKING | dict.fromkeys(SESSIONS, INVALID_TOKEN)
    session = request_session(new.url, keys["chosen"])
    new.code = {}
    assert reads(new.restart().url, session) == ALL


@pytest.mark.full
def test_session_works_if_the_clock_is_behind_that_of_the_restore(old):
    old.stop()
    with closing(sqlite3.connect(old.directory / "data" / "metadata.db")) as database:
        after_restore(database, time.time_ns() // 1_000_000 + 86_400_000)
    assert reads(old.start().url, request_session(old.url, FIRST)) == ALL


def test_other_store_with_the_same_keys_refuses_the_sessions(old, keys, new_server, tmp_path):
    new = new_server("new")
    old.run("export", then=[tmp_path / "export"])
    new.run("import", then=[tmp_path / "export"])
    shutil.copy(key_file(old), key_file(new))
    chosen = keys["chosen"]
    assert reads(new.start().url, chosen) == UNKNOWN_KEY
    pair = {"AccessKeyId": chosen.access_key, "SecretAccessKey": chosen.secret_key}
    add_access_key(new.url, FIRST, UserName=create_user(new.url).user, **pair)
    assert reads(new.url, chosen) == reads(new.url, FIRST) == ALL
    assert reads(new.url, keys["session of chosen"]) == INVALID_TOKEN
    assert reads(new.url, keys["session of account"]) == INVALID_TOKEN
    assert files_with_secrets(tmp_path, keys) == []


def test_chosen_key_keeps_the_line_of_the_key_file_that_sealed_it(old, keys):
    first_line = key_file(old).read_text()
    new_line = "n" * 32 + "\n"
    key_file(old).write_text(new_line + first_line)
    later = add_access_key(old.url, FIRST, UserName=keys["chosen"].user, **NEWER_FIELDS)
    assert reads_of_all(old.url, keys) == WORKING
    assert reads(old.url, later) == NARROWED
    assert problems(old) == []
    key_file(old).write_text(new_line)
    assert reads_of_all(old.restart().url, keys) == WITHOUT_KEY_FILE
    assert reads(old.url, later) == NARROWED


def test_chosen_key_can_be_added_again_after_the_key_file_is_lost(old, keys):
    key_file(old).unlink()
    iam = connect(old.restart().url, "iam", FIRST)
    chosen = keys["chosen"]
    pair = {"UserName": chosen.user, "AccessKeyId": chosen.access_key}
    assert reads(old.url, keys["session of chosen"]) == UNKNOWN_KEY
    wait_for(lambda: old.log_lines("key file is missing"))
    with pytest.raises(ClientError, match="EntityAlreadyExists"):
        add_access_key(old.url, FIRST, **pair, SecretAccessKey=chosen.secret_key)
    for name in KEYS:
        iam.delete_access_key(UserName=chosen.user, AccessKeyId=keys[name].access_key)
    add_access_key(old.url, FIRST, **pair, SecretAccessKey=chosen.secret_key)
    assert reads(old.url, chosen) == ALL
    assert reads(old.url, keys["session of chosen"]) == INVALID_TOKEN
    wait_until_resolved(old, "user-key-file")


@pytest.mark.full
def test_rotation_and_rekey_keep_keys_and_sessions(old, keys):
    s3 = connect(old.url, "s3", request_session(old.url, keys["chosen"]))
    s3.put_object(Bucket=BUCKET, Key="open", Body=b"new", ServerSideEncryption="AES256")
    old.run("key", "rotate")
    before = old.rows("SELECT * FROM current")
    old.run("rekey")
    assert old.rows("SELECT * FROM current") != before
    assert s3.get_object(Bucket=BUCKET, Key="open")["Body"].read() == b"new"
    assert reads_of_all(old.restart().url, keys) == WORKING
