"""``bleepstore admin explain`` for access keys and sessions agrees with their real requests."""

from dataclasses import replace

import pytest

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key, outcome

ROLE = {"RoleArn": "arn:aws:iam::123456789012:role/any", "RoleSessionName": "again"}
RULE = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}


@pytest.fixture
def explain(run, monkeypatch):
    """``explain(PAIR, ACTION, RESOURCE)``: the lines of the explanation."""

    def explain(pair, *arguments):
        monkeypatch.setenv("AWS_SESSION_TOKEN", getattr(pair, "token", None) or "")
        code, output, error = run("explain", pair.access_key, *arguments, command="admin")
        assert output.startswith(("allowed: ", "denied: ")[code]), error
        return output.splitlines()

    return explain


@pytest.mark.full
@pytest.mark.parametrize(
    "kind", ["key", "limited key", "expiring key", "session", "limited session", "account"]
)
def test_explanation_agrees_with_requests(
    server, connect, explain, new_user, new_session, bucket, name, kind
):
    user = new_user(allow(["s3:*", "iam:*"]))
    limit = (allow("*"), deny("s3:GetObject", f"{bucket}/private/*"))
    pair = {
        "key": lambda: user,
        "limited key": lambda: add_access_key(server.url, user, PolicyDocument=policy(*limit)),
        "expiring key": lambda: add_access_key(server.url, user, Expiration="2099-01-01T00:00:00Z"),
        "session": lambda: new_session(user),
        "limited session": lambda: new_session(user, *limit),
        "account": lambda: new_session(FIRST, *limit),
    }[kind]()
    s3, iam, sts = (connect(service, pair) for service in ("s3", "iam", "sts"))
    logging = {"LoggingEnabled": {"TargetBucket": bucket, "TargetPrefix": "logs/"}}
    requests = {
        ("GetObject", f"{bucket}/a"): lambda: s3.get_object(Bucket=bucket, Key="a"),
        ("GetObject", f"{bucket}/private/b"): lambda: s3.get_object(Bucket=bucket, Key="private/b"),
        ("PutLifecycleConfiguration", bucket): lambda: s3.put_bucket_lifecycle_configuration(
            Bucket=bucket, LifecycleConfiguration={"Rules": [RULE]}
        ),
        ("PutBucketLogging", bucket): lambda: s3.put_bucket_logging(
            Bucket=bucket, BucketLoggingStatus=logging
        ),
        ("iam:ListUsers", "*"): iam.list_users,
        ("iam:CreateUser", "*"): lambda: iam.create_user(UserName=name),
        ("sts:AssumeRole", "*"): lambda: sts.assume_role(**ROLE),
        ("sts:GetCallerIdentity", "*"): sts.get_caller_identity,
    }
    explained = {question: explain(pair, *question)[0].startswith("allowed") for question in requests}
    assert explained == {question: outcome(call) != "403 AccessDenied" for question, call in requests.items()}
    connect("s3").put_bucket_logging(Bucket=bucket, BucketLoggingStatus={})


def test_explanation_names_user_and_session(run, explain, new_user, new_session, bucket):
    user = new_user(allow("s3:*"))
    assert explain(user, "GetObject", f"s3://{bucket}/a")[1] == f"caller: user {user.user}"
    session = new_session(user, allow("s3:GetObject"))
    rule, caller = explain(session, "PutObject", f"s3://{bucket}/a")
    assert rule.startswith("denied: the session policy")
    assert rule.endswith("not allow s3:PutObject")
    assert caller.startswith(f"caller: user {user.user}, session job-1, until 20")
    assert "cannot create a job" in explain(new_session(user), "CreateJob", "*")[0]
    question = ("explain", session.access_key, "PutObject", f"s3://{bucket}/a", "--token-file", "-")
    token = f"{session.token}\r\n".encode("utf-16")
    assert run(*question, stdin=token, command="admin")[1].splitlines() == [rule, caller]
    lines = f"export AWS_ACCESS_KEY_ID=any\nexport AWS_SESSION_TOKEN={session.token}\n".encode()
    assert run(*question, stdin=lines, command="admin")[1].splitlines() == [rule, caller]


def test_unusable_keys_are_explained(run, explain, iam, new_user, new_session, bucket):
    user = new_user(allow("s3:*"))
    question = ("GetObject", f"s3://{bucket}/a")
    session = new_session(user)
    assert "needs its token" in run("explain", session.access_key, *question, command="admin")[2]
    assert "neither a user" in run("explain", "no:body", *question, command="admin")[2]
    assert "no bucket" in run("explain", user.access_key, "GetObject", "s3://no-such/a", command="admin")[2]
    assert "token is damaged" in explain(replace(session, token=session.token[:-4]), *question)[0]
    iam.update_access_key(UserName=user.user, AccessKeyId=user.access_key, Status="Inactive")
    (rule,) = explain(user, *question)
    assert rule.startswith("denied: ")
    assert f"access key {user.access_key}" in rule
    assert f"user {user.user}" in rule
    assert "is disabled" in rule
    assert "session was disabled" in explain(session, *question)[0]


def test_key_with_the_name_of_a_user_is_explained_on_request(server, run, explain, new_user, bucket):
    user = new_user(allow("s3:*"))
    limit = policy(allow("s3:PutObject"))
    pair = add_access_key(server.url, FIRST, UserName=user.user, AccessKeyId=user.user, PolicyDocument=limit)
    assert explain(pair, "GetObject", f"s3://{bucket}/a")[0].startswith("allowed: ")
    assert explain(pair, "GetObject", f"s3://{bucket}/a", "--as-key")[0].startswith(
        "denied: the policy of the"
    )


def test_added_key_needs_both_permissions(explain, new_user):
    assert "iam:CreateAccessKey" in explain(new_user(allow("iam:AddAccessKey")), "iam:AddAccessKey", "*")[0]
