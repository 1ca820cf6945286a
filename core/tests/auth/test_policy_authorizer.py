"""The authorizer of bucket policies: the permissions that the owner of a bucket can give."""

import json
from types import SimpleNamespace

import pytest
from bleepstore.access import ANONYMOUS, AclRight, Authentication, Decision, Identity, Permission, Scope
from bleepstore.auth.policies.policy_authorizer import PolicyAuthorizer
from bleepstore.exchange import Access
from bleepstore.metadata import ObjectProperties

pytestmark = pytest.mark.anyio

OPEN = {
    "Effect": "Allow",
    "Principal": "*",
    "Action": "s3:*",
    "Resource": ["arn:aws:s3:::b", "arn:aws:s3:::b/*"],
}


@pytest.fixture
def authorize(accounts, make_request):
    """Decides a request to a bucket of the account "second", whose policy allows or denies everything."""

    async def authorize(
        action: str,
        *,
        access_key: str | None = None,
        acls: bool = True,
        effect="Allow",
        operation="GetObject",
        **access_fields,
    ):
        document = json.dumps({"Statement": [{**OPEN, "Effect": effect}]}).encode()

        async def bucket_document(bucket: str, name: str) -> bytes:
            return document

        x = make_request("GET", "/b/k", operation=operation)
        x.services.metadata = SimpleNamespace(bucket_document=bucket_document)
        identity = ANONYMOUS
        if access_key is not None:
            identity = Identity(account=accounts.credentials(access_key)[0], access_key=access_key)
        x.authentication = Authentication(identity=identity)
        owner = accounts.credentials("second")[0].id
        access = Access(
            identity=identity,
            permission=Permission(action=action, right=AclRight.READ, on=Scope.OBJECT),
            bucket=SimpleNamespace(id="1", name="b", owner=owner, documents=("policy",)),
            exchange=x,
            **access_fields,
        )
        return await PolicyAuthorizer(accounts, acls=acls).authorize(access)

    return authorize


@pytest.mark.parametrize(("acls", "decision"), [(True, Decision.ABSTAIN), (False, Decision.ALLOW)])
async def test_policy_covers_objects_of_other_accounts_only_without_acls(authorize, acls, decision):
    foreign_object = SimpleNamespace(properties=ObjectProperties(owner="somebody"))
    assert await authorize("s3:GetObject", key="k", object=foreign_object, acls=acls) is decision


async def test_deny_covers_objects_of_other_accounts(authorize):
    foreign_object = SimpleNamespace(properties=ObjectProperties(owner="somebody"))
    assert await authorize("s3:GetObject", key="k", object=foreign_object, effect="Deny") is Decision.DENY


async def test_bucket_owner_can_always_change_the_policy(authorize):
    for action in ("s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy"):
        assert await authorize(action, access_key="second", effect="Deny") is Decision.ABSTAIN
        assert await authorize(action, access_key="third", effect="Deny") is Decision.DENY
    assert await authorize("s3:GetBucketPolicyStatus", access_key="second", effect="Deny") is Decision.DENY


@pytest.mark.parametrize(
    ("action", "access_key", "decision"),
    [
        pytest.param("s3:PutObject", "third", Decision.ALLOW, id="initiator uploads"),
        pytest.param("s3:PutObject", "second", Decision.ABSTAIN, id="bucket owner uploads"),
        pytest.param("s3:PutObject", None, Decision.ABSTAIN, id="anonymous client uploads"),
        pytest.param("s3:AbortMultipartUpload", None, Decision.ALLOW, id="anonymous client aborts"),
        pytest.param("s3:ListMultipartUploadParts", "second", Decision.ALLOW, id="bucket owner lists"),
    ],
)
async def test_policy_lets_only_the_initiator_continue_an_upload(authorize, action, access_key, decision):
    upload = SimpleNamespace(initiator="the third")
    assert (
        await authorize(action, access_key=access_key, key="k", upload=upload, operation="UploadPart")
        is decision
    )
