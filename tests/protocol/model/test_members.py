"""Sends each header and parameter of the model, and checks that its verdict is true."""

import json

import pytest

from tests.protocol.model.valid_calls import CONTENT, Caller, Scene
from tests.protocol.model.verdict_kinds import (
    Changes,
    Fails,
    Ignored,
    Refused,
    Stored,
    expand,
    wrong_checksum,
)
from tests.protocol.model.verdicts import CHECKSUMS, REFUSED_OPERATIONS, VERDICTS, WITH_PAYER
from tests.support.accounts import FIRST, SECOND


def members(kind):
    """The members of answered operations with a verdict of this kind."""
    return [entry for entry in VERDICTS if isinstance(entry[3], kind) and entry[2] not in REFUSED_OPERATIONS]


def configured_scene(server):
    scene = Scene(Caller(server.url, FIRST.access_key, FIRST.secret_key, https=True))
    for operation in scene.operations:
        if operation.startswith("Put"):
            scene.send(operation)
    return scene


@pytest.fixture(scope="module")
def scene(server):
    return configured_scene(server)


@pytest.fixture
def unchanged(scene):
    """The test must not change the buckets."""
    before = scene.state()
    yield
    assert scene.state() == before


@pytest.mark.usefixtures("unchanged")
def test_refused_members_get_501_with_their_name_and_change_nothing(scene):
    for place, name, operation, verdict in members(Refused):
        answer = scene.send(operation, (place, name, verdict.value))
        assert answer.outcome == "501 NotImplemented", f"{name} of {operation}"
        assert answer.content["Error"]["Header"] == name, operation


@pytest.mark.usefixtures("unchanged")
def test_members_of_refused_operations_are_refused_and_change_nothing(scene):
    for place, name, operation, _ in VERDICTS:
        if operation in REFUSED_OPERATIONS and name != "Content-Length":  # each request has it
            value = scene.send("HeadObject").content["VersionId"] if name == "versionId" else "value"
            outcome = scene.send(operation, (place, name, value)).outcome
            # The owner is checked first.
            expected = "403 AccessDenied" if name.endswith("-owner") else REFUSED_OPERATIONS[operation]
            assert outcome == expected, f"{name} of {operation}"


@pytest.mark.usefixtures("unchanged")
def test_honoured_members_with_a_wrong_value_fail_and_change_nothing(scene):
    unexpected = {}
    for place, name, operation, verdict in members(Fails):
        value = verdict.value(name) if callable(verdict.value) else verdict.value
        outcome = scene.send(operation, (place, name, value)).outcome
        if outcome != (verdict.outcome[:3] if operation.startswith("Head") else verdict.outcome):
            unexpected[name, operation] = outcome
    assert unexpected == {}


def test_honoured_members_of_reads_change_the_reply(scene):
    for place, name, operation, verdict in members(Changes):
        answer = scene.send(operation, (place, name, verdict.value))
        assert answer.outcome in ("200", "206"), f"{name} of {operation}"
        assert answer != scene.send(operation), f"{name} of {operation}"


@pytest.mark.full
def test_honoured_properties_are_stored_with_the_object(scene):
    at = {"Bucket": scene.bucket, "Key": "written"}
    for place, name, operation, verdict in members(Stored):
        header = f"{name}name" if name.endswith("-") else name
        answer = scene.send(operation, (place, header, verdict.value))
        if operation == "CreateMultipartUpload":
            upload = scene.with_part(at | {"UploadId": answer.content["UploadId"]})
            scene.caller.s3.complete_multipart_upload(**upload)
        stored = scene.caller.send("HeadObject", at).headers
        assert stored.get(header.lower()) == verdict.value, f"{name} of {operation}"
        scene.send("PutObject")


def test_ignored_members_do_not_change_the_reply(scene):
    for place, name, operation, _ in members(Ignored):
        answer = scene.send(operation, (place, name, "true"))
        assert answer.outcome in ("200", "204"), f"{name} of {operation}"
        assert answer == scene.send(operation), f"{name} of {operation}"


def test_complete_with_wrong_checksum_in_the_algorithm_of_the_upload_fails(scene):
    s3 = scene.caller.s3
    at = {"Bucket": scene.bucket, "Key": "checked"}
    for name in expand(CHECKSUMS):
        algorithm = name.rpartition("-")[2].upper()
        upload = at | {"UploadId": s3.create_multipart_upload(**at, ChecksumAlgorithm=algorithm)["UploadId"]}
        checksum = {f"Checksum{algorithm}": wrong_checksum(name)}  # it is right for an empty part
        etag = s3.upload_part(**upload, PartNumber=1, Body=b"", **checksum)["ETag"]
        upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": etag, **checksum}]}
        wrong = "B" + wrong_checksum(name)[1:]
        answer = scene.caller.send("CompleteMultipartUpload", upload, ("header", name, wrong))
        assert answer.outcome == "400 BadDigest", name
    assert scene.caller.send("HeadObject", at).outcome == "404"


@pytest.mark.usefixtures("unchanged")
def test_complete_with_wrong_checksum_in_another_algorithm_fails_and_changes_nothing(scene):
    for name in set(expand(CHECKSUMS)) - {"x-amz-checksum-crc64nvme"}:
        answer = scene.send("CompleteMultipartUpload", ("header", name, wrong_checksum(name)))
        assert answer.outcome == "400 BadDigest", name


@pytest.mark.full
def test_other_account_must_agree_to_pay_in_each_operation(server):
    scene = configured_scene(server)
    payer = Caller(server.url, SECOND.access_key, SECOND.secret_key)
    resources = [f"arn:aws:s3:::{scene.bucket}", f"arn:aws:s3:::{scene.bucket}/*"]
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources}
    server.s3.put_bucket_policy(Bucket=scene.bucket, Policy=json.dumps({"Statement": [statement]}))
    ownership = {"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]}
    server.s3.put_bucket_ownership_controls(Bucket=scene.bucket, OwnershipControls=ownership)
    server.s3.put_bucket_request_payment(
        Bucket=scene.bucket, RequestPaymentConfiguration={"Payer": "Requester"}
    )
    for operation in scene.operations:
        if operation in WITH_PAYER.split() and operation not in REFUSED_OPERATIONS:
            arguments = scene.arguments(operation)
            if "UploadId" in arguments:  # only its initiator may continue an upload
                at = {"Bucket": scene.bucket, "Key": arguments["Key"], "RequestPayer": "requester"}
                upload = payer.s3.create_multipart_upload(**at, ACL="bucket-owner-full-control")
                arguments["UploadId"] = upload["UploadId"]
                payer.s3.upload_part(**at, UploadId=arguments["UploadId"], PartNumber=1, Body=CONTENT)
            assert payer.send(operation, arguments).outcome.startswith("403"), operation
            answer = payer.send(operation, arguments | {"RequestPayer": "requester"})
            assert answer.headers.get("x-amz-request-charged") == "requester", (operation, answer.outcome)
