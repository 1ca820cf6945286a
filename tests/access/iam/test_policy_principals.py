"""The users that a bucket policy applies to."""

import json
from dataclasses import replace

import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy


@pytest.fixture
def put(s3, bucket):
    """Puts a bucket policy with a statement about all objects for each effect and principal."""

    def put(*statements, **more):
        filled = [
            {**(allow if effect == "Allow" else deny)("s3:GetObject", f"{bucket}/*"), **principal, **more}
            for effect, principal in statements
        ]
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(*filled))

    return put


@pytest.fixture
def reads(connect, bucket):
    """Whether a key pair may read an object of the bucket."""

    def reads(pair):
        client = connect("s3", pair)
        try:
            return client.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
        except ClientError as error:
            if error.response["Error"]["Code"] != "AccessDenied":
                raise
            return False

    return reads


@pytest.fixture
def arn_of(iam):
    return lambda pair: iam.get_user(UserName=pair.user)["User"]["Arn"]


@pytest.fixture
def recreate(iam):
    """Deletes a user, and creates one of the same name with a key pair and these rights."""

    def recreate(pair, *statements):
        iam.delete_access_key(UserName=pair.user, AccessKeyId=pair.access_key)
        for name in iam.list_user_policies(UserName=pair.user)["PolicyNames"]:
            iam.delete_user_policy(UserName=pair.user, PolicyName=name)
        iam.delete_user(UserName=pair.user)
        iam.create_user(UserName=pair.user)
        if statements:
            iam.put_user_policy(UserName=pair.user, PolicyName="rights", PolicyDocument=policy(*statements))
        key = iam.create_access_key(UserName=pair.user)["AccessKey"]
        return replace(pair, access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"])

    return recreate


@pytest.fixture
def shown(s3, bucket):
    """The principal in the first statement of the policy that the server shows."""

    def shown():
        return json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"][0]["Principal"]

    return shown


@pytest.fixture
def root(connect):
    """The ARN of the account that the users belong to."""
    return connect("sts").get_caller_identity()["Arn"]


# https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_notprincipal.html


def test_deny_with_not_principal_excepts_user_and_account_in_the_list(put, reads, arn_of, new_user, root):
    bob, carol = (new_user(allow("s3:*")) for _ in range(2))
    put(("Deny", {"NotPrincipal": {"AWS": [arn_of(bob), root]}}))
    assert reads(bob)
    assert not reads(carol)


def test_deny_with_not_principal_denies_the_whole_account_that_is_not_in_the_list(
    s3, put, reads, arn_of, new_user, bucket
):
    bob, carol = (new_user(allow("s3:*")) for _ in range(2))
    put(("Deny", {"NotPrincipal": {"AWS": arn_of(bob)}}))
    assert not reads(bob)
    assert not reads(carol)
    with refused("AccessDenied", 403):
        s3.get_object(Bucket=bucket, Key="a")


def test_deny_with_not_principal_of_an_account_denies_its_users(s3, put, reads, new_user, root, bucket):
    bob = new_user(allow("s3:*"))
    put(("Deny", {"NotPrincipal": {"AWS": root}}))
    assert not reads(bob)
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"


def test_excepted_user_is_allowed_by_the_bucket_policy_alone(put, reads, arn_of, new_user, root):
    bob = new_user()
    put(
        ("Deny", {"NotPrincipal": {"AWS": [arn_of(bob), root]}}),
        ("Allow", {"Principal": {"AWS": arn_of(bob)}}),
    )
    assert reads(bob)


# https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_principal.html


def test_new_user_gets_no_rights_from_a_policy_for_a_deleted_user_of_its_name(
    iam, s3, put, reads, recreate, shown, arn_of, new_user, bucket
):
    bob = new_user()
    arn = arn_of(bob)
    unique = iam.get_user(UserName=bob.user)["User"]["UserId"]
    put(("Allow", {"Principal": {"AWS": arn}}))
    assert reads(bob)
    assert shown() == {"AWS": arn}
    other = recreate(bob)
    assert not reads(other)
    assert shown() == {"AWS": unique}
    with refused("MalformedPolicy", 400):
        s3.put_bucket_policy(Bucket=bucket, Policy=s3.get_bucket_policy(Bucket=bucket)["Policy"])
    put(("Allow", {"Principal": {"AWS": arn}}))
    assert reads(other)


def test_policy_with_escaped_slashes_is_bound_to_the_user_ids(s3, reads, recreate, arn_of, new_user, bucket):
    """PHP's ``json_encode`` writes JSON in this way."""
    bob = new_user()
    document = policy({**allow("s3:GetObject", f"{bucket}/*"), "Principal": {"AWS": arn_of(bob)}})
    s3.put_bucket_policy(Bucket=bucket, Policy=document.replace("/", r"\/"))
    assert reads(bob)
    assert not reads(recreate(bob))


def test_deny_of_a_deleted_user_does_not_deny_a_new_user_of_its_name(put, reads, recreate, arn_of, new_user):
    bob = new_user(allow("s3:*"))
    put(("Deny", {"Principal": {"AWS": arn_of(bob)}}))
    assert not reads(bob)
    assert reads(recreate(bob, allow("s3:*")))


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
@pytest.mark.parametrize("change", ["NewUserName", "NewPath"])
def test_renamed_or_moved_user_is_still_named(iam, put, reads, shown, arn_of, new_user, name, effect, change):
    bob = new_user(*([allow("s3:*")] if effect == "Deny" else []))
    before = arn_of(bob)
    put((effect, {"Principal": {"AWS": [before]}}), Condition={"ArnNotEquals": {"aws:PrincipalArn": before}})
    iam.update_user(UserName=bob.user, **{change: name if change == "NewUserName" else "/team/"})
    renamed = replace(bob, user=name) if change == "NewUserName" else bob
    assert arn_of(renamed) != before
    assert reads(bob) is (effect == "Allow")
    assert shown() == {"AWS": [arn_of(renamed)]}


def test_user_with_the_old_name_of_a_renamed_user_gets_no_rights(iam, put, reads, arn_of, new_user, name):
    bob = new_user()
    carol = new_user()
    put(("Allow", {"Principal": {"AWS": arn_of(bob)}}))
    iam.update_user(UserName=bob.user, NewUserName=name)
    iam.update_user(UserName=carol.user, NewUserName=bob.user)
    assert reads(bob)
    assert not reads(carol)


def test_policy_is_returned_unchanged_while_its_users_are_the_same(s3, arn_of, new_user, bucket):
    statement = {**allow("s3:GetObject", f"{bucket}/*"), "Principal": {"AWS": arn_of(new_user())}}
    text = json.dumps({"Statement": statement}, indent=3) + "\n"
    s3.put_bucket_policy(Bucket=bucket, Policy=text)
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
def test_principal_that_does_not_exist_is_refused(put, arn_of, new_user, effect):
    arn = arn_of(new_user())
    start, _, name = arn.rpartition("/")
    for wrong in (
        f"{start}/*",
        f"{start}/{name.upper()}",
        f"{start}/team/{name}",
        f"{start}/nobody",
        f"{arn}*",
    ):
        with refused("MalformedPolicy", 400) as reply:
            put((effect, {"Principal": {"AWS": [arn, wrong]}}))
        assert reply["Error"]["Message"] == "Invalid principal in policy"
        assert reply["Error"]["Detail"] == f'"AWS" : "{wrong}"'


def test_not_principal_with_ids_excepts_user_and_account(s3, connect, put, reads, new_user):
    """AWS's example. The list includes the account, so that it does not lock itself out.

    https://aws.amazon.com/premiumsupport/knowledge-center/explicit-deny-principle-elements-s3/
    """
    bob = new_user(allow("s3:GetObject"))
    other = new_user(allow("s3:GetObject"))
    ids = [connect("sts", *pair).get_caller_identity()["UserId"] for pair in ([bob], [])]
    put(("Deny", {"Principal": "*"}), Condition={"StringNotLike": {"aws:userid": ids}})
    assert reads(bob) is True
    assert reads(other) is False
    assert reads(FIRST) is True
