"""While one user keeps the server busy, other users and accounts do not wait long, and memory stays bounded.

With ``-s``, each test prints the waits and the growth that it has measured.
"""

import json
import re
import socket
import ssl
from contextlib import ExitStack
from itertools import cycle
from pathlib import Path
from urllib.parse import urlencode

import boto3
import pytest
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.features.from_minio.event_stream_client import EventStream, watch_rows
from tests.support.accounts import FIRST
from tests.support.certificates import Authority
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import KeyPair, connect, request_session
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.bystander import ATTEMPTS, LONGEST_WAIT, Bystander
from tests.support.wire.raw_http import Connection, request_bytes
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.full

MAX_GROWTH = 100_000_000
"""Bytes."""
LISTENERS = 498
"""Two more read their events."""
CALLS = 100
ADMIN = "/_bleepstore/v1"
LISTEN = "?events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A"


def signed(server, pair, target, form=None):
    """A GET, or a call of IAM with a ``form``."""
    method, body = ("GET", b"") if form is None else ("POST", urlencode(form, safe="*:").encode())
    request = AWSRequest(method, server.url + target, {"Host": f"127.0.0.1:{server.port}"}, body)
    signer, service = (S3SigV4Auth, "s3") if form is None else (SigV4Auth, "iam")
    signer(
        Credentials(pair.access_key, pair.secret_key, getattr(pair, "token", None)), service, "us-east-1"
    ).add_auth(request)
    return request_bytes(method, target, {**request.headers, "Content-Length": len(body)}, body)


def memory(server, field):
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(rf"{field}:\s+(\d+)", status)[1]) * 1024


class Scene:
    """A server whose first account has the bucket ``busy``, and the users ``busy`` and ``quiet``."""

    def __init__(self, server):
        self.server = server
        self.s3 = connect(server.url, "s3", FIRST)
        self.iam = connect(server.url, "iam", FIRST)
        self.s3.create_bucket(Bucket="busy")
        self.busy = self._new_user("busy")
        self.quiet = self._new_user("quiet")
        self.bystanders = Bystander(server), Bystander(server, self.quiet, "quiet")

    def _new_user(self, name):
        self.iam.create_user(UserName=name)
        rights = policy(allow(["s3:*", "iam:Simulate*", "bleepstore:*"]))
        self.iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=rights)
        key = self.iam.create_access_key(UserName=name)["AccessKey"]
        return KeyPair(name, key["AccessKeyId"], key["SecretAccessKey"])

    def send_at_once(self, requests):
        with ExitStack() as stack:
            connections = [stack.enter_context(Connection(self.server.port)) for _ in range(CALLS)]
            for connection, request in zip(connections, cycle(requests)):
                connection.send(request)
            for connection in connections:
                reply = connection.reply()
                assert reply.status == 200, reply.body[:500]

    def check(self, work):
        """Fail if a bystander waits too long during ``work``, or if the server grows too much."""
        before = memory(self.server, "VmRSS")
        (account, user) = self.bystanders
        waits = []
        for _ in range(ATTEMPTS):
            waits.append(account.longest_wait(lambda: waits.append(user.longest_wait(work))))
            growth = memory(self.server, "VmHWM") - before
            print(f"\nelapsed: account {account.elapsed:.3f} s, user {user.elapsed:.3f} s; {growth:,} bytes")
            assert growth < MAX_GROWTH
            if max(waits[-2:]) < LONGEST_WAIT:
                return
        raise AssertionError(f"another user and another account waited {waits} s")


@pytest.fixture
def scene(tmp_path, request):
    settings = {"metadata": {"durability": "relaxed"}, "server": {"http": getattr(request, "param", "fast")}}
    server = ServerProcess(tmp_path, settings=settings)
    try:
        yield Scene(server.start())
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


# --- listeners --------------------------------------------------------------------------------------


def long_keys(s3, bucket="busy", count=400, start=""):
    """JSON needs six bytes for the character DEL. After an emoji, Python needs four for each character."""
    objects = [{"Key": f"{start}{number:04}" + "\x7f" * 1000} for number in range(count)]
    s3.delete_objects(Bucket=bucket, Delete={"Objects": objects, "Quiet": True})
    return count


def long_headers(s3):
    for number in range(10):
        s3.put_object(Bucket="busy", Key=f"{number}", ContentType='"' * 7000)
    return 10


def listen_without_reading(server, stack, bucket, pair, tls=None):
    connection = stack.enter_context(socket.socket())
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)  # as in a network: small buffers
    connection.settimeout(PATIENCE)
    connection.connect(("127.0.0.1", server.port))
    if tls is not None:
        connection = stack.enter_context(tls.wrap_socket(connection, server_hostname="127.0.0.1"))
    connection.sendall(signed(server, pair, f"/{bucket}{LISTEN}"))
    assert connection.recv(12) == b"HTTP/1.1 200"
    return connection


def keep_versions(s3, bucket):
    """Enable versioning, so that each deletion is an event."""
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


@pytest.mark.parametrize(
    ("scene", "write"), [("fast", long_keys), ("fast", long_headers), ("asgi", long_keys)], indirect=["scene"]
)
def test_listeners_that_read_nothing_harm_no_other_user(scene, write):
    keep_versions(scene.s3, "busy")
    pairs = [scene.busy, *(request_session(scene.server.url, scene.busy) for _ in range(9))]

    def work():
        wait_for(lambda: watch_rows(scene.server) == 0, "the end of the listeners of an earlier attempt")
        with ExitStack() as stack:
            # The listeners of a user take turns, so the others are blocked when this one has all events.
            own = stack.enter_context(EventStream(scene.server.url, "busy", scene.busy))
            other = stack.enter_context(EventStream(scene.server.url, "busy", scene.quiet))
            for _, pair in zip(range(LISTENERS), cycle(pairs)):
                listen_without_reading(scene.server, stack, "busy", pair)
            count = write(scene.s3)
            assert len(other.keys(count)) == len(own.keys(count)) == count

    scene.check(work)


def test_listeners_of_many_buckets_that_read_nothing_harm_no_other_user(scene):
    buckets = [f"busy-{number}" for number in range(100)]
    for bucket in buckets:
        scene.s3.create_bucket(Bucket=bucket)
        keep_versions(scene.s3, bucket)

    def work():
        with ExitStack() as stack:
            for bucket in buckets:
                listen_without_reading(scene.server, stack, bucket, scene.busy)
                long_keys(scene.s3, bucket, 200, "\U0001f642")

    scene.check(work)


def test_listeners_that_read_nothing_over_tls_take_little_memory(tmp_path_factory):
    authority = Authority.issue(tmp_path_factory.mktemp("authority"))
    tls = {"certificate": str(authority.certificate), "key": str(authority.key)}
    server = ServerProcess(tmp_path_factory.mktemp("tls"), settings={"server": {"tls": tls}}, forked=False)
    context = ssl.create_default_context(cafile=authority.ca)
    with ExitStack() as stack:
        stack.callback(server.kill)
        session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name="us-east-1")
        s3 = session.client("s3", endpoint_url=server.start().url, verify=str(authority.ca))
        s3.create_bucket(Bucket="busy")
        keep_versions(s3, "busy")
        before = memory(server, "VmRSS")
        for _ in range(LISTENERS + 2):
            last = listen_without_reading(server, stack, "busy", FIRST, context)
        last_key = b'"key":"%04d' % (long_keys(s3) - 1)
        received = b""
        while last_key not in received:
            data = last.recv(65536)
            assert data
            received = received[-20:] + data
        print(f"\n{(growth := memory(server, 'VmHWM') - before):,} bytes")
        assert growth < MAX_GROWTH


# --- calls that ask the policies many questions -----------------------------------------------------


def many_folders(number, count=60):
    """It names ``count`` squared folders, and differs for each ``number``."""
    prefixes = {"StringLike": {"s3:prefix": [f"{number}{one:x}/*" for one in range(count)]}}
    return {**allow("s3:*", *(f"busy*{one:x}" for one in range(count // 2)), "busy"), "Condition": prefixes}


def test_own_folders_with_large_session_policies_harm_no_other_user(scene):
    sessions = [
        request_session(scene.server.url, scene.busy, many_folders(number)) for number in range(CALLS)
    ]
    scene.check(
        lambda: scene.send_at_once([signed(scene.server, one, f"{ADMIN}/own-folders") for one in sessions])
    )


@pytest.mark.parametrize(
    ("target", "query"),
    [
        ("/own-folders", {"bucket": "busy", "prefix": "a" * 980 + "/a" * 10}),
        ("/buckets/busy/rights", {"prefix": "a" * 1000}),
        ("/iam-rights", {"resource": "arn:aws:iam::1:user/" + "a" * 2000}),
    ],
    ids=["parents", "bucket rights", "iam rights"],
)
def test_questions_about_large_policies_harm_no_other_user(scene, target, query):
    resources = [f"busy/*a?{number}*" for number in range(450)]
    scene.s3.put_bucket_policy(Bucket="busy", Policy=policy({**allow("s3:*", *resources), "Principal": "*"}))
    for number in range(5):
        resources = [f"arn:aws:iam::*:*a?{number}{one}*" for one in range(100)]
        document = policy({**allow("iam:*"), "Resource": resources})
        created = scene.iam.create_policy(PolicyName=f"large-{number}", PolicyDocument=document)
        scene.iam.attach_user_policy(UserName="busy", PolicyArn=created["Policy"]["Arn"])
    scene.check(
        lambda: scene.send_at_once([signed(scene.server, scene.busy, f"{ADMIN}{target}?{urlencode(query)}")])
    )


def test_simulations_of_large_policies_harm_no_other_user(scene):
    document = json.dumps({"Statement": allow("s3:*", *(f"*1{number}b*" for number in range(2000)))})
    form = {
        "Action": "SimulateCustomPolicy",
        "ActionNames.member.1": "s3:GetObject",
        "PolicyInputList.member.1": document,
    }
    scene.check(lambda: scene.send_at_once([signed(scene.server, scene.busy, "/", form)]))


# --- calls that read many records -------------------------------------------------------------------


@pytest.mark.parametrize(
    "target",
    [
        "/",
        f"{ADMIN}/buckets/busy/find?words=key&limit=1000",
        f"{ADMIN}/buckets/busy/folder",
        f"{ADMIN}/buckets/busy/lifecycle",
        f"{ADMIN}/buckets/busy/lifecycle/object?key=key-0",
    ],
)
def test_reads_of_many_records_harm_no_other_user(scene, target):
    rules = [
        {"ID": f"{number}", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 9 + number}}
        for number in range(30 if target.endswith("lifecycle") else 500)
    ]
    scene.s3.put_bucket_lifecycle_configuration(Bucket="busy", LifecycleConfiguration={"Rules": rules})
    wire = Wire(scene.server)
    for number in range(1000):
        assert (
            wire.ask("PUT", f"/bucket-{number}" if target == "/" else f"/busy/key-{number}", b"").status
            == 200
        )
    scene.check(lambda: scene.send_at_once([signed(scene.server, scene.busy, target)]))
