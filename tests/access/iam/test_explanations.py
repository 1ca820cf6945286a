"""The error for a user, and ``bleepstore admin explain``, name the rule that denied a request."""

import pytest
from bleepstore.cli.main import main

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

PRIVATE = "statement 2 (Private) of policy rights of user {user} denies s3:GetObject"


def decisions(reply):
    return [result["EvalDecision"] for result in reply["EvaluationResults"]]


@pytest.fixture
def explain(server, capsys, monkeypatch):
    """``explain(WHO, ACTION, RESOURCE, ...)``: what ``bleepstore admin explain`` prints."""
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)

    def explain(*arguments: str) -> str:
        code = main(("admin", "explain", *arguments))
        output = capsys.readouterr().out.strip()
        assert output.startswith(("allowed: ", "denied: ")[code])
        return output

    return explain


@pytest.fixture
def pair(new_user, bucket):
    return new_user(
        allow("s3:GetObject", f"{bucket}/*"), {**deny("s3:*", f"{bucket}/private/*"), "Sid": "Private"}
    )


def test_error_names_the_statement_that_denies(connect, pair, bucket):
    with refused("AccessDenied", 403) as reply:
        connect("s3", pair).get_object(Bucket=bucket, Key="private/b")
    assert reply["Error"]["Message"].endswith(f": {PRIVATE.format(user=pair.user)}")


def test_error_says_that_no_policy_allows(connect, pair, bucket):
    with refused("AccessDenied", 403) as reply:
        connect("s3", pair).put_object(Bucket=bucket, Key="a", Body=b"")
    assert reply["Error"]["Message"].endswith(f": no policy of user {pair.user} allows s3:PutObject")


def test_error_for_upload_with_tags_names_the_missing_permission(connect, new_user, bucket):
    user = connect("s3", new_user(allow("s3:PutObject", f"{bucket}/*")))
    with refused("AccessDenied", 403) as reply:
        user.put_object(Bucket=bucket, Key="a", Body=b"", Tagging="a=b")
    assert reply["Error"]["Message"].endswith(" allows s3:PutObject, but nothing allows s3:PutObjectTagging")


def test_rule_for_a_user_is_explained(explain, pair, bucket):
    rights = f"of policy rights of user {pair.user}"
    private = explain(pair.user, "GetObject", f"s3://{bucket}/private/b")
    assert private == f"denied: {PRIVATE.format(user=pair.user)}"
    assert (
        explain(pair.user, "s3:GetObject", f"s3://{bucket}/a")
        == f"allowed: statement 1 {rights} allows s3:GetObject"
    )
    assert explain(pair.user, "DeleteBucket", f"s3://{bucket}") == (
        f"denied: no policy of user {pair.user} allows s3:DeleteBucket"
    )


def test_rule_for_anonymous_requests_depends_on_their_address(explain, s3, bucket):
    without_policy = explain("anonymous", "GetObject", f"s3://{bucket}/a")
    assert without_policy.startswith("denied: ")
    assert "nor an ACL allows s3:GetObject" in without_policy
    statement = {
        **allow("s3:GetObject", f"{bucket}/*"),
        "Principal": "*",
        "Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}},
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    inside = explain("anonymous", "GetObject", f"s3://{bucket}/a", "--source-ip", "10.1.2.3")
    assert inside.startswith("allowed: statement 1 ")
    assert inside.endswith("bucket policy allows s3:GetObject")
    assert explain("anonymous", "GetObject", f"s3://{bucket}/a").startswith("denied: ")


def test_explanation_names_the_policy_that_the_public_access_block_overrules(explain, s3, bucket):
    s3.put_bucket_policy(
        Bucket=bucket, Policy=policy({**allow("s3:GetObject", f"{bucket}/*"), "Principal": "*"})
    )
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
    rule = explain("anonymous", "GetObject", f"s3://{bucket}/a")
    assert rule.startswith("denied: statement 1 ")
    assert "bucket policy allows s3:GetObject" in rule
    assert "public access block" in rule
    assert "RestrictPublicBuckets" in rule


def test_simulation_with_too_many_pairs_is_refused(connect, iam, pair, bucket):
    arn = connect("sts", pair).get_caller_identity()["Arn"]
    resources = [f"arn:aws:s3:::{bucket}/{number}" for number in range(40)]
    with refused("ValidationError", 400):
        iam.simulate_principal_policy(
            PolicySourceArn=arn, ActionNames=["s3:GetObject"] * 30, ResourceArns=resources
        )


def test_permission_for_older_versions_is_named_and_explained(connect, explain, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"), allow("s3:DeleteObject*", f"{bucket}/*"))
    with refused("AccessDenied", 403) as reply:
        connect("s3", pair).get_object(Bucket=bucket, Key="a", VersionId="null")
    missing = f"no policy of user {pair.user} allows s3:GetObjectVersion"
    assert reply["Error"]["Message"].endswith(f": {missing}")
    assert explain(pair.user, "GetObjectVersion", f"s3://{bucket}/a") == f"denied: {missing}"
    assert explain(pair.user, "DeleteObjectVersion", f"s3://{bucket}/a").startswith("allowed: ")


def test_bypass_of_a_lock_is_explained(explain, new_user, bucket):
    pair = new_user(allow("s3:PutObject*", f"{bucket}/*"))
    assert explain(pair.user, "BypassGovernanceRetention", f"s3://{bucket}/a") == (
        f"denied: no policy of user {pair.user} allows s3:BypassGovernanceRetention"
    )


def test_managed_policy_and_boundary_are_named(explain, iam, new_user, bucket, name):
    pair = new_user()
    document = policy(allow("s3:*"))
    arn = iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    iam.attach_user_policy(UserName=pair.user, PolicyArn=arn)
    rule = f"statement 1 of policy {name} allows s3:PutObject"
    assert explain(pair.user, "PutObject", f"s3://{bucket}/a") == f"allowed: {rule}"
    iam.put_user_permissions_boundary(
        UserName=pair.user, PermissionsBoundary="arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
    )
    limited = explain(pair.user, "PutObject", f"s3://{bucket}/a")
    assert limited.startswith(f"denied: {rule}")
    assert f"boundary AmazonS3ReadOnlyAccess of user {pair.user}" in limited
    assert limited.endswith("not allow s3:PutObject")


def test_right_to_manage_users_is_explained(explain, new_user):
    own = {**allow("iam:*"), "Resource": "arn:aws:iam::*:user/${aws:username}"}
    pair = new_user(own, deny("iam:DeleteUser"))
    user = f"arn:aws:iam::123456789012:user/{pair.user}"
    assert explain(pair.user, "iam:GetUser", user).startswith("allowed: statement 1 of policy rights of")
    assert explain(pair.user, "iam:DeleteUser", user).startswith("denied: statement 2 of policy rights of")
    assert explain(pair.user, "iam:CreateUser", "*") == (
        f"denied: no policy of user {pair.user} allows iam:CreateUser"
    )


def test_policies_are_simulated_before_they_are_attached(iam, new_user):
    given = {"PolicyInputList": [policy(allow("s3:*"), deny("s3:DeleteObject"))]}
    actions = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "iam:CreateUser"]
    boundary = {"PermissionsBoundaryPolicyInputList": [policy(allow(["s3:GetObject", "iam:*"]))]}

    assert decisions(iam.simulate_custom_policy(**given, ActionNames=actions)) == [
        *("allowed", "allowed", "explicitDeny", "implicitDeny")
    ]
    assert decisions(iam.simulate_custom_policy(**given, **boundary, ActionNames=actions)) == [
        *("allowed", "implicitDeny", "explicitDeny", "implicitDeny")
    ]
    arn = iam.get_user(UserName=new_user(allow("iam:CreateUser")).user)["User"]["Arn"]
    user = {"PolicySourceArn": arn, "ActionNames": actions}
    assert decisions(iam.simulate_principal_policy(**user))[-1] == "allowed"
    assert decisions(iam.simulate_principal_policy(**user, **given, **boundary)) == [
        *("allowed", "implicitDeny", "explicitDeny", "allowed")
    ]
    with refused("InvalidInput", 400):
        iam.simulate_custom_policy(PolicyInputList=["{}"], ActionNames=actions)


@pytest.mark.parametrize(("keys", "decision"), [(["a"], "allowed"), (["a", "b"], "implicitDeny")])
def test_all_values_of_a_condition_key_are_simulated(iam, keys, decision):
    only_a = {"Condition": {"ForAllValues:StringEquals": {"aws:TagKeys": ["a"]}}}
    entry = {"ContextKeyName": "aws:TagKeys", "ContextKeyType": "stringList", "ContextKeyValues": keys}
    result = iam.simulate_custom_policy(
        PolicyInputList=[policy({**allow("s3:CreateBucket"), **only_a})],
        ActionNames=["s3:CreateBucket"],
        ContextEntries=[entry],
    )
    assert decisions(result) == [decision]
