"""The features of a gateway work on the files of other programs, with several workers."""

from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import folder_server, share_of, write
from tests.modes.folders.unscanned import started
from tests.support.accounts import SECOND
from tests.support.default_classes import check_writes
from tests.support.iam_policies import allow, policy
from tests.support.jobs import ACCOUNT, DELETION, REPORTS, deleting
from tests.support.notifications import follow, set_webhook, waiting_events, webhook  # noqa: F401 - a fixture
from tests.support.status_client import call, wait_for_problem
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    settings = {"bucket_logging": {"interval": "100ms"}}
    shared = folder_server(
        tmp_path_factory.mktemp("features"), workers=2, buckets=[REPORTS], settings=settings
    )
    yield started(shared)
    shared.kill()
    assert "Traceback" not in shared.log.read_text()
    assert shared.log_lines("cloud") == []


@pytest.fixture
def http():
    with httpx.Client(timeout=PATIENCE, trust_env=False) as client:
        yield client


def test_workers_agree_about_changing_files(server, folder):
    def change(number):
        wire = Wire(server)
        path = folder / f"{number}"
        target = f"/{folder.name}/{number}"
        for size in range(1, 6):
            write(path, b"x" * size)
            assert wire.ask("HEAD", target).headers["content-length"] == str(size)
            assert wire.ask("PUT", target, b"ours", If_None_Match="*").status == 412
            write(path, b"y" * (size + 10))
            assert wire.read(target) == b"y" * (size + 10)
            assert wire.ask("DELETE", target).status == 204
            assert not path.exists()

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(change, range(6)))


def test_select_reads_new_and_changed_file(server, folder):
    query = {"Expression": "SELECT count(*) FROM s3object", "ExpressionType": "SQL"}
    query |= {"InputSerialization": {"CSV": {}}, "OutputSerialization": {"CSV": {}}}
    for lines in (1, 2):
        write(folder / "a.csv", b"a,b\n" * lines)
        events = server.s3.select_object_content(Bucket=folder.name, Key="a.csv", **query)["Payload"]
        assert [int(event["Records"]["Payload"]) for event in events if "Records" in event] == [lines]


def test_presigned_put_and_form_replace_files(server, folder, http):
    url = server.s3.generate_presigned_url(
        "put_object", {"Bucket": folder.name, "Key": write(folder / "a").name}
    )
    assert http.put(url, content=b"put").status_code == 200
    form = server.s3.generate_presigned_post(folder.name, write(folder / "b").name)
    assert http.post(form["url"], data=form["fields"], files={"file": b"form"}).status_code == 204
    assert [(folder / name).read_bytes() for name in "ab"] == [b"put", b"form"]


def test_second_account_uses_files_as_policy_allows(server, folder):
    shared = {**allow("s3:*", f"{folder.name}/shared/*"), "Principal": "*"}
    server.s3.put_bucket_policy(Bucket=folder.name, Policy=policy(shared))
    wire = Wire(server, SECOND)
    for name, expected in (("shared/a", [200, 200, 204]), ("private/a", [403] * 3)):
        write(folder / name)
        requests = (("GET", None), ("PUT", b"new"), ("DELETE", None))
        assert [
            wire.ask(method, f"/{folder.name}/{name}", body).status for method, body in requests
        ] == expected
    assert (folder / "private/a").read_bytes() == b"content"


def test_website_serves_new_file_with_guessed_type(server, folder, http):
    website = {"IndexDocument": {"Suffix": "index.html"}}
    server.s3.put_bucket_website(Bucket=folder.name, WebsiteConfiguration=website)
    public = {**allow("s3:GetObject", f"{folder.name}/*"), "Principal": "*"}
    server.s3.put_bucket_policy(Bucket=folder.name, Policy=policy(public))
    write(folder / "docs/index.html", b"<p>")
    host = {"host": f"{folder.name}.s3-website.localhost"}
    assert http.get(f"{server.url}/docs", headers=host).status_code == 302
    page = http.get(f"{server.url}/docs/", headers=host)
    assert page.content == b"<p>"
    assert page.headers["content-type"].partition(";")[0] == "text/html"


def test_files_count_for_quota_and_are_never_refused(server, folder):
    call(server, "PUT", "buckets", folder.name, "quota", content={"max_bytes": 10, "max_objects": None})
    assert server.read(folder.name, write(folder / "large", b"x" * 20).name) == b"x" * 20
    with pytest.raises(ClientError, match="QuotaExceeded"):
        server.s3.put_object(Bucket=folder.name, Key="more", Body=b"x")
    assert not (folder / "more").exists()


@pytest.mark.ci
def test_lifecycle_rule_deletes_no_file_that_has_changed_since_the_scan(server, folder):
    for name in ("old", "rewritten"):
        write(folder / name)
        server.s3.head_object(Bucket=folder.name, Key=name)
    write(folder / "rewritten", b"new")
    # The rule selects only the old bytes, because a scan may notice the new ones at any time.
    only_old = {"ObjectSizeGreaterThan": len(b"new")}
    rule = {"Status": "Enabled", "Filter": only_old, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    server.s3.put_bucket_lifecycle_configuration(Bucket=folder.name, LifecycleConfiguration={"Rules": [rule]})
    wait_for(lambda: server.log_lines(f"lifecycle of {folder.name}"), "the walk")
    assert [path.name for path in folder.glob("[!.]*")] == ["rewritten"]


def test_job_deletes_files(server, folder):
    rows = [(folder.name, write(folder / name).name) for name in "ab"]
    control = server.jobs.control_client()
    outcomes = server.jobs.outcomes(
        {"S3DeleteObjectTagging": {}}, server.jobs.manifest(rows), control=deleting(control)
    )
    assert list(folder.glob("[!.]*")) == []
    assert outcomes == {"a": "", "b": ""}


def test_job_keeps_file_that_is_edited_after_its_listing(server, folder):
    rows = [(folder.name, write(folder / name).name) for name in ("edited", "old")]
    control = deleting(server.jobs.control_client())
    job = server.jobs.create(DELETION, server.jobs.manifest(rows), control=control, ConfirmationRequired=True)
    server.jobs.wait(job, "Suspended")
    write(folder / "edited", b"new")
    control.update_job_status(AccountId=ACCOUNT, JobId=job, RequestedJobStatus="Ready")
    server.jobs.wait(job)
    assert [path.name for path in folder.glob("[!.]*")] == ["edited"]


def test_access_log_that_cannot_be_file_waits_and_stops_no_other_log(server, folder):
    blocked = server.bucket()
    write(folder / "blocked")
    for bucket, prefix in ((blocked, "blocked/"), (folder.name, "logs/")):
        target = {"LoggingEnabled": {"TargetBucket": folder.name, "TargetPrefix": prefix}}
        server.s3.put_bucket_logging(Bucket=bucket, BucketLoggingStatus=target)
        server.keys(bucket)
    assert "blocked is a file" in wait_for_problem(server, "access-log-refused")["text"]
    wait_for(lambda: list(folder.glob("logs/*")), "the other log")


def test_features_that_need_versions_are_refused(server, folder):
    s3 = server.s3
    bucket = folder.name
    write(folder / "a")
    for request in (
        lambda: s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"}),
        lambda: s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True),
    ):
        with pytest.raises(ClientError, match="NotImplemented"):
            request()
    assert (folder / "a").exists()
    assert not (share_of(server) / "locked").exists()


def test_only_requests_send_events(own_server, webhook):  # noqa: F811 - the fixture
    server = own_server()
    set_webhook(server, webhook)
    follow(started(server).s3, "photos")
    path = write(share_of(server) / "photos/a")
    assert server.read("photos", "a") == b"content"
    path.unlink()
    server.s3.delete_object(Bucket="photos", Key=write(path.with_name("b")).name)
    wait_for(lambda: webhook.keys("photos") and not waiting_events(server), "the event")
    assert webhook.keys("photos") == ["b"]


def test_uploads_get_the_default_storage_class_and_files_of_other_programs_do_not(server, folder):
    check_writes(server.s3, folder.name)
    write(folder / "foreign", b"1")
    assert "StorageClass" not in server.s3.head_object(Bucket=folder.name, Key="foreign")
