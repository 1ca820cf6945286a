"""A store that uses all features is served without their package, and then with it again."""

import html
import re
import subprocess

import httpx
import pytest

from tests.features.disabled.test_disabled_reports import REPORTS, configure
from tests.support.accounts import FIRST
from tests.support.jobs import TAGGING, generated, job_server
from tests.support.minio_admin import minio_admin
from tests.support.notifications import follow, set_webhook, webhook
from tests.support.partial_installation import KERNEL, install_only
from tests.support.replication import put_rules, queued, rule, versioned_bucket, wait_until_sent
from tests.support.shell import environment
from tests.support.status_client import problems
from tests.support.waiting import PATIENCE, wait_for

__all__ = ["webhook"]
pytestmark = pytest.mark.system

RULE = {"ID": "old", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 30}}
SITE = "www.example.test"


@pytest.fixture
def server(tmp_path, webhook):
    server = job_server(tmp_path / "server", replication={"parallel": 2}, bucket_logging={"interval": "1h"})
    server.settings = {**server.settings, "server": {"websites": {SITE: "photos"}}}
    set_webhook(server, webhook)
    try:
        s3 = server.start().s3
        for bucket in ("photos", "reports", "copies"):
            versioned_bucket(s3, bucket)
        follow(s3, "photos")
        put_rules(s3, "photos", rule("copies"))
        s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [RULE]})
        s3.put_bucket_website(Bucket="photos", WebsiteConfiguration={"IndexDocument": {"Suffix": "a.html"}})
        for feature in REPORTS:
            configure(s3, feature)
        yield server
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def documents(server):
    return server.rows("SELECT * FROM bucket_documents ORDER BY 1, 2")


def test_data_stays_and_is_a_problem_until_the_package_is_installed(server, webhook, kernel_python):
    job = server.jobs.create(TAGGING, generated(server.bucket("key")), ConfirmationRequired=True)
    server.jobs.wait(job, "Suspended")
    before = documents(server)
    server.python = kernel_python
    server.restart().s3.put_object(Bucket="photos", Key="cat")
    used = {*REPORTS, "jobs", "lifecycle", "notifications", "replication", "websites"}
    missing = wait_for(lambda: problems(server, "missing-feature"))
    assert {problem["subject"] for problem in missing} == used
    assert all("Install bleepstore-features with `pip install" in problem["remedy"] for problem in missing)
    for setting in ("notifications.targets", "replication", "server.websites"):
        assert server.log_lines(f": {setting}: needs the feature")
    for path in ("/", "/_bleepstore/v1/server", "/photos/cat"):
        assert httpx.get(server.url + path, headers={"host": SITE}, trust_env=False).status_code == 501
    assert documents(server) == before
    assert len(queued(server, "photos")) > 0
    assert webhook.keys("photos") == []

    server.python = None
    wait_until_sent(server.restart(), "photos")
    server.s3.head_object(Bucket="copies", Key="cat")
    wait_for(lambda: "cat" in webhook.keys("photos"))
    assert server.jobs.describe(job)["Status"] == "Suspended"
    assert problems(server, "missing-feature") == []


@pytest.mark.full
def test_keep_deleted_of_the_configuration_is_applied_and_a_problem(tmp_path, kernel_python):
    server = job_server(tmp_path, buckets=[{"photos": {"keep_deleted": "7d"}}])
    server.python = kernel_python
    server.workers = 2
    try:
        assert server.start().s3.get_bucket_versioning(Bucket="photos")["Status"] == "Enabled"
        (problem,) = wait_for(lambda: problems(server, "missing-feature"))
        assert ": photos." in problem["text"]
        assert re.search("No objects .*expire", problem["text"])
    finally:
        server.kill()


@pytest.mark.full
def test_all_pages_of_the_console_work(server, tmp_path):
    """Only the history of a folder needs a feature, and names its package."""
    server.python = install_only(tmp_path / "venv", *KERNEL, "bleepstore-console")
    s3 = server.restart(console={"enabled": True}).s3
    for key in ("cat.txt", "gone.txt"):
        s3.put_object(Bucket="photos", Key=key, Body=b"data")
    s3.delete_object(Bucket="photos", Key="gone.txt")
    url = server.console
    failures = {}
    with httpx.Client(base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False) as console:
        console.post("/sign-in", data={"access_key": FIRST.access_key, "secret_key": FIRST.secret_key})
        waiting = ["/"]
        seen = set()
        while waiting:
            link = waiting.pop()
            if (form := re.sub(r"=[^&]*", "", link)) in seen or link.startswith(
                ("/manual", "/help", "/static")
            ):
                continue
            seen.add(form)
            page = console.get(link, follow_redirects=False)
            if page.status_code >= 400 or ("needs the plugin" in page.text) != form.partition("?")[
                0
            ].endswith("/at"):
                failures[link] = page.status_code
            links = [page.headers.get("location", ""), *re.findall(r'href="([^"#]*)', page.text)]
            waiting += [html.unescape(one) for one in links if re.match("/[^/]", one)]
    assert len(seen) > 20
    assert failures == {}


@pytest.mark.full
def test_import_reports_the_settings_that_need_a_missing_feature(server, tmp_path):
    python = install_only(tmp_path / "venv", *KERNEL, "bleepstore-transfer", "boto3")
    keys = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
    source = ("s3://photos", "--settings", "--endpoint", server.url)
    done = subprocess.run(
        [python, "-m", "bleepstore", "import", tmp_path / "copy", *source],
        env={**environment(), **keys},
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    assert done.returncode == 1
    assert re.search("refused photos: lifecycle: .*plugin bleepstore-features", done.stdout)


@pytest.mark.full
def test_mc_admin_needs_no_feature(tmp_path):
    server = job_server(tmp_path / "server")
    server.python = install_only(tmp_path / "venv", *KERNEL, "bleepstore-minio-compat")
    server.environ = {
        "MINIO_NOTIFY_WEBHOOK_ENABLE": "on",
        "MINIO_NOTIFY_WEBHOOK_ENDPOINT": "http://hook.test",
    }
    try:
        admin = minio_admin(server.start().url)
        admin.user_add("alice", "alice-secret")
        assert "alice" in admin.user_list()
        assert "online" in admin.info()
        assert server.log_lines("MINIO_NOTIFY_WEBHOOK_ENABLE: needs the feature notifications")
    finally:
        server.kill()
