"""Uploads in the console, with the page's scripts."""

import errno
import json
import os
import random
import subprocess
from urllib.parse import urlsplit

import boto3
import pytest

from tests.faults.durability.disk_faults import DiskFaults
from tests.features.browser.console_sign_in import sign_in
from tests.support import commands, shell
from tests.support.accounts import FIRST, Account
from tests.support.relay import Relay
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

MIB = 1024 * 1024
PART = 8 * MIB
SIZE = int(os.environ.get("CONSOLE_UPLOAD_MIB", "256")) * MIB
SLOWEST = 2 * MIB
"""Bytes a second that even a busy machine stores."""
COUNT_REQUESTS = """
    const send = XMLHttpRequest.prototype.send;
    let open = 0;
    sessionStorage.most = 0;
    XMLHttpRequest.prototype.send = function (...body) {
      sessionStorage.most = Math.max(++open, sessionStorage.most);
      this.addEventListener("loadend", () => open--);
      send.apply(this, body);
    };
"""
RECORD_PARTS = """
    const open = XMLHttpRequest.prototype.open;
    sessionStorage.parts = "";
    XMLHttpRequest.prototype.open = function (method, url) {
      sessionStorage.parts += new URL(url, location).searchParams.get("number") ?? "";
      open.call(this, method, url);
    };
"""
STATUS = "return document.querySelector('#transfers [role=status]')?.textContent"
FILES = ".upload input[multiple]"


@pytest.fixture
def relay(server):
    relay = Relay(urlsplit(server.console).port)
    yield relay
    relay.close()


@pytest.fixture
def open_folder(browser, bucket):
    """``open_folder(url, prefix="")``: the page of a folder, for a person who is signed in."""

    def show(url, prefix=""):
        page = f"{url}/buckets/{bucket}?prefix={prefix}"
        browser.go(page)
        if "/sign-in" in browser.url:
            browser.run(
                """
                document.querySelector("[name=access_key]").value = arguments[0];
                document.querySelector("[name=secret_key]").value = arguments[1];
                """,
                FIRST.access_key,
                FIRST.secret_key,
            )
            browser.click_until("form:last-of-type button", page)
        browser.wait("return document.querySelector('#folder')")

    return show


def wait_for_parts(browser, s3, bucket, count):
    """Wait until the server has parts of an upload. Returns how many."""
    while True:
        assert not browser.run("return document.querySelector('#transfers pre').textContent")
        for upload in s3.list_multipart_uploads(Bucket=bucket).get("Uploads", []):
            parts = s3.list_parts(Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"]).get(
                "Parts", []
            )
            if len(parts) >= count:
                return len(parts)


def wait_for_object(browser, key):
    """The page shows the new object after the upload. A large one may need longer than other events."""
    script = "return document.querySelector('#objects')?.textContent.includes(arguments[0])"
    browser.wait(script, key, timeout=PATIENCE + SIZE / SLOWEST)


def report(browser):
    """The status after the end of all uploads, if some files were not stored."""
    browser.wait("return !document.querySelector('#transfers pre').hidden")
    return browser.run(STATUS)


def names(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def test_upload_continues_after_lost_connection_and_after_reload(
    browser, open_folder, relay, s3, bucket, tmp_path
):
    file = tmp_path / "large.bin"
    with file.open("wb") as content:
        content.truncate(SIZE)
    open_folder(relay.url)
    browser.choose_file(FILES, file)
    wait_for_parts(browser, s3, bucket, 3)
    relay.cut()
    browser.wait(f"{STATUS}.includes('connection was lost')")
    before = wait_for_parts(browser, s3, bucket, 3)
    relay.mend()
    wait_for_parts(browser, s3, bucket, before + 3)

    open_folder(relay.url)
    assert "large.bin" in browser.wait("return document.querySelector('.unfinished')?.textContent")
    stored = wait_for_parts(browser, s3, bucket, before + 3)
    sent = relay.sent
    browser.choose_file(".unfinished input", file)
    wait_for_object(browser, "large.bin")
    assert s3.head_object(Bucket=bucket, Key="large.bin")["ContentLength"] == SIZE
    assert relay.sent - sent < SIZE - stored * PART + MIB
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_dropped_folder_is_stored_with_its_folders(browser, open_folder, server, s3, bucket, tmp_path):
    folder = tmp_path / "photos <1>"
    (folder / "empty").mkdir(parents=True)
    (folder / "nothing").touch()
    (folder / "ü%41+?&#.txt").write_text("odd")
    (folder / "many").mkdir()
    for number in range(250):
        (folder / "many" / str(number)).write_text(str(number))
    open_folder(server.console, "up/")
    browser.run(COUNT_REQUESTS)
    browser.drop(folder, 400, 300)
    wait_for_object(browser, "photos <1>")
    assert 1 < int(browser.run("return sessionStorage.most")) <= 6
    stored = names(s3, bucket)
    assert len(stored) == 253
    assert {f"up/photos <1>/{name}" for name in ("empty/", "nothing", "ü%41+?&#.txt", "many/249")} <= set(
        stored
    )
    assert s3.get_object(Bucket=bucket, Key="up/photos <1>/many/77")["Body"].read() == b"77"


def test_file_that_changes_during_the_upload_is_refused(browser, open_folder, relay, s3, bucket, tmp_path):
    file = tmp_path / "changing.bin"
    with file.open("wb") as content:
        content.truncate(SIZE)
    os.utime(file, (1_600_000_000, 1_600_000_000))
    open_folder(relay.url)
    browser.choose_file(FILES, file)
    wait_for_parts(browser, s3, bucket, 2)
    file.write_bytes(b"changed")
    text = browser.wait("return document.querySelector('#transfers pre').textContent")
    assert "changing.bin: It was changed" in text
    assert names(s3, bucket) == []
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_cancelled_upload_leaves_nothing(browser, open_folder, relay, s3, bucket, tmp_path):
    file = tmp_path / "large.bin"
    with file.open("wb") as content:
        content.truncate(SIZE)
    open_folder(relay.url)
    browser.choose_file(FILES, file)
    wait_for_parts(browser, s3, bucket, 2)
    browser.run("document.querySelector('#transfers [name=cancel]').click()")
    assert report(browser).startswith("Cancelled. 0 files stored, 1 not stored.")
    assert names(s3, bucket) == []
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_upload_beyond_quota_says_what_was_stored(browser, open_folder, server, s3, bucket, tmp_path):
    command = ["admin", "quota", bucket, "--objects", "100", "--endpoint", server.url]
    keys = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
    subprocess.run([*commands.command(), *command], env={**shell.environment(), **keys}, check=True)
    folder = tmp_path / "many"
    folder.mkdir()
    for number in range(300):
        (folder / f"{number:03}").touch()
    open_folder(server.console)
    browser.drop(folder, 400, 300)
    status = report(browser)
    assert "has 100." in status
    assert status.endswith(" 100 files stored, 200 not stored.")
    details = browser.run("return document.querySelector('#transfers pre').textContent")
    refused, stored = details.split("\n\nStored:\n")
    assert sorted(stored.split("\n")) == names(s3, bucket)
    assert len(refused.split("\n")) == 201
    assert "may have 100 objects" in refused


@pytest.mark.parametrize(
    ("answer", "message", "changes"),
    [
        ("replace", "2 files were uploaded.", {"k.txt": b"after"}),
        ("keep-both", "2 files were uploaded.", {"k (3).txt": b"after"}),
        ("skip", "1 file was uploaded. 1 file was skipped.", {}),
    ],
)
def test_existing_object_is_replaced_only_after_a_question(
    browser, open_folder, server, s3, bucket, tmp_path, answer, message, changes
):
    def contents():
        return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in names(s3, bucket)}

    for name in ("k.txt", "new.txt"):
        (tmp_path / name).write_text("after")
    before = {"k.txt": b"before", "k (2).txt": b"other"}
    for key, content in before.items():
        s3.put_object(Bucket=bucket, Key=key, Body=content)
    open_folder(server.console)
    browser.choose_file(FILES, f"{tmp_path / 'k.txt'}\n{tmp_path / 'new.txt'}")
    browser.wait(
        "return document.querySelector('#existing-files[open] h2')?.textContent === 'Replace k.txt?'"
    )
    assert contents() == before | {"new.txt": b"after"}
    browser.run("document.querySelector(`#existing-files [value=${arguments[0]}]`).click()", answer)
    browser.wait("return document.querySelector('.notice span')?.textContent === arguments[0]", message)
    assert contents() == before | {"new.txt": b"after"} | changes


def file_with_fixed_date(path, content):
    path.write_bytes(content)
    os.utime(path, (1_600_000_000, 1_600_000_000))
    return path


def wait_for_notice(browser, text):
    browser.wait("return document.querySelector('.notice span')?.textContent === arguments[0]", text)
    browser.wait("return document.readyState === 'complete'")


@pytest.fixture
def plain_http(server, s3, bucket):
    """An address at which the browser has no ``crypto.subtle``. No ETag of the bucket is an MD5."""
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    return server.console.replace("127.0.0.1", "store.test")


@pytest.mark.parametrize("size", [10, PART + 10], ids=["small", "large"])
def test_file_with_same_size_and_date_is_skipped_only_with_same_content(
    browser, open_folder, plain_http, s3, bucket, tmp_path, size
):
    content = random.Random(size).randbytes(size)
    file = file_with_fixed_date(tmp_path / "k.bin", content + b"1")
    open_folder(plain_http)
    assert browser.run("return crypto.subtle === undefined")
    for message in ("1 file was uploaded.", "1 file was already there with the same content."):
        browser.choose_file(FILES, file)
        wait_for_notice(browser, message)
    browser.choose_file(FILES, file_with_fixed_date(file, content + b"2"))
    browser.wait("return document.querySelector('#existing-files').open")
    browser.run("document.querySelector('#existing-files [value=replace]').click()")
    wait_for_notice(browser, "1 file was uploaded.")
    assert s3.get_object(Bucket=bucket, Key="k.bin")["Body"].read() == content + b"2"


def test_continued_upload_replaces_the_parts_of_another_file(
    browser, open_folder, plain_http, s3, bucket, tmp_path
):
    content = random.Random(1).randbytes(2 * PART + 1)
    metadata = {"mtime": "1600000000.000", "file-size": str(len(content))}
    place = {"Bucket": bucket, "Key": "k.bin"}
    upload = s3.create_multipart_upload(**place, Metadata=metadata, ChecksumAlgorithm="CRC64NVME")["UploadId"]
    for number, part in {1: content[:PART], 2: bytes(PART)}.items():
        s3.upload_part(**place, UploadId=upload, PartNumber=number, Body=part, ChecksumAlgorithm="CRC64NVME")
    open_folder(plain_http)
    browser.run(RECORD_PARTS)
    browser.choose_file(FILES, file_with_fixed_date(tmp_path / "k.bin", content))
    wait_for_notice(browser, "1 file was uploaded.")
    assert s3.get_object(**place)["Body"].read() == content
    assert sorted(browser.run("return sessionStorage.parts")) == ["2", "3"]


def test_upload_works_by_http_and_host_name_in_older_browsers(
    browser, open_folder, server, s3, bucket, tmp_path
):
    """Browsers hide some interfaces from scripts there."""
    file = tmp_path / "large.bin"
    file.write_bytes(bytes(PART + 1))
    open_folder(server.console.replace("127.0.0.1", "store.test"))
    assert browser.run("return isSecureContext") is False
    browser.run("delete AbortSignal.any")  # as in Safari before 17.4
    browser.choose_file(FILES, file)
    wait_for_object(browser, "large.bin")
    assert s3.head_object(Bucket=bucket, Key="large.bin")["ContentLength"] == PART + 1


def test_upload_waits_while_the_person_is_signed_out(browser, open_folder, relay, s3, bucket, tmp_path):
    file = tmp_path / "large.bin"
    with file.open("wb") as content:
        content.truncate(SIZE)
    open_folder(relay.url)
    browser.choose_file(FILES, file)
    wait_for_parts(browser, s3, bucket, 1)
    browser.run("await fetch('/sign-out', {method: 'POST'})")
    browser.wait(f"{STATUS}.includes('signed out')")
    keys = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
    browser.run("await fetch('/sign-in', {method: 'POST', body: new URLSearchParams(arguments[0])})", keys)
    wait_for_object(browser, "large.bin")
    assert s3.head_object(Bucket=bucket, Key="large.bin")["ContentLength"] == SIZE


def test_upload_to_a_full_disk_says_what_was_stored(browser, tmp_path):
    faults = DiskFaults(tmp_path, tmp_path / "server" / "data")
    server = ServerProcess(
        tmp_path / "server", settings={"buckets": ["files"]}, environ=faults.environment, forked=False
    )
    folder = tmp_path / "chosen"
    folder.mkdir()
    (folder / "a-small").write_text("is stored in the database, which has room")
    (folder / "b-large").write_bytes(bytes(MIB))
    try:
        sign_in(browser, server.start().console)
        browser.go(f"{server.console}/buckets/files")
        with faults.failing(makes=errno.ENOSPC):
            browser.choose_file(FILES, *sorted(folder.iterdir()))
            status = report(browser)
    finally:
        server.kill()
    assert status.endswith(" 1 file stored, 1 not stored.")
    reason = status.removesuffix(" 1 file stored, 1 not stored.")
    assert "not enough space" in reason
    assert "Delete objects" in reason
    assert "add space" in reason
    details = browser.run("return document.querySelector('#transfers pre').textContent")
    assert details == f"Not stored:\nb-large: {reason}\n\nStored:\na-small"


def test_person_who_may_only_write_uploads_small_and_large_files(browser, server, s3, bucket, tmp_path):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(**keys, region_name=server.region).client("iam", endpoint_url=server.url)
    iam.create_user(UserName=bucket)
    right = {"Effect": "Allow", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/inbox/*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [right]})
    iam.put_user_policy(UserName=bucket, PolicyName="inbox", PolicyDocument=document)
    key = iam.create_access_key(UserName=bucket)["AccessKey"]
    files = {"large": os.urandom(PART + 1), "small": b"small"}
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    sign_in(browser, server.console, Account(key["AccessKeyId"], key["SecretAccessKey"]))
    try:
        browser.go(f"{server.console}/open?name={bucket}/inbox/")
        browser.choose_file(FILES, *(tmp_path / name for name in files))
        assert report(browser) == "2 files stored."
        for name, content in files.items():
            (tmp_path / name).write_bytes(content[::-1])
        browser.go(f"{server.console}/open?name={bucket}/inbox/")
        browser.choose_file(FILES, *(tmp_path / name for name in files))
        assert report(browser) == "2 files stored."
        details = browser.run("return document.querySelector('#transfers pre').textContent")
        assert details == "Stored:\nlarge (2)\nsmall (2)"
    finally:
        browser.run("await fetch('/sign-out', {method: 'POST'})")
    for name, content in files.items():
        assert s3.get_object(Bucket=bucket, Key=f"inbox/{name}")["Body"].read() == content
        assert s3.get_object(Bucket=bucket, Key=f"inbox/{name} (2)")["Body"].read() == content[::-1]
