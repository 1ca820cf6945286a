"""Each operation of batch jobs, and the objects that manifests and filters select."""

import codecs
import gzip
import json
import re
from datetime import UTC, datetime, timedelta

import pytest

from tests.support.commands import run
from tests.support.encryption import ARN, MODES
from tests.support.jobs import DELETION, REPORTS, TAGGING, arn, deleting, generated

ODD = "a b+c,%/ü\n"
ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"
UNTAGGING = {"S3DeleteObjectTagging": {}}


def test_tags_are_replaced_and_deleted_and_a_missing_object_is_in_the_report(server):
    """Wire trap 193"""
    bucket = server.bucket("a", ODD, "other")
    manifest = server.jobs.manifest([(bucket, key) for key in ("a", "missing", ODD)])
    job = server.jobs.create(TAGGING, manifest)
    assert server.jobs.wait(job)["Status"] == "Complete"
    assert [list(row.values()) for row in server.jobs.report(job)] == [
        [bucket, "a", "", "succeeded", "200", "", "Successful"],
        [bucket, ODD, "", "succeeded", "200", "", "Successful"],
        [bucket, "missing", "", "failed", "404", "NoSuchKey", "The specified key does not exist."],
    ]
    assert [server.tags(bucket, key) for key in ("a", ODD, "other")] == [{"seen": "yes"}, {"seen": "yes"}, {}]
    server.jobs.outcomes(UNTAGGING, manifest)
    assert server.tags(bucket, ODD) == {}


def test_copy_sets_prefix_metadata_tags_class_acl_and_encryption(server, s3):
    source = server.bucket(ODD, versions=True)
    target = server.bucket()
    older = s3.head_object(Bucket=source, Key=ODD)["VersionId"]
    s3.put_object(Bucket=source, Key=ODD, Body=b"newer", Metadata={"kept": "1"}, Tagging="kept=1")
    copy = {
        "TargetResource": arn(target),
        "TargetKeyPrefix": "in",
        "StorageClass": "STANDARD_IA",
        "NewObjectMetadata": {"ContentType": "text/x", "UserMetadata": {"New": "1"}, "SSEAlgorithm": "KMS"},
        "SSEAwsKmsKeyId": "one",
        "NewObjectTagging": [{"Key": "new", "Value": "a b"}],
        "AccessControlGrants": [
            {"Grantee": {"TypeIdentifier": "uri", "Identifier": ALL_USERS}, "Permission": "READ"}
        ],
    }
    manifest = server.jobs.manifest([(source, ODD, older)], ("Bucket", "Key", "VersionId"))
    assert server.jobs.outcomes({"S3PutObjectCopy": copy}, manifest) == {ODD: ""}
    got = s3.get_object(Bucket=target, Key=f"in/{ODD}")
    described = (
        got["Body"].read(),
        got["ContentType"],
        got["Metadata"],
        got["StorageClass"],
        got["SSEKMSKeyId"],
    )
    assert described == (ODD.encode(), "text/x", {"new": "1"}, "STANDARD_IA", f"{ARN}one")
    assert server.tags(target, f"in/{ODD}") == {"new": "a b"}
    assert s3.get_object_acl(Bucket=target, Key=f"in/{ODD}")["Grants"][0]["Grantee"]["URI"] == ALL_USERS
    server.jobs.outcomes({"S3PutObjectCopy": {"TargetResource": arn(target)}}, generated(source))
    assert (s3.head_object(Bucket=target, Key=ODD)["Metadata"], server.tags(target, ODD)) == (
        {"kept": "1"},
    ) * 2


def test_copy_into_the_listed_bucket_does_not_copy_its_copies(server, s3):
    bucket = server.bucket("a", "b")
    copy = {"S3PutObjectCopy": {"TargetResource": arn(bucket), "TargetKeyPrefix": "z/"}}
    assert server.jobs.outcomes(copy, generated(bucket)) == {"a": "", "b": ""}
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 4


@pytest.mark.full
def test_acl_is_set_by_name_or_by_grants(server, s3):
    bucket = server.bucket("a")
    owner = s3.get_object_acl(Bucket=bucket, Key="a")["Owner"]["ID"]
    grant = {"Grantee": {"TypeIdentifier": "id", "Identifier": owner}, "Permission": "READ_ACP"}
    for policy, permissions in (
        ({"CannedAccessControlList": "public-read"}, ["FULL_CONTROL", "READ"]),
        ({"AccessControlList": {"Owner": {"ID": owner}, "Grants": [grant]}}, ["READ_ACP"]),
    ):
        server.jobs.outcomes({"S3PutObjectAcl": {"AccessControlPolicy": policy}}, generated(bucket))
        assert [
            one["Permission"] for one in s3.get_object_acl(Bucket=bucket, Key="a")["Grants"]
        ] == permissions


def test_retention_and_legal_hold_are_set_and_a_retention_is_removed_only_with_bypass(server, s3):
    bucket = server.bucket("a", ObjectLockEnabledForBucket=True)
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": until}
    server.jobs.outcomes({"S3PutObjectRetention": {"Retention": retention}}, generated(bucket))
    server.jobs.outcomes({"S3PutObjectLegalHold": {"LegalHold": {"Status": "ON"}}}, generated(bucket))
    head = s3.head_object(Bucket=bucket, Key="a")
    assert head["ObjectLockRetainUntilDate"] == until
    assert head["ObjectLockLegalHoldStatus"] == "ON"
    for bypass, code in ((False, "AccessDenied"), (True, "")):
        removal = {"S3PutObjectRetention": {"Retention": {}, "BypassGovernanceRetention": bypass}}
        assert server.jobs.outcomes(removal, generated(bucket)) == {"a": code}
    assert "ObjectLockMode" not in s3.head_object(Bucket=bucket, Key="a")


@pytest.mark.full
def test_encryption_is_changed_for_encrypted_objects(server, s3):
    bucket = server.bucket("plain")
    s3.put_object(Bucket=bucket, Key="secret", Body=b"data", ServerSideEncryption="AES256")
    update = {"S3UpdateObjectEncryption": {"ObjectEncryption": {"SSEKMS": {"KMSKeyArn": f"{ARN}two"}}}}
    assert server.jobs.outcomes(update, generated(bucket)) == {"plain": "InvalidRequest", "secret": ""}
    assert s3.head_object(Bucket=bucket, Key="secret")["SSEKMSKeyId"] == f"{ARN}two"
    for wanted, keys in (({"NOTSSE": {}}, ["plain"]), ({"SSEKMS": {"KmsKeyArn": f"{ARN}two"}}, ["secret"])):
        assert [*server.jobs.outcomes(TAGGING, generated(bucket, MatchAnyObjectEncryption=[wanted]))] == keys


def test_deletion_adds_one_marker_and_none_for_a_missing_key(server, s3):
    bucket = server.bucket("a", versions=True)
    control = deleting(server.jobs.control_client())
    manifest = server.jobs.manifest(f"{bucket},a\n{bucket},missing\n{bucket},\n".encode())
    outcomes = server.jobs.outcomes(DELETION, manifest, control=control)
    assert outcomes == {"a": "", "missing": "NoSuchKey", "": "InvalidManifestContent"}
    assert [marker["Key"] for marker in s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]] == ["a"]


@pytest.mark.full
@pytest.mark.parametrize(
    "save",
    [
        lambda text: text.replace("\n", "\r\n").encode(),
        lambda text: b"".join(f'{line}\n"",""\n'.encode("utf-8-sig") for line in text.splitlines()),
        lambda text: codecs.BOM_UTF8 + text.strip().replace("\n", "\r").encode(),
        lambda text: f"\n{text}\n , \n".replace("\n", ",\r\n").encode("utf-16"),
        lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    ],
)
def test_manifest_is_read_as_editors_and_spreadsheets_save_it(server, save):
    bucket = server.bucket("ü", "a b", "c,d")
    text = f'{bucket},ü\n{bucket},a+b\n"{bucket}","c,d"\n'
    assert server.jobs.outcomes(TAGGING, server.jobs.manifest(save(text))) == {"ü": "", "a b": "", "c,d": ""}


@pytest.mark.parametrize("operation", [TAGGING, DELETION], ids=["tag", "delete"])
def test_spaces_around_a_key_are_part_of_it_and_are_named_if_it_is_missing(server, operation):
    bucket = server.bucket("a", " b", "c ")
    keys = [" b", "c ", " a", "a\t", ' "a"', "missing"]
    manifest = server.jobs.manifest("".join(f"{bucket},{key}\n" for key in keys).encode())
    job = server.jobs.create(operation, manifest)
    assert server.jobs.wait(job)["Status"] == "Complete"
    rows = {row["Key"]: row for row in server.jobs.report(job)}
    assert [rows[key]["TaskStatus"] for key in keys] == 2 * ["succeeded"] + 4 * ["failed"]
    assert [key for key in keys if "ends with a space" in rows[key]["ResultMessage"]] == keys[2:5]
    assert server.tags(bucket, "a") == {}


def test_each_invalid_line_fails_with_its_number_and_cause_and_the_job_completes(server):
    bucket = server.bucket("a", "ü")
    lines = {
        "Bucket,Key": "header row",
        f"{bucket},ü": "not UTF-8",
        f"{bucket};a": "Use commas",
        f"{bucket},a,b": "%2C",
        f"{bucket},%FF": "%25",
        f'{bucket},"a': "quote is not closed",
        f'"{bucket}";"a"': "Use commas",
        f"{bucket},{'a' * 1025}": "1024 bytes",
    }
    job = server.jobs.create(
        TAGGING, server.jobs.manifest("\r\n".join([*lines, f"{bucket},a"]).encode("latin-1"))
    )
    assert server.jobs.wait(job)["Status"] == "Complete"
    good, *bad = server.jobs.report(job)
    assert good["Key"] == "a"
    assert server.tags(bucket, "a") == {"seen": "yes"}
    assert server.tags(bucket, "ü") == {}
    for number, (row, cause) in enumerate(zip(bad, lines.values(), strict=True), 1):
        assert row["ResultMessage"].startswith(f"Line {number}: ")
        assert cause in row["ResultMessage"]


@pytest.mark.full
def test_text_of_invalid_manifests_is_not_stored_logged_or_reported(server, s3):
    secret = "Top_Secret"
    bucket = server.bucket()
    lines = f'{secret}\n{secret},a\n{bucket},"{secret}\n{bucket},{secret}%FF\n{bucket},a,{secret}\n'.encode()
    s3.put_object(Bucket=REPORTS, Key="lines.gz", Body=gzip.compress(lines), **MODES["s3"])
    manifests = [
        server.jobs.manifest(lines, **MODES["s3"]),
        server.jobs.inventory(["lines.gz"], {"fileSchema": f"Bucket, Key, {secret}"}, **MODES["s3"]),
        server.jobs.inventory(["lines.gz"], {"fileFormat": secret}, **MODES["s3"]),
        server.jobs.inventory([secret], **MODES["s3"]),
    ]
    jobs = [server.jobs.create(TAGGING, manifest) for manifest in manifests]
    described = [server.jobs.wait(job) for job in jobs]
    assert [job["Status"] for job in described] == ["Complete", "Complete", "Failed", "Failed"]
    assert described[3]["FailureReasons"][0]["FailureReason"].startswith("Data file 1 ")
    reports = [server.jobs.report(job) for job in jobs[:2]]
    assert [report[1]["ResultMessage"].partition(":")[0] for report in reports] == [
        "Line 2",
        "Line 2 of data file 1",
    ]
    assert secret not in f"{described} {reports} {server.log.read_text()}"
    assert server.files_with(secret.encode()) == []


@pytest.mark.full
def test_report_has_no_cell_that_a_spreadsheet_runs_and_serves_as_a_manifest(server):
    texts = ["=1+1", "+A1", "-A1", "@A1", "\t=A1", "\r=A1", "a;=A1"]
    bucket = server.bucket()
    fields = ("Bucket", "Key", "VersionId")
    job = server.jobs.create(TAGGING, server.jobs.manifest([(bucket, text, text) for text in texts], fields))
    server.jobs.wait(job)
    (result,) = json.loads(server.read(REPORTS, f"done/job-{job}/manifest.json"))["Results"]
    content = server.read(REPORTS, result["Key"])
    cells = re.split("[,;\n]", content.decode().replace('"', ""))
    assert [cell for cell in cells if cell.startswith((*"=+-@\t\r",))] == []
    again = server.jobs.create(TAGGING, server.jobs.manifest(content, (*fields, *["Ignore"] * 4)))
    server.jobs.wait(again)
    assert server.jobs.report(again) == server.jobs.report(job)
    assert [row["Key"] for row in server.jobs.report(job)] == texts


@pytest.mark.full
def test_filters_select_by_name_size_date_and_class(server, s3):
    bucket = server.bucket("a/1.jpg", "a/b/22.jpg", "a/3.png", "b/4.jpg", "c/5.jpg")
    s3.put_object(Bucket=bucket, Key="cold", StorageClass="STANDARD_IA")
    hour = datetime.now(UTC) + timedelta(hours=1)
    names = {"MatchAnyPrefix": ["b/", "a/b/", "a/"], "MatchAnySuffix": [".jpg", ".gif"]}
    for conditions, keys in (
        ({"KeyNameConstraint": names}, ["a/1.jpg", "a/b/22.jpg", "b/4.jpg"]),
        ({"KeyNameConstraint": {"MatchAnySubstring": ["3", "5"]}}, ["a/3.png", "c/5.jpg"]),
        ({"ObjectSizeGreaterThanBytes": 7, "CreatedBefore": hour}, ["a/b/22.jpg"]),
        ({"ObjectSizeLessThanBytes": 7, "ObjectReplicationStatuses": ["NONE"]}, ["cold"]),
        ({"MatchAnyStorageClass": ["STANDARD_IA"]}, ["cold"]),
    ):
        assert [*server.jobs.outcomes(TAGGING, generated(bucket, **conditions))] == keys
    for conditions in ({"CreatedAfter": hour}, {"EligibleForReplication": True}):
        failed = server.jobs.wait(server.jobs.create(TAGGING, generated(bucket, **conditions)))
        assert failed["Status"] == "Failed"
        assert failed["FailureReasons"][0]["FailureCode"] == "InvalidManifestContent"


def of_inventory(location):
    return {"Manifest": {"Spec": {"Format": "S3InventoryReport_CSV_20161130"}, "Location": location}}


@pytest.mark.full
def test_inventory_report_names_each_version_also_the_one_without_id(server, s3):
    bucket = server.bucket(ODD)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key=ODD)
    configuration = {
        "Id": "all",
        "IsEnabled": False,
        "Destination": {"S3BucketDestination": {"Bucket": arn(REPORTS), "Format": "CSV"}},
        "IncludedObjectVersions": "All",
        "Schedule": {"Frequency": "Daily"},
        "OptionalFields": ["Size"],
    }
    s3.put_bucket_inventory_configuration(Bucket=bucket, Id="all", InventoryConfiguration=configuration)
    run("admin", "inventory", "run", bucket, "all", "--endpoint", server.url)
    listed = s3.list_objects_v2(Bucket=REPORTS, Prefix=bucket)["Contents"]
    (entry,) = [entry for entry in listed if entry["Key"].endswith("manifest.json")]
    manifest = of_inventory({"ObjectArn": arn(f"{REPORTS}/{entry['Key']}"), "ETag": entry["ETag"]})
    s3.put_object(Bucket=bucket, Key=ODD)
    assert server.jobs.outcomes(TAGGING, manifest) == {ODD: ""}
    assert server.tags(bucket, ODD, VersionId="null") == {"seen": "yes"}
    assert server.tags(bucket, ODD) == {}
    data = json.loads(server.read(REPORTS, entry["Key"]))["files"][0]["key"]
    s3.put_object(Bucket=REPORTS, Key=data, Body=server.read(REPORTS, data)[:-4])
    assert (
        "MD5" in server.jobs.wait(server.jobs.create(TAGGING, manifest))["FailureReasons"][0]["FailureReason"]
    )


@pytest.mark.full
def test_generated_manifest_is_stored_and_serves_another_job(server):
    bucket = server.bucket("a", ODD)
    objects = generated(bucket)
    objects["ManifestGenerator"]["S3JobManifestGenerator"] |= {
        "EnableManifestOutput": True,
        "ManifestOutputLocation": {
            "Bucket": arn(REPORTS),
            "ManifestFormat": "S3InventoryReport_CSV_20211130",
        },
    }
    location = server.jobs.wait(server.jobs.create(UNTAGGING, objects))["GeneratedManifestDescriptor"][
        "Location"
    ]
    assert server.jobs.outcomes(TAGGING, of_inventory(location)) == {"a": "", ODD: ""}
