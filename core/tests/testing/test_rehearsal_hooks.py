"""The hooks of the pytest plugin: unused faults, their removal, and the requests in reports.

One run of pytest has all cases, and each test here reads the reports of one case.
"""

import json
import subprocess
import sys

import pytest

CONFTEST = """
import json

def pytest_runtest_logreport(report):
    sections = "\\n".join(text for title, text in report.sections if title.startswith("Requests to S3"))
    row = [report.nodeid.rpartition("::")[2], report.when, report.outcome, report.longreprtext, sections]
    if not IS_WORKER:
        with open("reports", "a") as file:
            print(json.dumps(row), file=file)

def pytest_configure(config):
    global IS_WORKER
    IS_WORKER = hasattr(config, "workerinput")
"""
TESTS = """
import unittest

import pytest
from bleepstore.testing import Server
from botocore.exceptions import ClientError

@pytest.fixture
def put(s3_client, s3_bucket):
    return lambda key: s3_client.put_object(Bucket=s3_bucket, Key=key, Body=b"x")

@pytest.fixture
def stored(put):
    put("of-fixture")
    yield
    put("after-test")

def test_lists_own_requests(s3_server, stored, put, s3_events):
    put("of-test")
    assert len(list(s3_events)) == 1
    assert [request.key for request in s3_server.requests()] == ["of-test"]

def test_late_fixture(request):
    server = request.getfixturevalue("s3_server")
    assert server.requests() == []
    server.fail("GetObject")

def test_unused_in_block(s3_server, put):
    with s3_server.fail("PutObject", key="reports/*"):
        put("report/a")

def test_unused_without_block(s3_server, put):
    s3_server.hold("GetObject")
    put("instead")

def test_unused_and_reset(s3_server, put):
    s3_server.fail("GetObject")
    put("instead")
    s3_server.reset()

@pytest.fixture
def outage(s3_server):
    with s3_server.fail("GetObject"):
        yield

def test_unused_in_fixture(outage):
    pass

def test_optional(s3_server, stored):
    s3_server.fail(error="AccessDenied", required=False)

def test_of_admin_api(s3_server, stored):
    s3_server._admin("POST", "rehearsal", "faults", content={"error": "AccessDenied"})

def test_failure(s3_server, s3_client, s3_bucket, stored):
    s3_server.fail("PutObject", error="AccessDenied")
    s3_client.get_object(Bucket=s3_bucket, Key="missing")

def test_many_requests(put):
    for number in range(23):
        put(f"key-{number}")
    assert False

@pytest.fixture
def broken(s3_server, stored, put):
    s3_server.fail(error="AccessDenied")
    put("in-setup")

def test_failed_setup(broken):
    pass

def test_without_requests():
    assert False

class TestUnrelated:
    @pytest.fixture
    def s3_server(self):
        return "localhost"

    def test_unrelated_fixture(self, s3_server):
        assert s3_server == "localhost"

class TestOwnServer(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        import boto3

        cls.server = cls.enterClassContext(Server())
        with cls.server.environment():
            cls.client = boto3.session.Session().client("s3")
        cls.addClassCleanup(cls.client.close)

    def test_1_unused(self):
        self.server.fail("GetObject")

    def test_2_failure(self):
        self.server.fail("ListBuckets", error="AccessDenied")
        self.server.fail("GetObject")
        self.client.list_buckets()

    def test_3_clean(self):
        self.client.list_buckets()
        self.assertEqual(len(self.server.requests()), 1)

    def test_4_killed(self):
        self.client.list_buckets()
        self.server.fail()
        self.server._process.kill()
        self.server._process.wait()
        self.fail("own message")

    def test_5_after_kill(self):
        pass
"""


@pytest.fixture(
    scope="module",
    params=[(), pytest.param(("-n", "1"), marks=pytest.mark.full)],
    ids=["one_process", "xdist"],
)
def reports(request, tmp_path_factory) -> dict[str, dict[str, tuple[str, str]]]:
    """The phases of each test that did not pass, with their messages and requests."""
    folder = tmp_path_factory.mktemp("project")
    (folder / "conftest.py").write_text(CONFTEST)
    (folder / "test_it.py").write_text(TESTS)
    options = ("-p", "bleepstore.pytest_plugin", "-p", "no:cacheprovider", "--tb=short", *request.param)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options], cwd=folder, capture_output=True, text=True, check=False
    )
    assert done.returncode == 1, done.stdout + done.stderr
    assert "- Requests to S3 at http://127.0.0.1:" in done.stdout
    phases = {}
    for name, when, outcome, *texts in map(json.loads, (folder / "reports").read_text().splitlines()):
        phases.setdefault(name.removeprefix("test_"), {}).update({} if outcome == "passed" else {when: texts})
    return phases


@pytest.mark.parametrize(
    "name", ["lists_own_requests", "optional", "of_admin_api", "unrelated_fixture", "3_clean", "5_after_kill"]
)
def test_case_passes_in_all_phases(reports, name):
    assert reports[name] == {}


@pytest.mark.parametrize(
    ("name", "call", "instead"),
    [
        ("unused_in_block", "fail('PutObject', key='reports/*')", "/report/a"),
        ("unused_without_block", "hold('GetObject', times=1)", "/instead"),
        ("unused_and_reset", "fail('GetObject')", "/instead"),
        ("unused_in_fixture", "fail('GetObject')", "No request came"),
        ("late_fixture", "fail('GetObject')", "No request came"),
        ("1_unused", "fail('GetObject')", "No request came"),
    ],
)
def test_unused_fault_fails_only_the_call(reports, name, call, instead):
    assert list(reports[name]) == ["call"]
    message = reports[name]["call"][0]
    assert instead in message.partition(f"{call} matched no request")[2]


@pytest.mark.parametrize(
    ("name", "phase", "line"),
    [
        ("failure", "call", "/missing by test -> 404 NoSuchKey: The specified key does not exist."),
        ("failed_setup", "setup", "/in-setup by test -> 403 AccessDenied (fault "),
        ("2_failure", "call", "ListBuckets by test -> 403 AccessDenied (fault "),
        ("4_killed", "call", "The requests cannot be listed"),
    ],
)
def test_failure_keeps_its_message_and_shows_the_requests(reports, name, phase, line):
    assert list(reports[name]) == [phase]
    message, requests = reports[name][phase]
    assert "matched no request" not in message
    assert line in requests
    assert "CreateBucket" not in requests


def test_report_has_only_the_last_requests(reports):
    lines = reports["many_requests"]["call"][1].splitlines()
    assert (lines[0], len(lines)) == ("... 3 earlier", 21)
    assert "/key-22 " in lines[-1]


def test_failure_without_requests_has_no_section(reports):
    assert reports["without_requests"]["call"][1] == ""
