"""``Server.reset(initial=True)`` gives a running server the state of a new one."""

import json
import re
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import boto3
import pytest
from bleepstore.sqlite.checksums.verification import find_damaged_rows
from bleepstore.sqlite.ddl.checksum_tables import row_checksum
from bleepstore.testing import Server
from bleepstore_testing.server.events import Events
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.jobs import ACCOUNT, NO_REPORT, ROLE, TAGGING, arn, control_client, generated
from tests.support.notifications import Webhook
from tests.support.replication import put_rules, rule, versioned_bucket
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE, wait_for

SETTINGS = {
    "auth": {"users": [{"access_key": "other", "secret_key": "other-secret", "quota": "1GiB"}]},
    "buckets": ["lake", {"site": {"public": "read", "quota": "1GiB", "keep_deleted": "7d"}}],
    "users": [{"access_key": "app", "secret_key": "secret-of-app", "groups": ["readers"]}],
    "groups": {"readers": {"rights": ["read-only:lake"]}},
    "storage": {"cold_classes": "archive"},
    "bucket_logging": {"interval": "1s"},
}
ALLOW = json.dumps(
    {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
)
COUNTERS = {"seq", "counted", "cursor", "id", "bucket_id", "created", "since", "feature_level"}
"""Columns that differ between two new servers, or continue after a reset."""
RANDOM = re.compile(r'"sealed":"[^"]*"|A(GP|ID)A\w{16}|"created":\d+')
"""The parts of users and groups that differ each time they are created."""


def client(server, service="s3", access_key="test", secret_key="test", token=None):
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key, "aws_session_token": token}
    config = Config(retries={"total_max_attempts": 1})
    return boto3.client(service, endpoint_url=server.endpoint, region_name="us-east-1", config=config, **keys)


def names(s3):
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def content(server):
    """The rows of all tables without counters, random ids and times, and the files of objects and logs."""
    data = Path(server._folder, "data")
    tables = {}
    with closing(sqlite3.connect(f"file:{next(data.rglob('metadata.db'))}?mode=ro", uri=True)) as db:
        db.create_function("seal", -1, row_checksum)
        assert find_damaged_rows(db) == []
        db.row_factory = sqlite3.Row
        db.execute("BEGIN")
        query = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB '*seal*'"
        for (table,) in db.execute(query).fetchall():
            rows = [
                repr([value for name, value in dict(row).items() if name not in COUNTERS])
                for row in db.execute(f"SELECT * FROM {table}")
            ]
            kept = (row for row in rows if not row.startswith("['restored/"))  # it ends sessions
            tables[table] = sorted(RANDOM.sub("*", row) for row in kept)
    files = *data.glob("objects/blobs/**/*"), *data.rglob("access-log/*")
    return tables | {"files": [file for file in files if file.is_file()]}


@pytest.fixture(scope="module")
def webhook():
    with Webhook() as webhook:
        thread = threading.Thread(target=webhook.serve_forever, args=(0.01,))
        thread.start()
        yield webhook
        webhook.shutdown()
        thread.join()


@pytest.fixture(scope="module")
def shared_server(webhook):
    target = {"type": "webhook", "url": f"http://127.0.0.1:{webhook.server_port}/"}
    with Server(SETTINGS | {"notifications": {"targets": {"hook": target}}}) as server:
        yield server, content(server)


@pytest.fixture
def server(shared_server):
    shared_server[0].reset(initial=True)
    return shared_server[0]


def notify(s3, bucket):
    queue = {"QueueArn": "arn:bleepstore:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [queue]}
    )


def log_access(s3, bucket, target):
    status = {"LoggingEnabled": {"TargetBucket": target, "TargetPrefix": f"{bucket}/"}}
    s3.put_bucket_logging(Bucket=bucket, BucketLoggingStatus=status)


def fill_buckets(server, s3):
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    Events(server, "locked")
    notify(s3, "locked")
    log_access(s3, "locked", "lake")
    put_rules(s3, "locked", rule(versioned_bucket(s3, "replicas", ObjectLockEnabledForBucket=True)))
    for size in (1, 100_000):
        s3.put_object(Bucket="locked", Key="held", Body=bytes(size), ObjectLockLegalHoldStatus="ON")
    s3.copy_object(Bucket="lake", Key="copy", CopySource="locked/held")
    s3.put_object(Bucket="lake", Key="secret", Body=b"x", ServerSideEncryption="aws:kms")
    s3.put_object(Bucket="lake", Key="cold", Body=b"x", StorageClass="GLACIER")
    s3.restore_object(Bucket="lake", Key="cold", RestoreRequest={"Days": 1})
    upload = s3.create_multipart_upload(Bucket="lake", Key="unfinished")["UploadId"]
    for number, size in enumerate((1, 100_000), 1):
        s3.upload_part(Bucket="lake", Key="unfinished", UploadId=upload, PartNumber=number, Body=bytes(size))
    deny = {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": [arn("locked"), arn("locked/*")]}
    s3.put_bucket_policy(Bucket="locked", Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    server.delete_bucket("site")


def change_accounts(server):
    iam = client(server, "iam")
    iam.create_user(UserName="anna")
    iam.create_access_key(UserName="anna")
    iam.create_group(GroupName="staff")
    iam.create_policy(PolicyName="all", PolicyDocument=ALLOW)
    iam.remove_user_from_group(GroupName="readers", UserName="app")
    other = client(server, "s3", "other", "other-secret")
    other.create_bucket(Bucket="of-other")
    other.put_object(Bucket="of-other", Key="a", Body=b"x")
    control = control_client(SimpleNamespace(url=server.endpoint, region=server.region), server)
    job = {"Operation": TAGGING, "Report": NO_REPORT, "Priority": 1, "RoleArn": ROLE, **generated("lake")}
    control.create_job(AccountId=ACCOUNT, ClientRequestToken="token", **job)


def test_reset_leaves_the_rows_and_files_of_a_new_server(shared_server, server, webhook):
    _, initial = shared_server
    webhook.answer = lambda bucket, key: 503 if key else 200
    s3 = client(server)
    fill_buckets(server, s3)
    change_accounts(server)
    server.fail("ListBuckets", required=False)
    changed = {table for table, rows in content(server).items() if rows != initial[table]}
    assert changed >= {"blobs", "events", "files", "history", "iam", "jobs", "keys", "locks", "restores"}
    server.reset(initial=True)
    assert content(server) == initial
    assert server.requests() == []
    assert names(s3) == ["lake", "site"]
    assert client(server, "s3", "app", "secret-of-app").list_objects_v2(Bucket="lake")["KeyCount"] == 0
    events = Events(server, "lake")
    s3.put_object(Bucket="lake", Key="secret", Body=b"new", ServerSideEncryption="aws:kms")
    assert [len(event["s3"]["object"]["sequencer"]) for event in events] == [16]
    assert s3.get_object(Bucket="lake", Key="secret")["Body"].read() == b"new"


def test_reset_ends_keys_and_sessions_that_were_in_use(server):
    iam = client(server, "iam")
    sts = client(server, "sts")
    iam.create_user(UserName="anna")
    iam.put_user_policy(UserName="anna", PolicyName="all", PolicyDocument=ALLOW)
    keys = iam.create_access_key(UserName="anna")["AccessKey"], sts.get_session_token()["Credentials"]
    clients = [
        client(server, "s3", k["AccessKeyId"], k["SecretAccessKey"], k.get("SessionToken")) for k in keys
    ]
    assert all(map(names, clients))
    other = Server({"auth": {"access_key": "other", "secret_key": "other-secret"}})
    other.endpoint = server.endpoint
    with closing(other._client), pytest.raises(RuntimeError, match="Only the root credentials"):
        other.reset(initial=True)
    server.reset(initial=True)
    for s3 in clients:
        with pytest.raises(ClientError, match=r"InvalidAccessKeyId|InvalidToken"):
            s3.list_buckets()


def test_held_writes_do_not_outlast_the_reset(server):
    s3 = client(server)
    with ThreadPoolExecutor() as pool, server.hold(["PutObject", "CreateBucket"], times=2) as hold:
        pool.submit(s3.put_object, Bucket="lake", Key="late", Body=bytes(1_000_000))
        pool.submit(s3.create_bucket, Bucket="late")
        hold.wait(2, PATIENCE)
        server.reset(initial=True)
    assert names(s3) == ["lake", "site"]
    assert s3.list_objects_v2(Bucket="lake")["KeyCount"] == 0


@pytest.mark.full
def test_background_work_continues_without_that_of_the_last_test(server, webhook):
    s3 = client(server)

    def write(bucket):
        s3.create_bucket(Bucket=bucket)
        notify(s3, bucket)
        log_access(s3, bucket, "lake")
        s3.put_object(Bucket=bucket, Key="a", Body=b"x")

    webhook.answer = lambda bucket, key: 503 if key and bucket == "before" else 200
    write("before")
    wait_for(lambda: ("before", "a") in webhook.tried)
    s3.head_bucket(Bucket="before")  # a line that is still in memory
    server.reset(initial=True)
    webhook.answer = lambda bucket, key: 200
    write("after")
    wait_for(lambda: webhook.keys("after"))
    logs = wait_for(lambda: s3.list_objects_v2(Bucket="lake", Delimiter="/").get("CommonPrefixes"))
    assert webhook.keys("before") == []
    assert logs == [{"Prefix": "after/"}]


@pytest.mark.full
def test_server_with_a_dialect_keeps_it():
    with Server({"server": {"dialect": "minio"}, "buckets": ["lake"]}) as server:
        initial = content(server)
        server.reset(initial=True)
        assert content(server) == initial


@pytest.mark.full
def test_server_for_the_mock_is_lenient_and_has_cold_storage():
    with Server._for_mock() as server:
        server.reset(initial=True)
        assert server._admin("PUT", "rehearsal", "leniency", content={"lenient": True})
        s3 = client(server)
        s3.create_bucket(Bucket="cold")
        s3.put_object(Bucket="cold", Key="a", Body=b"x", StorageClass="GLACIER")
        with pytest.raises(ClientError, match="InvalidObjectState"):
            s3.get_object(Bucket="cold", Key="a")


def test_server_that_is_not_for_tests_refuses_and_names_the_setting():
    with pytest.raises(RuntimeError, match=r"test server: remove .* server\.workers"):
        Server({"server": {"workers": 2}}).reset(initial=True)


WITHOUT_RESET = {
    "a reset inside policy() or permissions() keeps the block": "ActiveRoles",
    "initial_state resets it": "ActiveFaults BackgroundRunner FailingWork Processes RequestLog",
    "it comes from the settings and the plugins": (
        "AlertTest BackupTask Cleanup ControlRows DueWork Endpoints LocalBackend NewSinks OperationTable "
        "FilesBackend Hooks Pipeline RegionalEndpoints RehearsalHooks RemoteTarget RuleReader Services "
        "SharedMemory SnapshotApi Targets TokenWatch AlertUrls FirstCalls IamApi RemovedParts _AlertTasks"
    ),
    "it depends on iam_seq, or on ids of buckets, which are not used again": (
        "DailySchedule OrphanedRules ReplicationCounts Witnesses _RecentRules _UsedDocuments"
    ),
    "it belongs to running requests": "Pacer _Beginnings _Listeners _Pending _Turns",
    "it is computed again in each round": (
        "KeyCheck MaintenanceCheck ProblemMonitor Scans WaitingGarbage _WatchHolder"
    ),
    "it is a metric or limits log lines": "FilterCounts ReplyBatches RequestCounters _Logged",
    "it is constant while the process runs": "ServerStart",
    "only clusters have it": "RepairSchedule",
    "servers for tests do not have it": "ClockGuard FolderAdvice _Gateway _ServedBucket",
}
"""The classes in ``Services.shared`` that need no method ``reset_for_tests``, by the reason."""


def test_all_shared_state_has_a_reset_or_a_reason():
    """A new class needs the method (see ``server_process.initial_state``), or an entry above."""
    pattern = r"^class (\w+)|shared(?:\[(\w+)\](?= =|, )|\.setdefault\((\w+))|def (reset_for_tests)"
    shared = set()
    with_reset = set()
    for path in (*ROOT.glob("core/src/**/*.py"), *ROOT.glob("plugins/*/src/**/*.py")):
        text = path.read_text(encoding="utf-8")
        current = ""
        if path.name == "exchange.py" or not ("shared" in text or "reset_for_tests" in text):
            continue
        for name, assigned, default, reset in re.findall(pattern, text, re.MULTILINE):
            current = name or current
            if (key := assigned or default) == "cls" or not (key.islower() or key == ""):
                shared.add(current if key == "cls" else key)
            if reset:
                with_reset.add(current)
    assert {"Observer", "RequestLog"} <= shared
    assert shared - with_reset - set(" ".join(WITHOUT_RESET.values()).split()) == set()
