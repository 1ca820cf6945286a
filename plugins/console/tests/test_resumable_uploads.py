"""Uploads in parts, which continue where they ended."""

import base64
import json

import pytest
from awscrt.checksums import crc64nvme

MIB = 1024 * 1024
PART = 8 * MIB
DATE = 1_600_000_000_123
CONTENT = bytes(range(256)) * (2 * PART // 256) + b"end"
FILE = {"key": "a folder/ü.bin", "size": len(CONTENT), "modified": DATE}


@pytest.fixture
def ask(console, bucket):
    """``ask(method, path, content=b"", **query)``: a request of the page's scripts for FILE."""

    def send(method, path="", content=b"", **query):
        return console.request(
            method,
            f"/buckets/{bucket}/uploads{path}",
            params={**FILE, **query},
            content=content,
            headers={"Accept": "application/json"},
        )

    return send


def part(number):
    return CONTENT[(number - 1) * PART : number * PART]


def checksum(content):
    return base64.b64encode(crc64nvme(content).to_bytes(8)).decode()


def send_part(ask, upload, number, content=None):
    """Returns its ETag."""
    reply = ask("PUT", "/part", content or part(number), upload=upload, number=number)
    assert reply.status_code == 200, reply.text
    return reply.json()["etag"]


def send_all(ask, upload):
    return {number: send_part(ask, upload, number) for number in (1, 2, 3)}


def complete(ask, upload, etags, **query):
    return ask("POST", "/complete", json.dumps(etags), upload=upload, **query)


@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_begun_upload_continues_with_the_checksums_of_its_parts(ask, s3, bucket, algorithm):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm}}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    plan = ask("POST").json()
    assert plan["part_size"] == PART
    assert plan["stored_parts"] == {}
    etags = {number: send_part(ask, plan["upload"], number) for number in (1, 3)}
    parts = {str(number): {"etag": etags[number], "checksum": checksum(part(number))} for number in etags}
    assert ask("POST").json() == {**plan, "stored_parts": parts}
    etags[2] = send_part(ask, plan["upload"], 2)
    assert [complete(ask, plan["upload"], etags).status_code for _ in range(2)] == [204, 204]
    stored = s3.get_object(Bucket=bucket, Key=FILE["key"])
    assert stored["Body"].read() == CONTENT
    assert stored["Metadata"]["mtime"] == "1600000000.123"
    assert ask("POST").json() == {"existing": checksum(CONTENT)}


def test_object_with_same_size_and_date_but_no_checksum_needs_the_question(ask, s3, bucket):
    other = {"Body": b"abc", "Metadata": {"mtime": "1600000000.123"}, "ChecksumAlgorithm": "SHA256"}
    s3.put_object(Bucket=bucket, Key=FILE["key"], **other)
    assert ask("POST", size=3).json()["code"] == "ObjectExists"


def test_parts_without_checksums_are_sent_again(ask, s3, bucket):
    """An upload to another S3 server begins without an algorithm."""
    metadata = {"mtime": "1600000000.123", "file-size": str(len(CONTENT))}
    upload = s3.create_multipart_upload(Bucket=bucket, Key=FILE["key"], Metadata=metadata)["UploadId"]
    send_part(ask, upload, 3)
    assert ask("POST").json() == {"upload": upload, "part_size": PART, "stored_parts": {}}


def test_complete_with_a_part_of_another_file_is_refused(ask, s3, bucket):
    upload = ask("POST").json()["upload"]
    etags = send_all(ask, upload)
    send_part(ask, upload, 3, b"END")
    assert "has replaced a part" in complete(ask, upload, etags).json()["message"]
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_complete_of_discarded_upload_fails_although_object_has_same_size_and_date(ask, s3, bucket):
    s3.put_object(Bucket=bucket, Key=FILE["key"], Body=b"old", Metadata={"mtime": "1600000000.123"})
    upload = ask("POST", size=3, replace=1).json()["upload"]
    etags = {1: send_part(ask, upload, 1, b"new")}
    ask("POST", "/discard", upload=upload)
    assert complete(ask, upload, etags, size=3, replace=1).status_code == 404


@pytest.mark.parametrize("changed", [{"modified": DATE + 1}, {"size": len(CONTENT) + 1}, {"key": "other"}])
def test_upload_of_another_file_starts_at_the_beginning(ask, changed):
    plan = ask("POST").json()
    send_part(ask, plan["upload"], 1)
    other = ask("POST", **changed).json()
    assert other["stored_parts"] == {}
    assert other["upload"] != plan["upload"]


def test_complete_without_all_parts_is_refused(ask, s3, bucket):
    plan = ask("POST").json()
    reply = complete(ask, plan["upload"], {1: send_part(ask, plan["upload"], 1)})
    assert reply.status_code == 409
    assert reply.json()["code"] == "IncompleteUpload"
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_discarded_upload_leaves_nothing(ask, s3, bucket):
    plan = ask("POST").json()
    send_part(ask, plan["upload"], 1)
    assert [ask("POST", "/discard", upload=plan["upload"]).status_code for _ in range(2)] == [204, 204]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_object_that_was_made_meanwhile_is_not_replaced(ask, s3, bucket):
    plan = ask("POST").json()
    etags = send_all(ask, plan["upload"])
    s3.put_object(Bucket=bucket, Key=FILE["key"], Body=b"other")
    assert complete(ask, plan["upload"], etags).status_code == 412
    assert ask("POST").json()["code"] == "ObjectExists"
    assert list(ask("POST", replace=1).json()["stored_parts"]) == ["1", "2", "3"]
    assert complete(ask, plan["upload"], etags, replace=1).status_code == 204
    assert s3.head_object(Bucket=bucket, Key=FILE["key"])["ContentLength"] == len(CONTENT)


def test_page_lists_unfinished_uploads_of_the_folder(ask, console, s3, bucket):
    ask("POST", key="a/<b>.bin")
    ask("POST", key="other.bin")
    s3.create_multipart_upload(Bucket=bucket, Key="a/of another program")
    for query in ({}, {"part": 1}):
        text = console.get(f"/buckets/{bucket}/uploads", params={"prefix": "a/", **query}).text
        assert "<span>&lt;b&gt;.bin</span>" in text
        assert f'data-size="{len(CONTENT)}" data-modified="{DATE}"' in text
        assert "other.bin" not in text
        assert "another program" not in text


def test_person_who_may_not_list_parts_completes_with_their_etags(sign_in_with, s3, bucket):
    writer = sign_in_with({"PutObject": f"{bucket}/*"})
    path = f"/buckets/{bucket}/uploads"
    writer.headers["Accept"] = "application/json"
    query = {**FILE, "upload": writer.post(path, params=FILE).json()["upload"]}
    etags = {}
    for number in (1, 2, 3):
        content = CONTENT[(number - 1) * PART : number * PART]
        reply = writer.put(f"{path}/part", params={**query, "number": number}, content=content)
        etags[number] = reply.json()["etag"]
    bodies = ([], {1: etags[1]}, {**etags, 2: "wrong"}, etags)
    replies = [writer.post(f"{path}/complete", params=query, json=body) for body in bodies]
    assert [reply.status_code for reply in replies] == [400, 409, 400, 204]
    assert s3.get_object(Bucket=bucket, Key=FILE["key"])["Body"].read() == CONTENT


def test_upload_of_person_who_may_not_read_never_replaces_an_object(sign_in_with, s3, bucket):
    writer = sign_in_with({"PutObject": f"{bucket}/*"})

    def send(method, path, key, content=b"", **more):
        query = {"key": key, "size": 5, "modified": DATE, "replace": 1, **more}
        address = f"/buckets/{bucket}/uploads{path}"
        headers = {"Accept": "application/json"}
        return writer.request(method, address, params=query, content=content, headers=headers).json()

    s3.put_object(Bucket=bucket, Key="a.mov", Body=b"first")
    plan = send("POST", "", "a.mov")
    assert plan["key"] == "a (2).mov"
    etag = send("PUT", "/part", plan["key"], b"third", upload=plan["upload"], number=1)["etag"]
    s3.put_object(Bucket=bucket, Key=plan["key"], Body=b"faster")
    refusal = send("POST", "/complete", plan["key"], json.dumps({1: etag}), upload=plan["upload"])
    assert refusal["code"] == "HiddenObjectExists"
    assert s3.get_object(Bucket=bucket, Key=plan["key"])["Body"].read() == b"faster"
