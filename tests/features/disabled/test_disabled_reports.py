"""Inventory, analytics, access log and undo while they are disabled, or while a store does not use them."""

import re
import shutil
from datetime import UTC, datetime

import httpx
import pytest
from bleepstore.terminal import CommandFailed
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, Account
from tests.support.encryption import encrypting_server, refused
from tests.support.server import ServerProcess
from tests.support.status_client import call, problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

REPORTS = ["access_log", "analytics", "inventory"]
DESTINATION = {"S3BucketDestination": {"Bucket": "arn:aws:s3:::reports", "Format": "CSV"}}
INVENTORY = {
    "Id": "all",
    "IsEnabled": True,
    "IncludedObjectVersions": "Current",
    "Schedule": {"Frequency": "Daily"},
    "Destination": DESTINATION,
}
ANALYTICS = {
    "Id": "all",
    "StorageClassAnalysis": {"DataExport": {"OutputSchemaVersion": "V_1", "Destination": DESTINATION}},
}
LOGGING = {"TargetBucket": "reports", "TargetPrefix": "log/"}
PHOTOS = {"Bucket": "photos", "Id": "all"}


@pytest.fixture
def server(tmp_path):
    server = encrypting_server(tmp_path / "server", bucket_logging={"interval": "1h"})
    try:
        server.start()
        for bucket in ("photos", "reports"):
            server.s3.create_bucket(Bucket=bucket)
        yield server
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def configure(s3, feature):
    if feature == "inventory":
        s3.put_bucket_inventory_configuration(**PHOTOS, InventoryConfiguration=INVENTORY)
    elif feature == "analytics":
        s3.put_bucket_analytics_configuration(**PHOTOS, AnalyticsConfiguration=ANALYTICS)
    else:
        s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={"LoggingEnabled": LOGGING})


def disable(server, *names, **sections):
    return server.restart(plugins={"disabled": names}, **sections).s3


def disabled_features(server):
    return {problem["subject"]: problem["text"] for problem in problems(server, "disabled-feature")}


def reports(server):
    keys = [one["Key"] for one in server.s3.list_objects_v2(Bucket="reports").get("Contents", ())]
    return "".join(server.read("reports", key).decode() for key in keys)


@pytest.mark.full
@pytest.mark.parametrize("names", [REPORTS, ["upkeep"]], ids=["names", "old name"])
def test_disabled_features_refuse_new_configurations_and_keep_stored_ones(server, names):
    for feature in REPORTS:
        configure(server.s3, feature)
    server.s3.put_object(Bucket="photos", Key="cat")
    s3 = disable(server, *names)
    for feature in REPORTS:
        with refused(501, "NotImplemented", f"The feature {feature} is disabled"):
            configure(s3, feature)
    for path in (("inventories", "all"), ("analytics",)):
        with pytest.raises(CommandFailed, match=r"plugins\.disabled"):
            call(server, "POST", "buckets", "photos", *path)

    assert s3.get_bucket_inventory_configuration(**PHOTOS)["InventoryConfiguration"] == INVENTORY
    assert s3.list_bucket_analytics_configurations(Bucket="photos")["AnalyticsConfigurationList"] == [
        ANALYTICS
    ]
    assert s3.get_bucket_logging(Bucket="photos")["LoggingEnabled"] == LOGGING
    assert [one["id"] for one in call(server, "GET", "inventories")["inventories"]] == ["all"]
    wait_for(lambda: sorted(disabled_features(server)) == REPORTS)
    assert all("buckets that use it: photos" in text for text in disabled_features(server).values())
    assert reports(server) == ""

    s3.delete_bucket_inventory_configuration(**PHOTOS)
    s3.delete_bucket_analytics_configuration(**PHOTOS)
    s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={})
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket="photos")
    shutil.rmtree(server.directory / "data" / "access-log")  # the lines of the requests before the restart
    wait_until_resolved(server)


@pytest.mark.full
def test_disabled_inventory_leaves_analytics_working(server):
    configure(disable(server, "inventory"), "analytics")
    call(server, "POST", "buckets", "photos", "analytics")
    assert reports(server).startswith("Date,ConfigId")
    assert problems(server) == []


@pytest.mark.full
def test_undelivered_lines_wait_until_the_access_log_is_enabled_again(server):
    configure(server.s3, "access_log")
    server.s3.put_object(Bucket="photos", Key="before")
    s3 = disable(server, "access_log")
    s3.put_object(Bucket="photos", Key="unlogged")
    s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={})
    assert "undelivered lines in access-log/" in wait_for_problem(server, "disabled-feature")["text"]
    assert reports(server) == ""
    disable(server)  # no bucket has a logging configuration now
    wait_for(lambda: reports(server))
    assert re.findall(r"REST.PUT.OBJECT (\w+)", reports(server)) == ["before"]


@pytest.mark.full
@pytest.mark.parametrize("disabled", [[], ["access_log"]], ids=["unused", "disabled"])
def test_metric_of_dropped_lines_is_zero_without_access_logs(server, disabled):
    disable(server, *disabled)
    page = httpx.get(f"{server.url}/_bleepstore/metrics", trust_env=False).text
    assert "\nbleepstore_dropped_log_lines_total 0.0\n" in page


@pytest.mark.full
def test_first_logged_request_has_a_line_also_with_a_wrong_signature(server):
    configure(server.s3, "access_log")
    server.restart(bucket_logging={"interval": "100ms"})
    with refused(403, "SignatureDoesNotMatch"):
        server.client(Account(FIRST.access_key, "mistyped")).get_object(Bucket="photos", Key="cat")
    wait_for(lambda: "SignatureDoesNotMatch" in reports(server))


@pytest.mark.full
@pytest.mark.parametrize("reason", ["deleted", "disabled"])
def test_stored_problem_ends_if_its_task_does_not_run(server, reason):
    configure(server.s3, "analytics")
    server.s3.delete_bucket(Bucket="reports")
    server.prelude = (
        "from bleepstore_features.shared import daily_schedule\n"
        "daily_schedule.POLL_INTERVAL = daily_schedule.FAILING_POLL_INTERVAL = 3600\n"
    )
    wait_for_problem(server.restart(), "analytics-failing")
    wait_for(lambda: "analytics-failing" in str(server.rows("SELECT * FROM iam")))
    if reason == "deleted":
        server.s3.delete_bucket_analytics_configuration(**PHOTOS)
    disable(server, *(["analytics"] if reason == "disabled" else []))
    wait_for(lambda: "analytics-failing" not in str(server.rows("SELECT * FROM iam")))
    assert problems(server, "analytics-failing") == []


@pytest.mark.full
def test_console_explains_that_undo_is_disabled(server):
    server.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    server.s3.put_object(Bucket="photos", Key="cat")
    disable(server, "undo", *REPORTS, console={"enabled": True})
    time = {"time": datetime.now(UTC).isoformat()}
    url = server.console
    with httpx.Client(base_url=url, headers={"Origin": url}, timeout=120, trust_env=False) as console:
        console.post("/sign-in", data={"access_key": FIRST.access_key, "secret_key": FIRST.secret_key})
        for path in ("/server", "/buckets/photos", "/buckets/photos/settings"):
            assert console.get(path).status_code == 200, path
        assert "key=cat" in console.get("/buckets/photos/at", params=time).text
        for page in (
            console.get("/buckets/photos/undo", params=time),
            console.post("/buckets/photos/undo", data=time),
        ):
            assert "The feature undo is disabled" in page.text


@pytest.mark.full
def test_import_names_the_settings_of_disabled_features(server, tmp_path):
    for feature in REPORTS:
        configure(server.s3, feature)
    server.s3.put_object(Bucket="photos", Key="cat")
    copy = encrypting_server(tmp_path / "copy", plugins={"disabled": REPORTS})
    copy.environ = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
    output = copy.run("import", then=["s3://photos", "--endpoint", server.url, "--settings"])
    assert "access log, inventories, analyses" in output
    assert len(copy.rows("SELECT * FROM current")) == 1


def test_unused_features_are_not_imported(tmp_path):
    server = encrypting_server(tmp_path)
    process = ServerProcess(tmp_path, environ={"PYTHONVERBOSE": "1"}, forked=False)
    try:
        server.port = process.start().port
        s3 = server.client(https=False)
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="cat")
        with pytest.raises(ClientError):
            server.client(Account(FIRST.access_key, "mistyped")).get_object(Bucket="photos", Key="cat")
        assert problems(process) == []
        assert call(process, "GET", "inventories")["inventories"] == []
        assert process.stop() == 0
    finally:
        process.kill()
    pattern = r"bleepstore_features\.(?:access_log|analytics|inventory|undo)\.(\w+)"
    log = process.log.read_text()
    assert "bleepstore.s3.entry" in log
    assert {"plugin"} <= set(re.findall(pattern, log)) <= {"plugin", "operations", "admin_calls"}
    assert "bleepstore_features.shared" not in log
