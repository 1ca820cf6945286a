"""Policies as editors save them: with a byte order mark, a trailing comma or a comment."""

import json

import pytest
from botocore.exceptions import ClientError

STATEMENT = {"Sid": "Caf\u00e9", "Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
DOCUMENT = {"Version": "2012-10-17", "Statement": [STATEMENT]}
TEXT = json.dumps(DOCUMENT, indent=2, ensure_ascii=False)
MARKED = ["\ufeff" + TEXT, ("\ufeff" + TEXT).encode().decode("cp1252")]
"""The second is what the AWS CLI sends on Windows."""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_bucket_policy_is_stored_without_its_byte_order_mark(connect, bucket, encoding):
    """Stored policies are read as UTF-8 without a mark."""
    statement = {**STATEMENT, "Effect": "Deny", "Principal": "*", "Resource": f"arn:aws:s3:::{bucket}/a"}
    text = json.dumps({"Statement": [statement]}, ensure_ascii=False)
    s3 = connect("s3")
    body = ("\ufeff" + text).encode(encoding)
    s3.meta.events.register_first(
        "before-call.s3.PutBucketPolicy", lambda params, **_: params.update(body=body)
    )
    s3.put_bucket_policy(Bucket=bucket, Policy="replaced")
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.get_object(Bucket=bucket, Key="a")


@pytest.mark.parametrize("text", MARKED, ids=["mark", "misread mark"])
def test_iam_policies_are_stored_without_their_byte_order_mark(iam, name, text):
    iam.create_user(UserName=name)
    iam.create_group(GroupName=name)
    iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=text)
    iam.put_group_policy(GroupName=name, PolicyName="p", PolicyDocument=text)
    arn = iam.create_policy(PolicyName=name, PolicyDocument=text)["Policy"]["Arn"]
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=text)
    # botocore parses these documents as JSON, which fails if they have a mark.
    assert iam.get_user_policy(UserName=name, PolicyName="p")["PolicyDocument"] == DOCUMENT
    assert iam.get_group_policy(GroupName=name, PolicyName="p")["PolicyDocument"] == DOCUMENT
    for version in ("v1", "v2"):
        assert (
            iam.get_policy_version(PolicyArn=arn, VersionId=version)["PolicyVersion"]["Document"] == DOCUMENT
        )
    simulated = iam.simulate_custom_policy(PolicyInputList=[text], ActionNames=["s3:GetObject"])
    assert simulated["EvaluationResults"][0]["EvalDecision"] == "allowed"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{\r\n  "Statement": [{},\r\n  ]\r\n}', "line 2, column 19: remove the trailing comma"),
        ('\ufeff{"Id": "${aws:username}",}', "line 1, column 25: remove the trailing comma"),
        ('{\n  // for the shop\n  "Statement": []}', "line 2, column 3: remove the comment"),
        ('/* shop */ {"Statement": []}', "line 1, column 1: remove the comment"),
        ("{\u201cStatement\u201d: []}", "line 1, column 2: use straight double quotes"),
        ('{"Id": "a"\n"Statement": []}', "line 2, column 1: expecting ',' delimiter"),
        ('{"Id": "a", "Id": "b"}', 'an object has the name "Id" twice'),
    ],
)
def test_invalid_json_is_refused_with_line_and_column(s3, iam, bucket, name, text, message):
    iam.create_user(UserName=name)
    for code, put in (
        ("MalformedPolicy", lambda: s3.put_bucket_policy(Bucket=bucket, Policy=text)),
        ("MalformedPolicyDocument", lambda: iam.create_policy(PolicyName=name, PolicyDocument=text)),
        (
            "MalformedPolicyDocument",
            lambda: iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=text),
        ),
    ):
        with pytest.raises(ClientError) as raised:
            put()
        error = raised.value.response["Error"]
        assert error["Code"] == code
        assert error["Message"] == f"Policies must be valid JSON: {message}"
