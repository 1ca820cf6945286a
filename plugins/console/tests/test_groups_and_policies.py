"""Groups, the editor of policies and its explanations, as pages without scripts."""

import html
import json
import re
import uuid

import pytest
from bleepstore_console.policies import examples
from bleepstore_console.policies.policy_text import line_of_statement

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import connect
from tests.support.server import ServerProcess

EDIT = "/users/policies/edit"


@pytest.fixture(scope="module")
def iam(server):
    return connect(server.url, "iam", FIRST)


@pytest.fixture
def name(iam) -> str:
    """The name of a new user."""
    return iam.create_user(UserName=f"n{uuid.uuid4().hex[:12]}")["User"]["UserName"]


def text_of(reply) -> str:
    return html.unescape(reply.text)


def document_in(reply) -> str:
    return html.unescape(re.search("<textarea id=.document[^>]*>(.*?)</textarea>", reply.text, re.DOTALL)[1])


def send(console, path: str, do: str, document: str, **fields):
    """Open the editor, and press a button."""
    based_on = re.search('name="based_on" value="(.*?)"', console.get(path).text)[1]
    return console.post(path, data={"based_on": based_on, "do": do, "document": document, **fields})


def indented(*statements) -> str:
    return json.dumps(json.loads(policy(*statements)), indent=2)


def test_group_gives_its_rights_to_members_until_it_is_deleted(console, iam, name, bucket):
    def answer() -> str:
        question = {"who": name, "action": "GetObject", "resource": f"s3://{bucket}/in/a"}
        return text_of(console.get("/users/policies", params=question))

    group = {"group": f"g{name}"}
    console.post("/users/groups", data={"name": f"g{name}"})
    console.post("/users/groups/rights", data={**group, "rights": "read-only", "bucket": f"{bucket}/in"})
    assert f"No, {name} may not do s3:GetObject on {bucket}/in/a." in answer()
    reply = console.post("/users/groups/members", data={**group, "user": name, "from": "user"})
    page = console.get(reply.headers["location"]).text
    assert f"Added {name} to g{name}." in page
    assert f"Remove {name} from g{name}" in page
    assert f"of group g{name} allows s3:GetObject." in answer()
    assert console.post("/users/groups/delete", data={**group, "typed": "other"}).status_code == 400
    assert console.post("/users/groups/delete", data={**group, "typed": f"g{name}"}).status_code == 303
    assert iam.list_groups_for_user(UserName=name)["Groups"] == []


@pytest.mark.full
def test_groups_and_policies_of_configuration_are_read_only(tmp_path, sign_in):
    settings = {
        "groups": {"staff": {"rights": ["lake"]}},
        "policies": {"lake": json.loads(policy(allow("s3:*")))},
    }
    server = ServerProcess(tmp_path, settings={**settings, "users": ["app:the-secret-of-app:read-only"]})
    try:
        console = sign_in(of=server.start())
        page = console.get("/users/groups?group=staff").text
        assert "is in the configuration" in page
        assert not any(text in page for text in ("Add permissions", "Delete group", "Remove"))
        assert (
            console.post("/users/groups/delete", data={"group": "staff", "typed": "staff"}).status_code == 400
        )
        editor = html.unescape(re.search(f'href="({EDIT}.arn=.*?)"', page)[1])
        assert 'value="save"' not in console.get(editor).text
        assert "is in the configuration" in send(console, editor, "save", policy(allow("s3:Get*"))).text
    finally:
        server.kill()


def test_draft_replaces_saved_policy_in_answer_and_is_not_saved(console, iam, name, bucket):
    saved = policy(allow("s3:*"))
    iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=saved)
    path = f"{EDIT}?user={name}&name=own"
    question = {"who": name, "action": "s3:GetObject", "resource": f"{bucket}/a"}
    assert "No policy of user" in send(console, path, "", indented(allow("s3:PutObject")), **question).text
    draft = indented(allow("s3:*"), {**deny("s3:GetObject"), "Sid": "Hide"})
    reply = send(console, path, "", draft, **question)
    assert "Statement 2 (Hide)" in reply.text
    assert f"own of user {name}" in reply.text
    assert "denies s3:GetObject" in reply.text
    assert 'data-line="9"' in reply.text
    assert document_in(reply) == draft
    assert iam.get_user_policy(UserName=name, PolicyName="own")["PolicyDocument"] == json.loads(saved)


def test_draft_of_boundary_limits_and_grants_nothing(console, iam, name, bucket):
    arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:PutObject")))["Policy"]["Arn"]
    iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary=arn)
    path = f"{EDIT}?arn={arn}"
    question = {"who": name, "action": "s3:GetObject", "resource": f"{bucket}/a"}
    assert "No, " in send(console, path, "", policy(allow("s3:*")), **question).text
    iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(allow("s3:*")))
    assert "Yes, " in send(console, path, "", policy(allow("s3:*")), **question).text
    assert "does not allow" in send(console, path, "", policy(allow("s3:List*")), **question).text


@pytest.mark.full
def test_draft_of_bucket_policy_is_explained_then_saved_and_deleted(console, s3, bucket):
    path = f"/buckets/{bucket}/policy"
    draft = document_in(send(console, path, "example", "", example="public", example_place=f"{bucket}/open"))
    question = {"who": "anonymous", "action": "s3:GetObject", "resource": f"{bucket}/open/a"}
    assert "Statement 1 of the bucket policy allows" in send(console, path, "", draft, **question).text
    assert "No, an anonymous client may not" in console.get("/users/policies", params=question).text
    assert send(console, path, "save", draft).status_code == 303
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == draft
    assert "No, " in send(console, path, "", "", **question).text
    assert send(console, path, "delete", draft).status_code == 303
    assert document_in(console.get(path)) == ""


@pytest.mark.parametrize("do", ["save", ""])
@pytest.mark.parametrize(
    ("draft", "cause"),
    [
        ('{\n"Statement": [],\n}', "line 2, column 16: remove the trailing comma"),
        (
            indented(allow("s3:*"), {**allow("s3:*"), "Effect": "</textarea>"}),
            "Statement 2, from line 9: Invalid effect",
        ),
    ],
    ids=["syntax", "statement"],
)
def test_mistake_is_located_and_text_is_kept(console, name, bucket, do, draft, cause):
    question = {"who": name, "action": "s3:ListBucket", "resource": bucket}
    reply = send(console, f"{EDIT}?user={name}", do, draft, name="new", **question)
    assert reply.status_code == 400
    assert document_in(reply) == draft
    assert cause in reply.text


def test_unknown_principal_is_named_with_its_line(console, bucket):
    draft = indented({"Principal": {"AWS": "stranger"}, **allow("s3:GetObject", f"{bucket}/*")})
    assert '"AWS" : "stranger"' in text_of(send(console, f"/buckets/{bucket}/policy", "save", draft))


def test_save_does_not_overwrite_a_change_of_another_person(console, iam, name):
    path = f"{EDIT}?user={name}&name=own"
    mine = policy(allow("s3:Get*"))
    iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(allow("s3:List*")))
    assert "name exists" in send(console, f"{EDIT}?user={name}", "save", mine, name="own").text
    reply = console.post(path, data={"based_on": "earlier", "do": "save", "document": mine})
    assert "was changed after you opened it" in reply.text
    assert "s3:List*" in reply.text
    assert document_in(reply) == mine


@pytest.mark.full
def test_managed_policy_is_saved_often_attached_and_deleted(console, iam, name):
    path = send(console, EDIT, "save", policy(allow("s3:Get*")), name=name).headers["location"]
    for number in range(5):
        assert send(console, path, "save", policy(allow("s3:Get*", f"b{number}"))).status_code == 303
    assert send(console, path, "save", "{}").status_code == 400
    arn = next(
        each["Arn"] for each in iam.list_policies(Scope="Local")["Policies"] if each["PolicyName"] == name
    )
    console.post("/users/rights", data={"user": name, "rights": arn})
    assert f"It applies to user {name}." in console.get(path).text
    assert send(console, path, "delete", "").status_code == 409
    versions = iam.list_policy_versions(PolicyArn=arn)["Versions"]
    assert [version["VersionId"] for version in versions] == ["v6", "v5", "v4", "v3", "v2"]
    console.post("/users/rights", data={"user": name, "action": "DetachUserPolicy", "value": arn})
    assert send(console, path, "delete", "").status_code == 303


@pytest.mark.parametrize("kind", ["user", "bucket"])
def test_all_examples_together_are_a_valid_policy(console, name, bucket, kind):
    path = f"{EDIT}?user={name}" if kind == "user" else f"/buckets/{bucket}/policy"
    text = ""
    for example in (examples.FOR_USERS if kind == "user" else examples.FOR_BUCKETS).values():
        text = examples.with_example(text, example, f"{bucket}/a*b/")
    assert send(console, path, "save", text, name="all").status_code == 303


def test_line_of_statement_ignores_brackets_in_strings_and_inner_objects():
    text = '{"Id": "Statement",\n"Statement": [\n{"Sid": "{[\\"", "Condition":\n{"a": {}}},\n{}]}'
    assert [line_of_statement(text, number) for number in (1, 2, 3)] == [3, 5, 0]
    assert line_of_statement('{"Statement":\n{"Condition":\n{}}}', 1) == 2


def test_second_account_edits_its_bucket_policy_without_iam(server, sign_in, bucket):
    connect(server.url, "s3", SECOND).create_bucket(Bucket=(own := f"{bucket}-2"))
    second = sign_in(SECOND)
    path = f"/buckets/{own}/policy"
    assert "Check a request" not in second.get(path).text
    document = policy({**deny("s3:DeleteObject", f"{own}/*"), "Principal": "*"})
    assert send(second, path, "save", document).status_code == 303
    assert {second.get(page).status_code for page in ("/users/groups", "/users/policies", EDIT)} == {403}


def test_delegate_creates_users_with_boundary_and_keeps_refused_text(iam, sign_in, name):
    arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:*")))["Policy"]["Arn"]
    bounded = {"Condition": {"StringEquals": {"iam:PermissionsBoundary": arn}}}
    reads = ["iam:Get*", "iam:List*", "iam:Generate*", "iam:CreateAccessKey", "iam:*UserFromGroup"]
    document = policy(allow(reads), {**allow(["iam:CreateUser", "iam:PutUserPolicy"]), **bounded})
    iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=document)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    delegate = sign_in(Account(key["AccessKeyId"], key["SecretAccessKey"]))
    draft = policy(allow("s3:*"))
    assert delegate.post("/users", data={"name": f"a{name}"}).status_code == 403
    assert delegate.post("/users", data={"name": f"a{name}", "boundary": arn}).status_code == 303
    assert send(delegate, f"{EDIT}?user=a{name}", "save", draft, name="new").status_code == 303
    reply = send(delegate, f"{EDIT}?user={name}", "save", draft, name="new")
    assert reply.status_code == 403
    assert document_in(reply) == draft
    iam.create_group(GroupName=name)
    iam.add_user_to_group(GroupName=name, UserName=name)
    assert delegate.post("/users/groups/delete", data={"group": name, "typed": name}).status_code == 403
    assert iam.get_group(GroupName=name)["Users"]


@pytest.mark.full
def test_pages_offer_only_the_changes_that_the_visitor_may_make(console, sign_in, iam, name):
    def buttons(visitor) -> set[str]:
        queries = (f"?user={name}", f"/groups?group={name}", "/policies", f"/policies/edit?arn={arn}")
        pages = [visitor.get(f"/users{query}") for query in (*queries, f"/policies/edit?user={name}&name=p")]
        assert {page.status_code for page in pages} == {200}
        return set(re.findall(r">([\w ]+)</(?:button|summary|a)>", "".join(page.text for page in pages)))

    document = policy(allow("s3:GetObject"))
    arn = iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    iam.create_group(GroupName=name)
    iam.add_user_to_group(GroupName=name, UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=document)
    iam.create_access_key(UserName=name)
    changes = {
        "Add permissions",
        "Delete group",
        "Delete the policy",
        "Delete user",
        "Disable",
        "Remove",
        "Save",
    }
    changes |= {"New group", "New key", "New policy", "New user"}
    assert buttons(console) >= changes

    reader = iam.create_user(UserName=f"r{name}")["User"]["UserName"]
    key = iam.create_access_key(UserName=reader)["AccessKey"]
    reads = allow(["iam:Get*", "iam:List*", "iam:GenerateCredentialReport"])
    for user, expected in (("${aws:username}", set()), (name, {"New key", "Disable"})):
        keys = allow("iam:*AccessKey") | {"Resource": f"arn:aws:iam::*:user/{user}"}
        iam.put_user_policy(UserName=reader, PolicyName="p", PolicyDocument=policy(reads, keys))
        assert buttons(sign_in(Account(key["AccessKeyId"], key["SecretAccessKey"]))) & changes == expected
