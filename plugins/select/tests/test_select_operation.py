"""SelectObjectContent on a running server, with boto3."""

import bz2
import gzip
import json
import os
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from plugins.select.tests.select_queries_in_process import HEADER, LINES, PARQUET, PLAIN, parquet
from tests.support.accounts import SECOND, THIRD
from tests.support.encryption import MODES, encrypting_server, to_read, upload_in_parts
from tests.support.linux_only import needs_proc
from tests.support.waiting import wait_for
from tests.support.wire.bystander import Bystander
from tests.support.wire.signed_wire import Unsigned

ALL = "SELECT * FROM S3Object"
ROWS = b"".join(b"%d,%b\n" % (number, b"x" * 90) for number in range(60_000))
BOMB = bz2.compress(b"%b\n" % (b"a" * 99) * 10_000) * 10_000
"""10 GB of records."""
SLOW = f"{ALL} WHERE " + " OR ".join(f"UPPER(_1) || '{number}' LIKE '%A_B'" for number in range(20))
ENDLESS = {"Key": "endless", "Expression": SLOW, "InputSerialization": PLAIN | {"CompressionType": "BZIP2"}}


@contextmanager
def running(directory, **sections):
    server = encrypting_server(directory, **sections)
    try:
        server.start().s3.create_bucket(Bucket="data")
        server.s3.put_object(Bucket="data", Key="endless", Body=BOMB)
        yield server
    finally:
        server.kill()


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    limits = {"memory": "256MiB", "queries": 1}
    with running(tmp_path_factory.mktemp("select"), select=limits) as server:
        yield server


def start(s3, **arguments):
    defaults = {"Bucket": "data", "Key": "object", "Expression": ALL, "ExpressionType": "SQL"}
    defaults |= {"InputSerialization": PLAIN, "OutputSerialization": PLAIN}
    return s3.select_object_content(**(defaults | arguments))["Payload"]


def events_of(s3, **arguments):
    events = start(s3, **arguments)
    try:
        return [event for event in events if "Cont" not in event]
    finally:
        events.close()


def select(s3, **arguments):
    events = events_of(s3, **arguments)
    assert events[-1] == {"End": {}}
    return b"".join(event["Records"]["Payload"] for event in events if "Records" in event)


def error_of(s3, **arguments):
    with pytest.raises(ClientError) as raised:
        events_of(s3, **arguments)
    return raised.value.response["Error"]


def query_processes(server):
    pids = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            parent = int((process / "stat").read_text().rpartition(")")[2].split()[1])
            if parent == server.process.pid and b"query_process" in (process / "cmdline").read_bytes():
                pids.append(int(process.name))
    return pids


def test_stream_has_records_progress_stats_and_end(server):
    text = b"name,age\nAda,36\nBob,9\n"
    server.s3.put_object(Bucket="data", Key="object", Body=(data := gzip.compress(text)))
    events = events_of(
        server.s3,
        Expression="SELECT name FROM S3Object WHERE CAST(age AS INT) > 10",
        InputSerialization=HEADER | {"CompressionType": "GZIP"},
        OutputSerialization={"JSON": {"RecordDelimiter": "\r\n"}},
        RequestProgress={"Enabled": True},
    )
    assert [event["Records"]["Payload"] for event in events if "Records" in event] == [b'{"name":"Ada"}\r\n']
    details = {"Details": {"BytesScanned": len(data), "BytesProcessed": len(text), "BytesReturned": 16}}
    assert events[-3:] == [{"Progress": details}, {"Stats": details}, {"End": {}}]


@pytest.mark.full
def test_quoted_line_ends_need_less_memory_than_the_object_has(server):
    part = gzip.compress(b'1,"%b\n%b"\n' % (b"x" * 497, b"y" * 497) * 1000)
    server.s3.put_object(Bucket="data", Key="object", Body=part * 300)  # 300 MB, and the limit is 256 MiB
    source = {"CSV": {"AllowQuotedRecordDelimiter": True}, "CompressionType": "GZIP"}
    assert (
        select(server.s3, Expression="SELECT COUNT(*) FROM S3Object", InputSerialization=source)
        == b"300000\n"
    )


@pytest.mark.full
def test_encrypted_object_in_parts_is_read_with_the_key_of_the_client(server):
    upload_in_parts(server, "data", "object", [ROWS[: 5 << 20], ROWS[5 << 20 :]], "customer")
    assert select(server.s3, **to_read("customer")) == ROWS
    assert error_of(server.s3)["Code"] == "InvalidRequest"
    assert error_of(server.s3, **to_read("other-customer"))["Code"] == "AccessDenied"


@pytest.mark.full
def test_parquet_query_reads_only_its_ranges(server):
    data = parquet({"n": range(2000), "noise": [os.urandom(1000) for _ in range(2000)]}, row_group_size=500)
    server.s3.put_object(Bucket="data", Key="object", Body=data, **MODES["kms"])
    records, stats, _ = events_of(
        server.s3, Expression="SELECT n FROM S3Object WHERE n = 1234", InputSerialization=PARQUET
    )
    assert records["Records"]["Payload"] == b"1234\n"
    assert 0 < stats["Stats"]["Details"]["BytesScanned"] < len(data) / 4


@pytest.mark.full
def test_query_needs_the_right_of_get_object_and_can_name_a_version(server):
    s3 = server.s3
    other = server.client(SECOND)
    s3.create_bucket(Bucket="versions")
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket="versions", Key="object", Body=b"old")["VersionId"]
    s3.put_object(Bucket="versions", Key="object", Body=b"new")

    def allow(action):
        statement = {
            "Effect": "Allow",
            "Principal": "*",
            "Action": action,
            "Resource": "arn:aws:s3:::versions/*",
        }
        s3.put_bucket_policy(Bucket="versions", Policy=json.dumps({"Statement": [statement]}))

    def add_version(request, **_):
        request.url += f"&versionId={old}"

    s3.delete_public_access_block(Bucket="versions")
    assert error_of(other, Bucket="versions")["Code"] == "AccessDenied"
    assert error_of(s3, Bucket="versions", Key="absent")["Code"] == "NoSuchKey"
    allow("s3:GetObject")
    assert select(other, Bucket="versions") == b"new\n"
    other.meta.events.register("before-sign.s3.SelectObjectContent", add_version)
    assert error_of(other, Bucket="versions")["Code"] == "AccessDenied"
    allow("s3:GetObjectVersion")
    assert select(other, Bucket="versions") == b"old\n"


def test_syntax_error_has_code_and_position(server):
    error = error_of(server.s3, Key="endless", Expression="SELECT * FRM S3Object")
    assert error["Code"] == "ParseSelectMissingFrom"
    assert error["Message"] == "Expected FROM but found 'FRM' at line 1, column 10."


@pytest.mark.full
def test_error_after_the_first_records_is_a_message_in_the_stream(server):
    data = gzip.compress(b"1,%b\n" % (b"x" * 1000) * 60_000 + b"\xff\n", 1)
    server.s3.put_object(Bucket="data", Key="object", Body=data)
    events = start(server.s3, InputSerialization=PLAIN | {"CompressionType": "GZIP"})
    with pytest.raises(ClientError, match=r"InvalidTextEncoding.*near byte 60,180,000") as raised:
        sum(1 for _ in events)
    events.close()
    assert raised.typename == "EventStreamError"


@pytest.mark.full
def test_query_that_needs_100_gb_is_stopped_at_the_memory_limit(server):
    server.s3.put_object(Bucket="data", Key="object", Body=b'{"a": "%b"}\n' % (b"x" * 1_000_000) * 20)
    expression = f"SELECT {' || '.join(['CAST(s.a AS STRING)'] * 100)} FROM S3Object s"
    error = error_of(server.s3, Expression=expression, InputSerialization=LINES)
    assert error["Code"] == "OverMaxMemory"
    assert "256 MiB" in error["Message"]


@pytest.mark.full
def test_endless_query_is_stopped_at_the_timeout(tmp_path):
    with running(tmp_path, select={"timeout": "1s"}) as server:
        error = error_of(server.s3, **ENDLESS)
        assert error["Code"] == "OverMaxQueryTime"
        assert "after 1s" in error["Message"]
        assert query_processes(server) == []


@pytest.mark.full
@needs_proc
def test_query_has_low_priority_holds_its_slot_and_ends_when_the_client_leaves(tmp_path):
    with running(tmp_path, select={"queries": 1, "queue_timeout": "10ms"}) as server:
        events = start(server.s3, **ENDLESS, RequestProgress={"Enabled": True})
        (pid,) = query_processes(server)
        wait_for(lambda: os.getpriority(os.PRIO_PROCESS, pid) >= 10)
        assert error_of(server.client(), Key="endless")["Code"] == "SlowDown"
        assert server.read("data", "endless") == BOMB
        events.close()
        wait_for(lambda: not query_processes(server))


def test_unsigned_query_of_a_public_object_is_refused(server):
    server.s3.put_object(Bucket="data", Key="public", Body=b"1\n", ACL="public-read")
    unsigned = Unsigned(server)
    assert unsigned.read("/data/public") == b"1\n"
    reply = unsigned.ask("POST", "/data/public?select&select-type=2", b"<SelectObjectContentRequest/>")
    assert reply.error() == (403, "AccessDenied")


@pytest.mark.full
def test_account_that_holds_all_slots_delays_neither_requests_nor_query_of_another(tmp_path):
    with running(tmp_path, select={"queue_timeout": "10m"}) as server, ExitStack() as stack:
        bystander = Bystander(server)
        other = server.client(THIRD)
        unread = []

        def query_next_to_unread_results():
            while len(unread) < 2:
                unread.append(stack.enter_context(closing(start(server.s3, **ENDLESS | {"Expression": ALL}))))
            assert select(other, Bucket="bystander", Key="key") == b"1,2\n"

        bystander.check(query_next_to_unread_results)


@pytest.mark.full
def test_client_that_does_not_read_loses_its_slot_to_a_waiting_query(tmp_path):
    with running(tmp_path, select={"queries": 1, "queue_timeout": "2s"}) as server:
        server.s3.put_object(Bucket="data", Key="object", Body=b"1\n")

        def gets_slot():
            with suppress(ClientError):
                return select(server.client()) == b"1\n"

        with closing(start(server.s3, **ENDLESS | {"Expression": ALL})) as unread:
            wait_for(gets_slot)
            with pytest.raises(ClientError, match=r"RequestTimeout.*not read for 1 s"):
                sum(1 for _ in unread)


def test_server_without_the_plugin_says_what_to_install(tmp_path):
    with running(tmp_path, plugins={"disabled": ["select"]}) as server:
        error = error_of(server.s3, Key="endless")
        assert error["Code"] == "NotImplemented"
        assert "bleepstore-select. On the server, `bleepstore plugins` shows" in error["Message"]
