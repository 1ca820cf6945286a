"""Statements without the intended effect keep their text, and get a warning."""

import json
from pathlib import Path

import pytest
import yaml
from bleepstore.auth.policies.actions import ACTIONS
from bleepstore.auth.policies.policy_mistakes import policy_mistakes
from bleepstore.auth.users.built_in_policies import MANAGED, RIGHTS, statements
from bleepstore_iam import query_service
from bleepstore_iam.commands.rights_option import limiting_policy

from tests.support.repository import ROOT

LAKE = "arn:aws:s3:::lake"
POLICY = {
    "Statement": [
        {"Effect": "Deny", "Action": ["s3:PutObject", "s3:DeleteObjects"], "Resource": f"{LAKE}/*"},
        {"Effect": "Allow", "Action": "s3:GetObject", "Resource": LAKE},
    ]
}
UNKNOWN = "s3:DeleteObjects does not exist"
NO_OBJECTS = f"{LAKE} matches no objects"


def mistakes(action, resource="*", *others) -> list[str]:
    statement = {"Effect": "Allow", "Action": action, "Resource": resource}
    return [text for _, text in policy_mistakes({"Statement": [statement, *others]})]


def lines_of(text: str) -> list[int]:
    lines = list(enumerate(text.splitlines(), 1))
    return [next(n for n, line in lines if line.rstrip('",').endswith(end)) for end in ("Objects", LAKE)]


@pytest.mark.parametrize(
    ("section", "name"),
    [
        ({"policies": {"p": POLICY}}, "policies.p"),
        ({"groups": {"g": {"policy": POLICY}}}, "groups.g.policy"),
        ({"users": [{"access_key": "a", "secret_key": "long-secret", "policy": POLICY}]}, "users[0].policy"),
    ],
)
def test_warnings_about_inline_policy_have_its_lines(load_text, section, name):
    text = yaml.safe_dump(section)
    first, second = lines_of(text)
    action, resource = load_text(text).warnings
    assert action.startswith(f"c.yaml:{first}: {name}.Statement[0].Action[1]: ")
    assert UNKNOWN in action
    assert action.endswith("s3:DeleteObject?")
    assert resource.startswith(f"c.yaml:{second}: {name}.Statement[1].Resource: ")
    assert NO_OBJECTS in resource
    assert "s3:GetObject" in resource
    assert resource.endswith(f"add {LAKE}/*")


@pytest.mark.parametrize(
    ("name", "text"), [("p.json", "\n" + json.dumps(POLICY, indent="\t")), ("p.yaml", yaml.safe_dump(POLICY))]
)
def test_policy_file_keeps_its_statements_and_warnings_have_its_lines(load_text, name, text):
    Path(name).write_text(text)
    loaded = load_text(f"policies: {{p: {name}}}")
    (first, second) = lines_of(text)
    file = Path(name).absolute()
    assert json.loads(loaded.settings.policies["p"]) == POLICY
    action, resource = loaded.warnings
    assert action.startswith(f"c.yaml:1: policies.p.Statement[0].Action[1]: {file}:{first}: ")
    assert UNKNOWN in action
    assert resource.startswith(f"c.yaml:1: policies.p.Statement[1].Resource: {file}:{second}: ")
    assert NO_OBJECTS in resource


@pytest.mark.parametrize(
    ("action", "nearest"),
    [
        ("s3:ListObjectsV2", "s3:ListBucket"),
        ("s3:HeadObject", "s3:GetObject"),
        ("S3:getobjekt", "s3:GetObject"),
        ("s3:DeleteObjects*", "s3:DeleteObject"),
        ("s4:GetObject", "s3:GetObject"),
        ("iam:CreateUsers", "iam:CreateUser"),
        ("sts:AsumeRole", "sts:AssumeRole"),
        ("kms:Decrpyt", "kms:Decrypt"),
        ("admin:CreateUsers", "admin:CreateUser"),
        ("bleepstore:SetBucketQuotas", "bleepstore:SetBucketQuota"),
    ],
)
def test_unknown_action_is_reported_with_the_nearest_name(action, nearest):
    (text,) = mistakes(action)
    assert text.endswith(f"did you mean {nearest}?")


def test_misspelt_exception_is_reported():
    statement = {"Effect": "Allow", "NotAction": "s3:DeleteObjects", "Resource": "*"}
    ((place, text),) = policy_mistakes({"Statement": statement})
    assert place == ("Statement", "NotAction")
    assert UNKNOWN in text
    assert text.endswith("s3:DeleteObject?")


def test_real_actions_and_patterns_are_not_reported():
    actions = """* s3:* s3:Get* s3:*Object s3:?etObject S3:GETOBJECT s3:CreateAccessPoint s3:ListAllMyBuckets
    iam:PassRole iam:*Policy sts:TagSession kms:GenerateDataKey* kms:ReEncrypt* kms:KeyStatus
    s3:ForceDeleteBucket s3:ListenNotification admin:* admin:ServerInfo admin:SiteReplicationAdd
    bleepstore:CallOfPlugin ec2:RunInstances s3-object-lambda:GetObject s3express:CreateSession"""
    assert mistakes(actions.split()) == []


def test_actions_of_this_server_are_not_reported():
    api = yaml.load((ROOT / "schemas/admin-api.openapi.yaml").read_text(), yaml.BaseLoader)
    calls = [
        call["operationId"]
        for path in api["paths"].values()
        for call in path.values()
        if "operationId" in call
    ]
    of_iam = [f"{service}:{name}" for service, names in query_service.ACTIONS.items() for name in names]
    assert mistakes([*ACTIONS, *of_iam, *(f"bleepstore:{name}" for name in calls)]) == []


def test_built_in_policies_have_no_mistakes():
    policies = [json.loads(text) for text in MANAGED.values()]
    policies += [{"Statement": statements(name, place)} for name in RIGHTS for place in ("lake", "lake/raw/")]
    assert [mistake for policy in policies for mistake in policy_mistakes(policy)] == []


@pytest.mark.parametrize(
    ("action", "resource"),
    [
        (["s3:ListBucket", "s3:GetObject"], LAKE),
        ("s3:DeleteObject*", [LAKE, "arn:aws:s3:::logs"]),
        ("s3:AbortMultipartUpload", f"{LAKE}/"),
        ("s3:PutObject", [LAKE, "arn:aws:kms:us-east-1:1:key/a"]),
        ("s3:*", LAKE),
    ],
)
def test_object_action_without_objects_is_reported(action, resource):
    (text,) = mistakes(action, resource)
    assert text.endswith(f"add {LAKE}/*")


@pytest.mark.parametrize(
    ("action", "resource"),
    [
        ("s3:GetObject", [LAKE, f"{LAKE}/*"]),
        ("s3:GetObject", [LAKE, f"{LAKE}/index.html"]),
        ("s3:GetObject", [LAKE, "arn:*:s3:::lake/${aws:username}/*"]),
        ("s3:GetObject", [LAKE, "*"]),
        ("s3:GetObject", f"{LAKE}*"),
        (["s3:List*", "s3:Get*", "s3:GetBucketObjectLockConfiguration"], LAKE),
    ],
)
def test_action_with_matching_resource_is_not_reported(action, resource):
    assert mistakes(action, resource) == []


def test_all_actions_on_bucket_next_to_statement_about_objects_are_not_reported():
    assert (
        mistakes("s3:*", LAKE, {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"{LAKE}/*"}) == []
    )


def test_policy_file_of_user_command_gets_the_same_warnings(capsys):
    text = "\n" + json.dumps(POLICY, indent=2)
    Path("p.json").write_text(text)
    assert limiting_policy((), "p.json") == text.strip()
    first, second = lines_of(text)
    action, resource = capsys.readouterr().err.splitlines()
    assert action.startswith(f"bleepstore: p.json:{first}: ")
    assert UNKNOWN in action
    assert resource.startswith(f"bleepstore: p.json:{second}: ")
    assert NO_OBJECTS in resource
