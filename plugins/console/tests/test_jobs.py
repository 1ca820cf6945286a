"""Jobs for a selection or a search, as pages without scripts."""

import html
import json
import re
from urllib.parse import urlencode

import pytest
from bleepstore.terminal import format_time

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import connect
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

TAG = {"action": "add-tags", "added_tags": "kind = photo"}


def put(s3, bucket, *keys, **more):
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=b"", **more)


def tags(s3, bucket, key):
    return {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]}


def page_at(console, job: str, stage: str) -> str:
    def state() -> dict:
        return console.get(job, headers={"accept": "application/json"}).json()["jobs"][0]

    wait_for(lambda: state()["stage"] == stage, state)
    return html.unescape(console.get(job).text)


def create(console, bucket, **fields) -> tuple[str, str]:
    """The path of a new job, and its question."""
    reply = console.post(f"/buckets/{bucket}/jobs", data=fields)
    assert reply.status_code == 303, reply.text
    return reply.headers["location"], page_at(console, reply.headers["location"], "Needs confirmation")


def run(console, job: str, stage: str = "Done") -> str:
    assert console.post(f"{job}/confirm").status_code == 303
    return page_at(console, job, stage)


def test_job_changes_only_the_objects_that_were_confirmed(console, s3, bucket):
    put(s3, bucket, "a", "other", "in/1", "in/deep/2", "inner", Tagging="old=1")
    selection = {"key": ["a", "in/1"], "folder": "in/"}
    assert "2 objects and 1 folder" in console.post(f"/buckets/{bucket}/new-job", data=selection).text
    job, question = create(console, bucket, **selection, **TAG)
    assert "Tag 3 objects with kind=photo?" in question
    assert tags(s3, bucket, "a") == {"old": "1"}
    put(s3, bucket, "in/late")
    assert "3 succeeded, 0 failed" in run(console, job)
    keys = ("a", "other", "in/1", "in/deep/2", "inner", "in/late")
    assert [key for key in keys if "kind" in tags(s3, bucket, key)] == ["a", "in/1", "in/deep/2"]
    assert tags(s3, bucket, "a") == {"old": "1", "kind": "photo"}
    assert job in console.get("/jobs").text


@pytest.mark.parametrize("folder", [" a /", "a\r/"])
def test_job_for_folder_keeps_white_space_of_its_name(console, s3, bucket, folder):
    put(s3, bucket, f"{folder}1", "a /2", "a\n/3", "a/4")
    job, question = create(console, bucket, folder=folder, action="delete")
    assert "Delete 1 object?" in question
    assert "This cannot be undone" in question
    run(console, job)
    assert len(s3.list_objects_v2(Bucket=bucket)["Contents"]) == 3


@pytest.mark.full
def test_job_for_search_has_results_of_all_pages(console, s3, bucket):
    put(s3, bucket, *(f"in/Café {number}.pdf" for number in range(205)), "in/cafe.txt", "cafe.pdf")
    search = urlencode({"text": "cafe *.pdf", "folder": "in/", "only": "1", "by": "newest"})
    job, question = create(console, bucket, all_results="1", search=search, key="cafe.pdf", **TAG)
    assert "Tag 205 objects" in question
    console.post(f"{job}/cancel")
    assert "No object was changed" in page_at(console, job, "Cancelled")
    console.post(f"{job}/confirm")
    assert "Nothing was changed" in console.get(job).text


def test_failures_are_shown_as_text_and_downloaded(console, s3, bucket):
    put(s3, bucket, "a", Tagging="old=1")
    job, question = create(console, bucket, key=["a", "=1+1,<b>"], action="tag", tags="new=2")
    assert "They lose all other tags" in question
    assert "NoSuchKey" in run(console, job, "Done with failures")
    assert "=1+1,&lt;b&gt;" in console.get(job).text
    assert console.get(f"{job}/failures.csv").text.startswith(f"{bucket},%3D1%2B1%2C%3Cb%3E,,NoSuchKey,")
    assert tags(s3, bucket, "a") == {"new": "2"}


@pytest.mark.full
def test_lock_and_copy_say_what_they_do(console, s3, bucket):
    locked = f"{bucket}-lock"
    s3.create_bucket(Bucket=locked, ObjectLockEnabledForBucket=True)
    put(s3, bucket, "a")
    assert "Legal hold" not in console.get("/jobs/new", params={"path": bucket}).text
    assert "Legal hold" in console.get("/jobs/new", params={"path": locked}).text
    job, question = create(
        console, bucket, whole_bucket="1", action="copy", destination=f"{locked}/x", report=bucket
    )
    assert f"Copy 1 object to {locked}/x/?" in question
    assert f"/buckets/{bucket}?prefix=job-" in run(console, job)
    job, question = create(
        console, locked, key="x/a", action="retention", mode="COMPLIANCE", until="2099-01-31T12:00"
    )
    assert f"until {format_time('2099-01-31T12:00Z')}, in compliance mode?" in question
    run(console, job)
    assert s3.head_object(Bucket=locked, Key="x/a")["ObjectLockMode"] == "COMPLIANCE"
    assert "You can undo this:" in create(console, locked, key="x/a", action="delete")[1]


@pytest.mark.parametrize(
    ("fields", "cause"),
    [
        ({"action": "tag", "tags": "a=1\ntyped"}, "Line 2 of the tags"),
        ({"action": "tag", "tags": "typed=1\ntyped=2"}, "No job was created"),
        ({"action": "copy", "destination": "typed"}, "The bucket typed does not exist"),
        ({"action": "retention", "until": "2001-01-01T00:00", "report": "typed"}, "in the future"),
        ({"action": "untag", "report": "typed"}, "does not exist"),
    ],
)
def test_refused_form_keeps_input_and_selection(console, bucket, fields, cause):
    reply = console.post(f"/buckets/{bucket}/jobs", data={"key": "kept", **fields})
    assert reply.status_code == 400
    assert all(text in reply.text for text in (cause, "typed", 'name="key" value="kept"'))


def test_user_with_one_folder_searches_in_it(server, sign_in, s3, bucket):
    put(s3, bucket, "in/cat", "cat")
    iam = connect(server.url, "iam", FIRST)
    name = {"UserName": bucket}
    iam.create_user(**name)
    listing = {**allow("s3:ListBucket", bucket), "Condition": {"StringLike": {"s3:prefix": "in/*"}}}
    document = policy(listing, allow("s3:*Object*", f"{bucket}/in/*"), allow("s3:*Job*"))
    iam.put_user_policy(**name, PolicyName="jobs", PolicyDocument=document)
    key = iam.create_access_key(**name)["AccessKey"]
    user = sign_in(Account(key["AccessKeyId"], key["SecretAccessKey"]))
    form = user.get(f"/buckets/{bucket}/new-job?text=cat&folder=in/deep/")
    search = html.unescape(form.text.partition('name="search" value="')[2].partition('"')[0])
    run(user, create(user, bucket, all_results="1", search=search, **TAG)[0])
    assert json.dumps([tags(s3, bucket, "in/cat"), tags(s3, bucket, "cat")]) == '[{"kind": "photo"}, {}]'


def test_second_account_has_only_its_own_jobs(server, sign_in, console, s3, bucket):
    own = connect(server.url, "s3", SECOND)
    second = sign_in(SECOND)
    own.create_bucket(Bucket=f"{bucket}-2")
    put(own, f"{bucket}-2", "a")
    put(s3, bucket, "a")
    run(second, create(second, f"{bucket}-2", key="a", **TAG)[0])
    job, _ = create(console, bucket, key="a", **TAG)
    assert job not in second.get("/jobs").text
    assert second.post(f"{job}/confirm").status_code == 404


def test_jobs_are_not_offered_without_the_right(console, sign_in_with, s3, bucket):
    put(s3, bucket, "a")
    reader = sign_in_with({"List*": "*", "Get*": "*"})
    for path in (f"/buckets/{bucket}", f"/buckets/{bucket}/search?text=a"):
        assert "/new-job" in console.get(path).text
        assert not any(text in reader.get(path).text for text in ("/new-job", '"/jobs"'))
    assert reader.post(f"/buckets/{bucket}/new-job", data={"key": "a"}).status_code == 403


def test_form_offers_only_the_operations_that_the_visitor_may_run(server, console, sign_in, bucket):
    def offered(visitor, folder: str) -> set[str]:
        page = visitor.post(f"/buckets/{bucket}/new-job", data={"folder": folder}).text
        return set(re.findall('name="action" value="(.*?)"', page))

    iam = connect(server.url, "iam", FIRST)
    iam.create_user(UserName=bucket)
    rights = allow(["s3:CreateJob", "s3:List*", "s3:Get*"]), allow("s3:PutObjectTagging", f"{bucket}/in/*")
    iam.put_user_policy(UserName=bucket, PolicyName="rights", PolicyDocument=policy(*rights))
    key = iam.create_access_key(UserName=bucket)["AccessKey"]
    tagger = sign_in(Account(key["AccessKeyId"], key["SecretAccessKey"]))
    assert offered(console, "in/") == {"add-tags", "tag", "untag", "copy", "acl", "encrypt", "delete"}
    assert offered(tagger, "in/") == {"add-tags", "tag", "copy"}
    assert offered(tagger, "out/") == {"copy"}


@pytest.mark.full
def test_disabled_jobs_have_no_page(tmp_path, sign_in):
    server = ServerProcess(tmp_path, settings={"plugins": {"disabled": ["jobs"]}})
    try:
        console = sign_in(of=server.start())
        assert '"/jobs"' not in console.get("/").text
        assert console.get("/jobs").status_code == 404
    finally:
        server.kill()
