"""Each setting that the real MinIO stores for a bucket is imported or reported."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import pytest

from tests.features.from_minio.mc_program import Mc
from tests.features.from_minio.volume_traffic import Clients
from tests.support.accounts import FIRST
from tests.support.emulators import aws
from tests.support.emulators.faulty_http import Faults, listening
from tests.support.server import ServerProcess
from tests.support.stored_versions import Command
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

DAYS = "<Expiration><Days>3</Days></Expiration>"
TAG = "<Tag><Key>a</Key><Value>b</Value></Tag>"


class Case(NamedTuple):
    query: str
    document: str
    stored: str | None
    """A part of the imported document; ``None`` if there is none."""
    finding: str = ""


def statement(effect: str = "Allow", **elements: Any) -> dict[str, Any]:
    defaults = {"Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::BUCKET/*"}
    return {name: value for name, value in {"Effect": effect, **defaults, **elements}.items() if value}


def policy(*statements: dict[str, Any], **more: str) -> tuple[str, str]:
    return "policy", json.dumps({"Version": "2012-10-17", "Statement": statements, **more})


def rules(*contents: str) -> tuple[str, str]:
    listed = "".join(f"<Rule><Status>Enabled</Status>{content}</Rule>" for content in contents)
    return "lifecycle", f"<LifecycleConfiguration>{listed}</LifecycleConfiguration>"


def events(name: str, prefix: str = "") -> tuple[str, str]:
    keys = (
        f"<Filter><S3Key><FilterRule><Name>prefix</Name><Value>{prefix}</Value></FilterRule></S3Key></Filter>"
    )
    rule = f"<Queue>arn:minio:sqs::JOBS:webhook</Queue><Event>s3:{name}</Event>{keys if prefix else ''}"
    listed = f"<QueueConfiguration>{rule}</QueueConfiguration>"
    return "notification", f"<NotificationConfiguration>{listed}</NotificationConfiguration>"


def tags(key: str) -> tuple[str, str]:
    return "tagging", f"<Tagging><TagSet><Tag><Key>{key}</Key><Value>b</Value></Tag></TagSet></Tagging>"


KMS = {"MINIO_KMS_SECRET_KEY": "key:" + "k" * 43 + "="}
CASES = {
    "policy-id": Case(*policy(statement(), Id="site"), '"Id":"site"'),
    "policy-empty": Case(*policy(), None),
    "policy-sids": Case(*policy(statement(Sid="a"), statement(Sid="a", Action="s3:PutObject")), "PutObject"),
    "policy-except": Case(*policy(statement(Resource=None, NotResource="arn:aws:s3:::BUCKET/a/*")), "NotRes"),
    "policy-actions": Case(
        *policy(statement(Action=["s3:HeadBucket", "s3:ListBucket"], Resource="arn:aws:s3:::BUCKET")),
        '"Action":["s3:ListBucket"]',
    ),
    "policy-user": Case(
        *policy(statement(Principal={"AWS": FIRST.access_key})), None, "only to anonymous requests"
    ),
    "policy-pattern": Case(*policy(statement("Deny", Principal={"AWS": "?"})), '"AWS":["*"]'),
    "excluded": Case(
        "versioning",
        "<VersioningConfiguration><Status>Enabled</Status><ExcludedPrefixes><Prefix>tmp/*</Prefix>"
        "</ExcludedPrefixes><ExcludeFolders>true</ExcludeFolders></VersioningConfiguration>",
        "Enabled",
        "adapted: versioning: keys that MinIO excludes from versioning are versioned here (tmp/*, folders)",
    ),
    "no-filter": Case(*rules(DAYS), DAYS),
    "prefix-and-filter": Case(*rules(f"<Prefix>a/</Prefix><Filter/>{DAYS}"), "<Filter><Prefix>a/</Prefix>"),
    "prefix-and-tag": Case(
        *rules(f"<Prefix>a/</Prefix><Filter>{TAG}</Filter>{DAYS}"), f"<And>{TAG}<Prefix>a/</Prefix></And>"
    ),
    "empty-tag": Case(*rules(f"<Filter><Tag><Key>a</Key><Value/></Tag></Filter>{DAYS}"), "<Key>a</Key>"),
    "all-versions": Case(
        *rules(DAYS.replace("</Days>", "</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>")),
        DAYS,
        "ExpiredObjectAllVersions is omitted",
    ),
    "markers": Case(
        *rules(DAYS.replace("Expiration", "DelMarkerExpiration"), f"<Prefix>a</Prefix>{DAYS}"),
        DAYS,
        "DelMarkerExpiration is omitted",
    ),
    "tagged-markers": Case(
        *rules(
            f"<Filter>{TAG}</Filter>"
            "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
        ),
        None,
        "ExpiredObjectDeleteMarker is omitted",
    ),
    "many-versions": Case(
        *rules(
            "<NoncurrentVersionExpiration><NewerNoncurrentVersions>300</NewerNoncurrentVersions>"
            "</NoncurrentVersionExpiration>"
        ),
        None,
        "it keeps 300 versions",
    ),
    "tier": Case(
        *rules(f"{DAYS}<Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition>"),
        DAYS,
        "Transition to COLD is omitted",
    ),
    "events": Case(*events("ObjectCreated:*", "c++/%41*"), "<Value>c%2B%2B/%2541</Value>"),
    "events-pattern": Case(*events("ObjectCreated:*", "a/*/b"), "a/*/b", "are not supported here"),
    "events-reads": Case(*events("ObjectAccessed:*"), None, "not copied: notifications: read events"),
    "events-scanner": Case(*events("Scanner:ManyVersions"), None, "s3:Scanner:ManyVersions"),
    "kms": Case(
        "encryption",
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms"
        "</SSEAlgorithm><KMSMasterKeyID>key</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule>"
        "</ServerSideEncryptionConfiguration>",
        "<KMSMasterKeyID>key<",
    ),
    "tags": Case(*tags("a"), TAG),
    "tags-of-aws": Case(*tags("aws:a"), None, "refused: tags: InvalidTag"),
    "cors": Case("cors", "", None),
    "replicated": Case("replication", "", None, "not copied: replication: MinIO's targets are not imported"),
}
"""The cases by the name of their bucket."""


def write_settings(s3: Clients, mc: Mc, remote_url: str) -> None:
    with closing(Clients(urlsplit(remote_url).port)) as remote:
        for client, bucket in ((remote, "cold"), (remote, "copy"), *((s3, name) for name in CASES)):
            client.ask("PUT", f"/{bucket}")
        remote.set_versioning("copy", "Enabled")
    keys = ("--access-key", FIRST.access_key, "--secret-key", FIRST.secret_key)
    mc("ilm", "tier", "add", "minio", "s3", "COLD", "--endpoint", remote_url, "--bucket", "cold", *keys)
    s3.set_versioning("replicated", "Enabled")
    target = remote_url.replace("//", f"//{FIRST.access_key}:{FIRST.secret_key}@")
    mc("replicate", "add", "s3/replicated", "--remote-bucket", f"{target}/copy")
    for bucket, case in CASES.items():
        if case.document:
            s3.ask("PUT", f"/{bucket}?{case.query}", case.document.replace("BUCKET", bucket).encode())
    assert s3.attempt("PUT", "/cors?cors", b"<CORSConfiguration/>").status == 501


@pytest.fixture(scope="module")
def consumer():
    with listening(Faults(lambda _: (200, {}, b""))) as consumer:
        yield consumer


@pytest.fixture(scope="module")
def environ(consumer):
    return {"MINIO_NOTIFY_WEBHOOK_ENABLE_JOBS": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_JOBS": consumer.endpoint}


@pytest.fixture(scope="module")
def volume(tmp_path_factory, environ) -> Path:
    folder = tmp_path_factory.mktemp("minio")
    with (
        aws.minio(folder / "remote") as remote,
        aws.minio(folder, environ | KMS) as minio,
        closing(Clients(urlsplit(minio.url).port)) as s3,
    ):
        write_settings(s3, Mc(folder / "mc", minio.url), remote.url)
    return folder / "data"


@pytest.fixture(scope="module")
def server(tmp_path_factory, environ):
    server = ServerProcess(tmp_path_factory.mktemp("server"), environ=environ)
    yield server
    server.kill()


def run_import(server: ServerProcess, *arguments: object, status: int) -> dict[str, str]:
    """The lines for each bucket, without those about settings that were set."""
    prelude = f"import os; os.environ.update({server.environ!r})"
    output = Command(server, "import", then=[*arguments, "--json"], prelude=prelude).finish(status)
    assert FIRST.secret_key not in output
    findings: dict[str, str] = {}
    for line in (json.loads(line) for line in output.splitlines() if line.startswith("{")):
        if line["kind"] not in ("set", "to set", "summary") and not line["bucket"].startswith("/"):
            findings[line["bucket"]] = (
                findings.get(line["bucket"], "") + f"{line['kind']}: {line['detail']}\n"
            )
    return findings


@pytest.fixture(scope="module")
def findings(server, volume):
    return run_import(server, volume, status=1)


@pytest.fixture(scope="module")
def s3(server, findings):
    with closing(Clients(server.start().port)) as s3:
        yield s3


def test_default_sse_kms_is_imported_with_the_key_of_minio(volume, environ, tmp_path):
    server = ServerProcess(tmp_path, environ=environ | KMS)
    try:
        assert run_import(server, volume, "--bucket", "kms", status=0) == {}
        with closing(Clients(server.start().port)) as s3:
            assert b"<KMSMasterKeyID>key<" in s3.attempt("GET", "/kms?encryption").body
    finally:
        server.kill()


@pytest.mark.parametrize("bucket", CASES)
def test_setting_is_imported_or_reported(s3, findings, bucket):
    case = CASES[bucket]
    answer = s3.attempt("GET", f"/{bucket}?{case.query}")
    if case.stored is None:
        assert answer.status == 404 or (b"Queue" not in answer.body and case.query == "notification")
    else:
        assert case.stored in answer.body.decode()
    assert case.finding in findings[bucket] if case.finding else bucket not in findings


def test_imported_filter_of_events_matches_the_same_keys(s3, consumer):
    s3.ask("PUT", "/events/c%2B%2B/%2541.txt", b"data")
    wait_for(lambda: any(b".txt" in request.body for request in list(consumer.seen)), "event")


def test_second_import_reports_the_same(server, volume, findings):
    assert run_import(server, volume, status=1) == findings


@pytest.mark.parametrize(
    ("bucket", "status"), [("policy-id", 0), ("events", 0), ("excluded", 1), ("replicated", 1)]
)
@pytest.mark.parametrize("options", [(), ("--dry-run",)], ids=["import", "dry run"])
def test_exit_code_says_whether_all_settings_are_imported(volume, environ, tmp_path, bucket, status, options):
    run_import(ServerProcess(tmp_path, environ=environ), volume, "--bucket", bucket, *options, status=status)


def test_notifications_without_their_target_fail_the_import(volume, tmp_path):
    findings = run_import(ServerProcess(tmp_path, environ={}), volume, "--bucket", "events", status=1)
    assert "not the ARN" in findings["events"]


@pytest.mark.ci
def test_lifecycle_rules_are_not_set_without_the_versioning_of_the_source(tmp_path):
    with aws.minio(tmp_path / "minio") as minio, closing(Clients(urlsplit(minio.url).port)) as s3:
        s3.ask("PUT", "/photos")
        s3.set_versioning("photos", "Enabled")
        s3.ask("PUT", "/photos?lifecycle", rules(DAYS)[1].encode())
    server = ServerProcess(tmp_path / "server", environ={}).start()
    try:
        with closing(Clients(server.port)) as s3:
            s3.ask("PUT", "/photos")
            s3.set_versioning("photos", "Suspended")
            assert (
                "the rules would delete more"
                in run_import(server, tmp_path / "minio/data", status=1)["photos"]
            )
            assert s3.attempt("GET", "/photos?lifecycle").status == 404
    finally:
        server.kill()
