"""The overview and its charts, and which pages about the server a visitor is offered."""

import json
import os
import re
import signal
import uuid

import boto3
import httpx
import pytest
from bleepstore.terminal import CommandFailed, format_time
from bleepstore_console.server.background_tasks import PURPOSES
from bleepstore_console.server.charts import History

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.server import ServerProcess
from tests.support.status_client import call
from tests.support.waiting import wait_for

PAGES = ("/overview", "/activity", "/notifications", "/encryption", "/server")


def words(reply):
    assert reply.status_code == 200, reply.text
    return " ".join(re.sub(r"<[^>]*>", " ", reply.text.partition("<main")[2]).split())


def offered(console):
    page = console.get("/").text
    return [path for path in PAGES if f'href="{path}"' in page]


def total(server, name, span="hour"):
    return sum(step[name] for step in call(server, "GET", "history", span=span)["steps"])


def client(server, service):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    return boto3.session.Session(**keys, region_name=server.region).client(service, endpoint_url=server.url)


def delegate(server, *calls):
    iam = client(server, "iam")
    name = f"delegate-{uuid.uuid4().hex[:8]}"
    iam.create_user(UserName=name)
    statement = {"Effect": "Allow", "Action": [f"bleepstore:{one}" for one in calls], "Resource": "*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    iam.put_user_policy(UserName=name, PolicyName="calls", PolicyDocument=document)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


@pytest.fixture
def start(tmp_path):
    servers = []

    def start(**arguments):
        servers.append(ServerProcess(tmp_path / str(len(servers)), **arguments))
        return servers[-1].start()

    yield start
    for server in servers:
        server.kill()


@pytest.mark.parametrize(("account", "path"), [(FIRST, "/overview"), (SECOND, "/")])
def test_sign_in_leads_only_an_administrator_to_the_overview(server, account, path):
    keys = {"access_key": account.access_key, "secret_key": account.secret_key}
    origin = {"Origin": server.console}
    reply = httpx.post(f"{server.console}/sign-in?next=/", data=keys, headers=origin, trust_env=False)
    assert reply.headers["location"] == path


@pytest.mark.full
def test_overview_has_usage_and_requests_from_before_the_first_visitor(start, sign_in):
    server = start()
    s3 = client(server, "s3")
    for name, size in (("a-small", 5), ("b-large", 2043)):
        s3.create_bucket(Bucket=name)
        s3.put_object(Bucket=name, Key="key", Body=bytes(size))
    errors = total(server, "client_errors")
    with pytest.raises(s3.exceptions.NoSuchKey):
        s3.get_object(Bucket="a-small", Key="none")
    assert total(server, "client_errors") == errors + 1
    console = sign_in(of=server)
    for path in ("/", "/buckets/a-small/settings", "/jobs/new?path=a-small"):  # they get replies with 404
        assert console.get(path, follow_redirects=True).status_code == 200
    errors += 1
    assert total(server, "client_errors") == errors
    for span in ("hour", "day"):
        page = words(console.get("/overview", params={"span": span}))
        assert "Stored 2.0 KiB in 2 buckets Objects 2 " in page
        assert "b-large 1 2.0 KiB a-small 1 5 B" in page
        assert f"0 server errors (5xx) {errors} client error" in page
        assert re.search(r"2\.\d KiB received", page)
        assert ("per 15 minutes" in page) == (span == "day")
    for text in ("Not protected", "Disk space", "New bucket", "before the server started"):
        assert text in page


@pytest.mark.full
def test_history_has_all_workers_and_outlasts_their_end(start):
    server = start(workers=2)
    before = total(server, "client_errors")
    for _ in range(20):
        assert httpx.get(f"{server.url}/none/key", trust_env=False).is_client_error
    wait_for(lambda: total(server, "client_errors") >= before + 20)
    counted = total(server, "client_errors")
    killed = {process["pid"] for process in call(server, "GET", "server")["processes"]} - {server.process.pid}
    assert killed
    for pid in killed:
        os.kill(pid, signal.SIGKILL)

    def has_new_task():
        try:
            tasks = call(server, "GET", "tasks")["tasks"]
        except CommandFailed:  # no worker answers yet
            return False
        return any(task["name"] == "request-history" and task["process"] not in killed for task in tasks)

    wait_for(has_new_task)
    assert total(server, "client_errors", "day") == counted


def test_unknown_span_is_refused_by_the_call(server):
    with pytest.raises(CommandFailed, match="span must be hour or day"):
        call(server, "GET", "history", span="week")


@pytest.mark.full
def test_disabled_features_have_no_pages_and_no_charts(start, sign_in):
    settings = {"metrics": {"enabled": False}, "plugins": {"disabled": ["notifications", "keys"]}}
    server = start(settings=settings)
    console = sign_in(of=server)
    assert call(server, "GET", "server")["disabled_features"] == ["notifications"]
    assert offered(console) == ["/overview", "/activity", "/server"]
    assert [console.get(path).status_code for path in ("/notifications", "/encryption")] == [404, 404]
    page = words(console.get("/overview"))
    assert "metrics are disabled" in page
    assert "There is no bucket yet" in page


@pytest.mark.full
def test_gateway_has_an_overview_and_no_keys(server, bucket, start, sign_in):
    section = {"bucket": bucket, "region": server.region, "endpoint_url": server.url}
    environ = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
    gateway = start(settings={"storage": {"backend": "aws", "aws": section}}, environ=environ)
    gateway.bucket("key")
    console = sign_in(of=gateway)
    page = words(console.get("/overview"))
    assert "Disk space for metadata" in page
    assert "metadata has one copy" in page
    assert "no backup" in page
    assert "/encryption" not in offered(console)
    assert "leaves encryption to its cloud" in console.get("/encryption").text


def test_other_account_is_offered_no_page_about_the_server(sign_in):
    console = sign_in(SECOND)
    assert offered(console) == []
    assert {console.get(path).status_code for path in (*PAGES, "/server/tasks")} == {403}


@pytest.mark.parametrize(
    ("name", "paths"),
    [
        ("GetServer", ["/overview", "/server"]),
        ("ListRequests", ["/activity"]),
        ("ListEventTargets", ["/notifications"]),
        ("GetEncryption", ["/encryption"]),
    ],
)
def test_delegate_is_offered_only_pages_that_open(server, sign_in, name, paths):
    console = sign_in(delegate(server, name))
    assert offered(console) == paths
    for path in paths:
        page = words(console.get(path))
        for text in ("No known problems", "Stored", "Requests per", "Background tasks", "There is no bucket"):
            assert text not in page


def test_all_background_tasks_have_plain_names(server, console):
    assert {task["name"] for task in call(server, "GET", "tasks")["tasks"]} <= PURPOSES.keys()
    assert "Serve this console active" in words(console.get("/server/tasks"))
    assert 'href="/server/tasks"' in console.get("/server").text


def history_of(*steps):
    zeros = dict.fromkeys(("requests", "client_errors", "server_errors", "received_bytes", "sent_bytes"), 0)
    rows = [{**zeros, "time": f"2030-01-01T00:0{minute}:00Z", **step} for minute, step in enumerate(steps)]
    return History({"node": None, "since": "2030-01-01T00:01:30Z", "step_seconds": 60, "steps": rows})


def test_chart_has_a_round_axis_and_shows_a_single_error():
    history = history_of({}, {"client_errors": 4999, "server_errors": 1}, {"sent_bytes": 700 * 1024}, {})
    requests, errors, traffic = history.charts()
    assert history.unknown_width == 25
    assert requests.bars == []
    assert [text for _, text in requests.labels] == ["2", "1", "0"]
    assert [text for _, text in errors.labels] == ["6,000", "3,000", "0"]
    assert [text for _, text in traffic.labels] == ["1.0 MiB", "512 KiB", "0"]
    (bar,) = errors.bars
    assert [(part.field, part.height) for part in bar.parts] == [
        ("server_errors", 1.5),
        ("client_errors", 83.32),
    ]
    time = format_time(history.known_steps[0]["time"])
    assert bar.text == f"{time}: 1 server error (5xx), 4,999 client errors (4xx)"
    assert f"The maximum per minute was 5,000, at {time}." in errors.summary
