"""The API of jobs: statuses, priorities, tags, lists, invalid requests and rights."""

import json
import secrets
import sqlite3
from contextlib import closing

import boto3
import pytest
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.commands import run
from tests.support.encryption import refused
from tests.support.jobs import ACCOUNT, NO_REPORT, REPORTS, ROLE, TAGGING, arn, generated
from tests.support.waiting import wait_for


def at(job):
    return {"AccountId": ACCOUNT, "JobId": job}


def suspended(server, objects, **more):
    job = server.jobs.create(TAGGING, objects, ConfirmationRequired=True, **more)
    assert server.jobs.wait(job, "Suspended")["Status"] == "Suspended"
    return job


def confirm(server, job):
    server.jobs.control.update_job_status(**at(job), RequestedJobStatus="Ready")


def test_job_waits_for_its_confirmation_and_is_described_as_it_was_sent(server):
    bucket = server.bucket("a", "b")
    manifest = server.jobs.manifest([(bucket, "a"), (bucket, "b")])
    job = suspended(server, manifest, Description="all of them", Priority=7)
    described = server.jobs.describe(job)
    sent = {"Operation": TAGGING, "RoleArn": ROLE, "Priority": 7, "Description": "all of them", **manifest}
    assert {name: described[name] for name in sent} == sent
    assert described["JobArn"].endswith(f":job/{job}")
    assert described["ProgressSummary"]["TotalNumberOfTasks"] == 2
    assert server.tags(bucket, "a") == {}
    confirm(server, job)
    described = server.jobs.wait(job)
    assert described["Status"] == "Complete"
    assert described["ProgressSummary"]["NumberOfTasksSucceeded"] == 2
    assert described["TerminationDate"] >= described["SuspendedDate"] >= described["CreationTime"]
    for status in ("Ready", "Cancelled"):
        with refused(400, "JobStatusException", "Complete"):
            server.jobs.control.update_job_status(**at(job), RequestedJobStatus=status)
    wait_for(lambda: not server.rows(f"SELECT * FROM job_tasks WHERE bucket = '{bucket}'"))


@pytest.mark.full
def test_higher_priority_pauses_a_job_and_a_cancelled_job_reports_what_it_did(server):
    bucket = server.bucket("long", "short")
    long = suspended(server, server.jobs.manifest([(bucket, "long")] * 20_000))
    short = suspended(server, server.jobs.manifest([(bucket, "short")]), Priority=0)
    confirm(server, long)
    confirm(server, short)
    wait_for(lambda: server.jobs.describe(long)["ProgressSummary"]["NumberOfTasksSucceeded"] > 100)
    assert server.jobs.describe(short)["Status"] == "Ready"
    assert server.jobs.control.update_job_priority(**at(short), Priority=2)["Priority"] == 2
    assert server.jobs.wait(short)["Status"] == "Complete"
    server.jobs.control.update_job_status(
        **at(long), RequestedJobStatus="Cancelled", StatusUpdateReason="too long"
    )
    described = server.jobs.wait(long)
    assert described["Status"] == "Cancelled"
    assert described["StatusUpdateReason"] == "too long"
    assert described["ProgressSummary"]["NumberOfTasksSucceeded"] == len(server.jobs.report(long)) < 20_000


@pytest.mark.full
def test_job_fails_when_more_than_half_of_1000_tasks_have_failed(server):
    bucket = server.bucket("a")
    manifest = server.jobs.manifest([(bucket, "a"), (bucket, "x"), (bucket, "y")] * 600)
    report = {"Enabled": True, "Bucket": arn(REPORTS), "Prefix": "done/", "ReportScope": "FailedTasksOnly"}
    job = server.jobs.create(TAGGING, manifest, Report=report)
    described = server.jobs.wait(job)
    assert described["Status"] == "Failed"
    assert described["ProgressSummary"]["NumberOfTasksFailed"] == 666
    assert "above 50%" in described["FailureReasons"][0]["FailureReason"]
    assert [row["TaskStatus"] for row in server.jobs.report(job)] == ["failed"] * 666


@pytest.mark.parametrize(
    ("content", "location", "code"),
    [
        (b"bucket,a", {"ETag": "0" * 32}, "ManifestETagMismatch"),
        (b"bucket,a", {"ObjectArn": arn(f"{REPORTS}/missing%20.csv")}, "ManifestNotFound"),
        (b"\r\n", {}, "InvalidManifestContent"),
        (b"x" * 100_000, {}, "InvalidManifestContent"),
    ],
    ids=["etag", "missing", "empty", "no lines"],
)
def test_unusable_manifest_fails_the_job(server, content, location, code):
    manifest = server.jobs.manifest(content)
    manifest["Manifest"]["Location"] |= location
    described = server.jobs.wait(server.jobs.create(TAGGING, manifest))
    assert described["Status"] == "Failed"
    assert described["FailureReasons"][0]["FailureCode"] == code


def test_same_token_returns_the_same_job_and_refuses_other_parameters(server):
    objects = generated(server.bucket("a"))
    first, second = (server.jobs.create(TAGGING, objects, ClientRequestToken="once") for _ in range(2))
    assert first == second
    with pytest.raises(server.jobs.control.exceptions.IdempotencyException):
        server.jobs.create(TAGGING, objects, ClientRequestToken="once", Priority=2)


@pytest.mark.parametrize(
    ("operation", "more", "message"),
    [
        ({}, {}, "exactly one"),
        ({**TAGGING, "S3DeleteObjectTagging": {}}, {}, "exactly one"),
        ({"LambdaInvoke": {"FunctionArn": "a"}}, {}, "does not support LambdaInvoke"),
        ({"S3PutObjectCopy": {"TargetResource": "photos"}}, {}, "TargetResource"),
        ({"S3PutObjectCopy": {"TargetResource": arn("abc"), "RedirectLocation": "/\n"}}, {}, "header"),
        ({"S3PutObjectTagging": {"TagSet": [{"Key": "aws:a", "Value": ""}]}}, {}, "aws:"),
        ({"S3PutObjectRetention": {"Retention": {"Mode": "GOVERNANCE"}}}, {}, "both"),
        (
            TAGGING,
            {
                "Manifest": {
                    "Spec": {"Format": "S3InventoryReport_CSV_20161130"},
                    "Location": {"ObjectArn": "a", "ETag": "a"},
                }
            },
            "either",
        ),
        (TAGGING, {"Report": {"Enabled": True}}, "Bucket of Report"),
        (TAGGING, {"Report": {"Enabled": True, "Bucket": arn("missing")}}, "does not exist"),
        (
            TAGGING,
            {"Report": {"Enabled": True, "Bucket": arn(REPORTS), "ExpectedBucketOwner": ACCOUNT}},
            "owner",
        ),
    ],
)
def test_invalid_job_is_refused(server, operation, more, message):
    with refused(400, "BadRequestException", message):
        server.jobs.create(operation, generated(REPORTS), **more)


def test_jobs_are_listed_by_status_in_pages_and_have_tags(server):
    control = server.jobs.control
    tags = [{"Key": "team", "Value": "a b"}]
    jobs = [suspended(server, generated(server.bucket("a")), Tags=tags) for _ in range(3)][::-1]
    query = {"AccountId": ACCOUNT, "JobStatuses": ["Suspended", "New"], "MaxResults": 2}
    first = control.list_jobs(**query)
    second = control.list_jobs(**query, NextToken=first["NextToken"])
    assert [job["JobId"] for job in first["Jobs"] + second["Jobs"]] == jobs
    assert first["Jobs"][0]["Operation"] == "S3PutObjectTagging"
    assert "NextToken" not in second
    with pytest.raises(control.exceptions.InvalidNextTokenException):
        control.list_jobs(**query, NextToken="other")
    assert control.get_job_tagging(**at(jobs[0]))["Tags"] == tags
    control.put_job_tagging(**at(jobs[0]), Tags=[{"Key": "other", "Value": ""}])
    control.delete_job_tagging(**at(jobs[1]))
    assert [len(control.get_job_tagging(**at(job))["Tags"]) for job in jobs] == [1, 0, 1]
    with pytest.raises(control.exceptions.TooManyTagsException):
        control.put_job_tagging(**at(jobs[0]), Tags=[{"Key": str(n), "Value": ""} for n in range(51)])
    other = server.jobs.control_client(SECOND)
    assert other.list_jobs(AccountId=ACCOUNT)["Jobs"] == []
    for client, job in ((other, jobs[0]), (control, "no-such-job")):
        with pytest.raises(client.exceptions.NotFoundException):
            client.update_job_status(**at(job), RequestedJobStatus="Ready")


@pytest.fixture
def iam(server):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    return boto3.client("iam", endpoint_url=server.url, region_name=server.region, **keys)


@pytest.fixture
def user(server, iam):
    """``user(*statements)``: a client of S3 Control for a new user, and a function that disables its key."""

    def user(*rights, called=None):
        name = {"UserName": called or f"user-{secrets.token_hex(4)}"}
        iam.create_user(**name)
        statements = [
            {"Effect": "Allow", "Action": action if ":" in action else f"s3:{action}", "Resource": on}
            for action, on in rights
        ]
        document = json.dumps({"Version": "2012-10-17", "Statement": statements})
        iam.put_user_policy(**name, PolicyName="rights", PolicyDocument=document)
        key = iam.create_access_key(**name)["AccessKey"]
        control = server.jobs.control_client(Account(key["AccessKeyId"], key["SecretAccessKey"]))
        return control, lambda: iam.update_access_key(
            **name, AccessKeyId=key["AccessKeyId"], Status="Inactive"
        )

    return user


def test_job_has_exactly_the_rights_of_its_creator(server, user):
    bucket = server.bucket("mine/a", "theirs/a")
    manifest = server.jobs.manifest([(bucket, "mine/a"), (bucket, "theirs/a")])
    rights = [("CreateJob", "*"), ("PutObjectTagging", arn(f"{bucket}/mine/*"))]
    files = [("GetObject", arn(f"{REPORTS}/*")), ("PutObject", arn(f"{REPORTS}/*"))]
    with refused(403, "AccessDenied", "s3:CreateJob"):
        server.jobs.create(TAGGING, manifest, control=user(rights[1], *files)[0])
    control, _ = user(*rights)
    with refused(400, "BadRequestException", "may not write"):
        server.jobs.create(TAGGING, manifest, control=control)
    for objects in (manifest, generated(bucket)):
        job = server.jobs.create(TAGGING, objects, control=control, Report=NO_REPORT)
        assert server.jobs.wait(job)["FailureReasons"][0]["FailureCode"] == "AccessDenied"
    with refused(403, "AccessDenied", "s3:DescribeJob"):
        control.describe_job(**at(job))
    outcomes = server.jobs.outcomes(TAGGING, manifest, control=user(*rights, *files)[0])
    assert server.tags(bucket, "theirs/a") == {}
    assert outcomes == {"mine/a": "", "theirs/a": "AccessDenied"}


def test_job_stops_when_the_key_of_its_creator_is_disabled(server, user):
    bucket = server.bucket("a")
    (control, disable) = user(("*", "*"))
    job = suspended(server, generated(bucket), control=control)
    disable()
    confirm(server, job)
    assert "deleted or disabled" in server.jobs.wait(job)["FailureReasons"][0]["FailureReason"]
    assert server.tags(bucket, "a") == {}


CHANGES = {
    "update_job_priority": {"Priority": 5},
    "put_job_tagging": {"Tags": [{"Key": "a", "Value": "b"}]},
    "delete_job_tagging": {},
    "update_job_status": {"RequestedJobStatus": "Ready"},
}


def test_only_the_creator_and_administrators_change_a_job(server, user):
    (creator, _) = user(("*", "*"))
    (other, _) = user(("*", "*"))
    administrator, _ = user(("*", "*"), ("bleepstore:*", "*"))
    objects = generated(server.bucket("a"))
    jobs = [
        suspended(server, objects, control=control) for control in (server.jobs.control, creator, creator)
    ]
    for job in jobs[:2]:
        for call, arguments in (*CHANGES.items(), ("update_job_status", {"RequestedJobStatus": "Cancelled"})):
            with refused(403, "AccessDenied", "creator"):
                getattr(other, call)(**at(job), **arguments)
        assert other.describe_job(**at(job))["Job"]["Status"] == "Suspended"
    for job, control in zip(jobs, (administrator, creator, server.jobs.control), strict=True):
        for call, arguments in CHANGES.items():
            getattr(control, call)(**at(job), **arguments)
        assert server.jobs.wait(job)["Status"] == "Complete"


def test_new_user_with_the_name_of_the_creator_gets_neither_its_job_nor_its_token(server, iam, user):
    objects = generated(server.bucket("a"))
    name = {"UserName": "twice"}
    job = suspended(server, objects, control=user(("*", "*"), called="twice")[0], ClientRequestToken="twice")
    (key,) = iam.list_access_keys(**name)["AccessKeyMetadata"]
    iam.delete_access_key(**name, AccessKeyId=key["AccessKeyId"])
    iam.delete_user_policy(**name, PolicyName="rights")
    iam.delete_user(**name)
    control, _ = user(("*", "*"), called="twice")
    with refused(403, "AccessDenied", "creator"):
        control.update_job_status(**at(job), RequestedJobStatus="Ready")
    with refused(400, "IdempotencyException"):
        suspended(server, objects, control=control, ClientRequestToken="twice")


def test_dry_run_cannot_be_confirmed_and_fails_if_an_earlier_release_has_confirmed_it(server):
    bucket = server.bucket("a")
    run("batch", "delete", f"s3://{bucket}", "--dry-run", "--endpoint", server.url)
    job = server.jobs.control.list_jobs(AccountId=ACCOUNT)["Jobs"][0]["JobId"]
    description = server.jobs.wait(job)["Description"]
    assert description == f"dry run: delete s3://{bucket}/"  # as earlier releases have stored it
    job = suspended(server, generated(bucket), Description=description)
    with refused(400, "JobStatusException", "dry run"):
        confirm(server, job)
    with (
        closing(sqlite3.connect(server.directory / "data" / "metadata.db", timeout=60)) as database,
        database,
    ):
        maintain_checksums(database)
        database.execute("UPDATE jobs SET status = 'Ready' WHERE id = ?", (job,))
    assert server.jobs.wait(job)["FailureReasons"][0]["FailureCode"] == "DryRun"
    assert server.tags(bucket, "a") == {}


def test_user_sees_the_keys_only_of_its_own_jobs(server, user):
    (creator, _) = user(("*", "*"))
    (other, _) = user(("DescribeJob", "*"))
    job = suspended(server, generated(server.bucket("secret")), control=creator)
    bodies = []

    def list_tasks(request, **_):
        request.url += "/tasks"

    for client in (creator, other):
        client.meta.events.register("before-sign.s3-control.DescribeJob", list_tasks)
        client.meta.events.register(
            "after-call", lambda http_response, **_: bodies.append(http_response.content)
        )
        client.describe_job(**at(job))
    assert [b"secret" in body for body in bodies] == [True, False]
