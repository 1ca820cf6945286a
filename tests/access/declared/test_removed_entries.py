"""What an entry granted ends with the entry, and nothing else does."""

import json
import os
import signal
import sqlite3
from contextlib import closing, suppress

import httpx
import pytest
from bleepstore.terminal import CommandFailed

from tests.access.declared.declared_store import (
    APP,
    LAKE,
    can_write,
    is_public,
    lake,
    policy,
    statement,
)
from tests.support.query_calls import outcome
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.status_client import call, problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import PATIENCE, wait_for

DENY = statement("Deny", "private/*")
EVERYTHING = {
    "public": "read",
    "cors": ["https://shop.example"],
    "quota": "1MiB",
    "keep_deleted": "3d",
    "lifecycle": [{"prefix": "tmp/", "expire": "7d"}],
    "notifications": [{"target": "hook", "events": ["created"]}],
    "policy": policy(DENY, statement("Allow", "in/*", action="s3:PutObject")),
}
WRITE = {"Effect": "Allow", "Action": "s3:PutObject", "Resource": "*"}
NOT_PRIVATE = {"Effect": "Deny", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::lake/private/*"}


def test_removed_bucket_loses_its_grants_and_keeps_its_protections(store):
    store.start(buckets=lake(**EVERYTHING))
    assert is_public(store.server)
    store.start(buckets=[])

    assert store.statements() == [DENY]
    assert outcome(store.s3.get_bucket_cors, **LAKE) == "404 NoSuchCORSConfiguration"
    assert outcome(store.rule_ids) == "404 NoSuchLifecycleConfiguration"
    assert store.queues() == []
    assert store.s3.head_object(**LAKE, Key="a")["ContentLength"] == 0
    assert store.versioning() == "Enabled"
    assert outcome(store.s3.put_object, **LAKE, Key="big", Body=bytes(2 << 20)).startswith("403")
    assert "3" in store.command("admin", "keep-deleted", "lake")


def test_removed_bucket_keeps_what_the_api_has_added(store):
    store.start(buckets=lake(**EVERYTHING))
    shared = statement("Allow", "shared/*")
    # A client may put the statements back in another spelling.
    respelled = [{**one, "Action": [one["Action"]], "Principal": {"AWS": "*"}} for one in store.statements()]
    store.put_policy(*respelled, shared)
    rules = store.s3.get_bucket_lifecycle_configuration(**LAKE)["Rules"]
    rules.append({"ID": "own", "Status": "Enabled", "Filter": {"Prefix": "a/"}, "Expiration": {"Days": 3}})
    store.s3.put_bucket_lifecycle_configuration(**LAKE, LifecycleConfiguration={"Rules": rules})

    store.start(buckets=[])
    assert not is_public(store.server)
    assert is_public(store.server, "shared/a")
    assert store.rule_ids() == ["own"]


@pytest.mark.parametrize(
    "edit",
    [
        {"Resource": ["arn:aws:s3:::lake/pub/*", "arn:aws:s3:::lake/shared/*"]},
        {"Action": ["s3:GetObject", "s3:GetObjectTagging"]},
        {"Principal": {"AWS": ["*"], "Service": "logging.s3.amazonaws.com"}},
        {"Condition": {"Bool": {"aws:SecureTransport": "false"}}},
    ],
)
def test_grant_ends_with_its_entry_even_if_it_was_edited_with_the_api(store, edit):
    given = statement("Allow", "pub/*")
    store.start(buckets=lake(policy=policy(given), cors=["https://shop.example"]))
    store.put_policy(given | edit)
    (rule,) = store.s3.get_bucket_cors(**LAKE)["CORSRules"]
    rule["AllowedOrigins"].append("https://other.example")
    rule["MaxAgeSeconds"] = 5
    store.s3.put_bucket_cors(**LAKE, CORSConfiguration={"CORSRules": [rule]})
    assert is_public(store.server, "pub/a")

    store.start(buckets=[])
    assert not is_public(store.server, "pub/a")
    assert is_public(store.server, "shared/a") == ("Resource" in edit)
    assert store.s3.get_bucket_cors(**LAKE)["CORSRules"][0]["AllowedOrigins"] == ["https://other.example"]


def test_returning_bucket_cannot_suspend_the_versioning_that_keep_deleted_needs(store):
    store.start(buckets=lake(keep_deleted="3d"))
    store.start(buckets=[])
    assert "keep-deleted lake off" in store.refusal(buckets=lake(versioning=False))


def test_returning_bucket_gets_its_grants_again_and_only_an_edit_lifts_its_deny(store):
    store.start(buckets=lake(**EVERYTHING))
    store.start(buckets=[])
    store.start(buckets=lake(**EVERYTHING))
    assert is_public(store.server)
    assert store.rule_ids() == ["configuration-1"]

    store.start(buckets=lake(public="read"))
    assert is_public(store.server, "private/a")


def test_name_alone_does_not_lift_the_deny_of_a_removed_entry(store):
    store.start(buckets=lake(policy=policy(DENY)))
    store.declare(buckets=[])
    server = store.server
    server.arguments = ["serve", str(server.data), "--config", str(server.configure()), "--port", "0"]
    server.arguments += ["--bucket", "lake"]
    store.start(buckets=[])
    assert store.statements() == [DENY]

    server.arguments = ()
    store.start(buckets=["lake"])
    assert store.statements() == [DENY]


def test_grant_of_an_interrupted_start_ends_with_its_entry(store):
    store.server.prelude = """
import os
from bleepstore.app.provisioning import bucket_changes
put_record = bucket_changes.BucketChange._put_record
async def crash_at_last_write(self, stored, values):
    return await put_record(self, stored, values) if "unfinished" in values else os._exit(1)
bucket_changes.BucketChange._put_record = crash_at_last_write
"""
    store.refusal(buckets=lake(public="read"))
    assert store.server.rows("SELECT count(*) FROM bucket_documents WHERE name = 'policy'") == [(1,)]
    store.server.prelude = ""
    store.start(buckets=[])
    assert not is_public(store.server)


def test_removed_user_is_disabled_and_works_again_when_it_returns(store):
    store.start(buckets=["lake"], users=[APP])
    store.start(buckets=["lake"], users=[])
    assert not can_write(store.server)
    assert [one for one in problems(store.server) if "user" in one["kind"] + one["subject"]] == []
    store.start(buckets=["lake"], users=[APP])
    assert can_write(store.server)


def test_damaged_user_does_not_keep_the_others_enabled(store):
    store.start(buckets=["lake"], users=[{**APP, "access_key": "abe"}, APP])
    assert store.server.stop() == 0
    with closing(sqlite3.connect(store.server.data / "metadata.db")) as database, database:
        database.execute("UPDATE iam SET seq = seq + 1 WHERE name = 'user/abe'")
    store.start(buckets=["lake"], users=[])
    assert not can_write(store.server)
    assert wait_for_problem(store.server, "users-not-applied")


def test_no_worker_answers_before_the_removal(store):
    store.start(buckets=lake(public="read"))
    assert is_public(store.server)
    store.server.workers = 2
    store.server.next_port = store.server.port
    url = f"{store.server.url}/lake/a"
    assert store.server.stop() == 0
    store.server.prelude = """
import asyncio
from bleepstore.app.provisioning import bucket_changes
commit = bucket_changes.BucketChange.commit
async def slow_commit(self):
    await asyncio.sleep(1)
    await commit(self)
bucket_changes.BucketChange.commit = slow_commit
"""
    store.declare(buckets=[])
    store.server.launch()

    def status():
        with suppress(httpx.ConnectError):
            return httpx.get(url, trust_env=False, timeout=PATIENCE).status_code

    assert wait_for(status, "an answer") == 403


def test_worker_that_replaces_another_does_not_apply_the_entries_again(store):
    server = store.server
    server.workers = 2
    store.start(buckets=["gone"])
    store.s3.delete_bucket(Bucket="gone")

    def worker_that_is_done():
        with suppress(OSError, CommandFailed):  # the call may reach the killed worker
            tasks = call(server, "GET", "tasks")["tasks"]
            return next(
                (t["process"] for t in tasks if (t["name"], t["text"]) == ("provisioning", "done")), 0
            )

    writer = wait_for(worker_that_is_done, "the first writer")
    os.kill(writer, signal.SIGKILL)
    wait_for(lambda: worker_that_is_done() not in (None, 0, writer), "the next writer")
    assert store.s3.list_buckets()["Buckets"] == []


def test_user_that_was_renamed_is_disabled_with_its_entry(store):
    store.start(buckets=["lake"], users=[APP])
    store.server.iam.update_user(UserName="app", NewUserName="renamed")
    store.start(buckets=["lake"], users=[])
    assert not can_write(store.server)


@pytest.mark.parametrize("setting", ["groups", "policies"])
def test_removed_group_or_policy_keeps_only_its_denies(store, setting):
    document = policy(WRITE, NOT_PRIVATE)
    entry = {setting: {"writers": {"policy": document} if setting == "groups" else document}}
    users = [{**APP, "rights": ["read-write:lake/private/"]}]
    store.start(buckets=["lake"], users=users, **entry)
    iam = store.server.iam
    if setting == "groups":
        iam.add_user_to_group(UserName="app", GroupName="writers")
    else:
        iam.attach_user_policy(
            UserName="app", PolicyArn=iam.list_policies(Scope="Local")["Policies"][0]["Arn"]
        )
    assert can_write(store.server)

    store.start(buckets=["lake"], users=users)
    assert not can_write(store.server)
    assert not can_write(store.server, "private/a")

    store.start(buckets=["lake"], users=users, **entry)
    assert can_write(store.server)


def test_removed_policy_without_a_deny_takes_no_other_permission_away(store):
    users = [{**APP, "rights": ["read-write:lake/own/"]}]
    store.start(buckets=["lake"], users=users, policies={"writers": policy(WRITE)})
    iam = store.server.iam
    iam.attach_user_policy(UserName="app", PolicyArn=iam.list_policies(Scope="Local")["Policies"][0]["Arn"])
    store.start(buckets=["lake"], users=users, policies=[])
    assert not can_write(store.server)
    assert can_write(store.server, "own/a")


@pytest.mark.parametrize("workers", [1, 2])
def test_start_without_the_file_is_refused_and_revokes_nothing(store, workers):
    store.server.workers = workers
    entries = {"buckets": lake(public="read"), "users": [APP]}
    store.start(**entries)
    server = store.server
    server.arguments = ["serve", str(server.data), "--port", "0"]
    assert str(server.directory / "bleepstore.yaml") in store.refusal()

    server.arguments = ()
    assert "`users: []`" in store.refusal()  # a file without any entries
    store.start(**entries)
    assert server.log_lines("from the configuration") + server.log_lines("bucket lake:") == []
    assert is_public(server)


def test_missing_variable_is_refused_and_an_empty_one_removes_its_entries(store):
    users = {"BLEEPSTORE_USERS": json.dumps([APP])}
    store.server.environ = {**users, "BLEEPSTORE_BUCKETS": "lake:public-read"}
    store.start()

    store.server.environ = users
    assert "variable BLEEPSTORE_BUCKETS" in store.refusal(buckets=["lake"])
    store.server.environ = {"BLEEPSTORE_BUCKETS": ""}
    assert "variable BLEEPSTORE_USERS" in store.refusal(users=[])

    store.server.environ = {"BLEEPSTORE_BUCKETS": "", "BLEEPSTORE_USERS": ""}
    store.start()
    assert not is_public(store.server)
    assert not can_write(store.server)

    store.server.environ = {}
    store.start()


def test_entries_that_grant_nothing_do_not_need_their_source(store):
    store.start(buckets=["plain", *lake(quota="1MiB", versioning=True)])
    store.start()
    assert store.versioning() == "Enabled"


def test_test_restore_starts_without_the_entries_and_revokes_nothing(store, tmp_path):
    store.start(buckets=lake(**EVERYTHING), users=[APP])
    store.server.run("backup", then=[tmp_path / "backup"])
    assert store.server.stop() == 0
    store.server.data.rename(tmp_path / "original")
    store.server.run("restore", then=[tmp_path / "backup", "--trial"])

    for settings in ({}, {"buckets": [], "users": []}):
        store.start(**settings)
        assert is_public(store.server)
        assert can_write(store.server)


@pytest.mark.system
def test_entries_that_the_last_release_has_left_work_and_are_critical(store, tmp_path):
    server = store.server
    server.code = environment_of(LAST_RELEASE, tmp_path / "code")
    kept = {**APP, "access_key": "kept"}
    store.start(buckets=lake(public="read"), users=[APP, kept])
    server.code = {}
    store.start(users=[kept])

    assert is_public(server)
    assert can_write(server)
    assert wait_for_problem(server, "undeclared-entry")["severity"] == "critical"
    assert {one["subject"] for one in problems(server, "undeclared-entry")} == {"bucket/lake", "user/app"}

    store.s3.delete_bucket_policy(**LAKE)
    store.command("user", "remove", "app")
    wait_until_resolved(server, "undeclared-entry")

    store.start(users=[])  # an entry that has survived the upgrade is revoked like any other
    assert not can_write(server, access_key="kept")

    store.put_policy(statement("Allow", "*"))
    store.start(users=[])
    assert problems(server, "undeclared-entry") == []


def test_config_check_lists_the_changes_and_makes_none(store):
    store.start(buckets=lake(public="read"), users=[APP, {**APP, "access_key": "web"}])
    entries = {"buckets": lake(lifecycle=[{"expire": "2d"}]), "users": [{**APP, "rights": []}]}
    while_running = store.check(**entries)
    assert is_public(store.server)
    assert store.server.stop() == 0
    assert store.check(**entries) == while_running

    changes = [line for line in while_running.splitlines() if line.startswith("change: ")]
    assert len(changes) == 4
    assert "user web: is disabled" in changes[0]
    assert "user app: loses the policy read-write@lake" in changes[1]
    assert "bucket lake: loses the Allow statement PublicRead" in changes[2]
    assert "whole bucket: deletes objects after 2 days" in changes[3]

    assert "which this start lacks" in store.check(status=2)
    store.start(**entries)
    assert "change: " not in store.check(**entries)
