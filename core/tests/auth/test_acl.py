"""Access control lists: grants in headers and documents, and grants that are rejected.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html
"""

from typing import Any

import pytest
from bleepstore.access import Account, Authentication, Identity
from bleepstore.auth.policies import acl
from bleepstore.auth.policies.acl import ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY, Acl, Grant
from bleepstore.auth.users.accounts import ConfiguredAccounts, canonical_id
from bleepstore.errors import S3Error
from bleepstore.metadata import BucketRecord
from bleepstore.settings import AuthSettings
from bleepstore.xml import read, write
from bleepstore.xml.shapes import AccessControlPolicy, Grantee, Owner
from bleepstore.xml.shapes import Grant as GrantElement
from hypothesis import given
from hypothesis import strategies as st

ME = canonical_id("AKIAIOSFODNN7EXAMPLE")
OTHER = canonical_id("second")
OWNER_GRANT = Grant(ME, "FULL_CONTROL")


def bucket_of(owner: str) -> BucketRecord:
    return BucketRecord(id=1, name="b", owner=owner, region="us-east-1", created=0)


def object_acl(make_request: Any, headers: dict[str, str], *, bucket_owner: str = ME) -> Acl:
    """The ACL of an object that ME uploads with these headers."""
    x = make_request("PUT", "/b/k", headers)
    return acl.effective(acl.object_acl_from_headers(x, ME, bucket_of(bucket_owner)), ME)


def bucket_acl(make_request: Any, headers: dict[str, str], *, disabled: bool = False) -> Acl:
    """The ACL of a bucket that ME creates with these headers."""
    x = make_request("PUT", "/b", headers)
    return acl.effective(acl.bucket_acl_from_headers(x, ME, disabled=disabled), ME)


def grant(permission: str, **grantee: str) -> GrantElement:
    return GrantElement(grantee=Grantee(**grantee), permission=permission)


def document(*grants: GrantElement, owner: str | None = ME) -> AccessControlPolicy:
    return AccessControlPolicy(owner=None if owner is None else Owner(id=owner), grants=grants)


# --- canned ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "grants"),
    [
        ("private", ()),
        ("public-read", (Grant(ALL_USERS, "READ"),)),
        ("public-read-write", (Grant(ALL_USERS, "READ"), Grant(ALL_USERS, "WRITE"))),
        ("authenticated-read", (Grant(AUTHENTICATED_USERS, "READ"),)),
        ("aws-exec-read", ()),
        ("log-delivery-write", (Grant(LOG_DELIVERY, "WRITE"), Grant(LOG_DELIVERY, "READ_ACP"))),
        ("bucket-owner-read", ()),
        ("bucket-owner-full-control", ()),
    ],
)
def test_canned_acl_of_a_bucket_gives_its_grants(
    make_request: Any, name: str, grants: tuple[Grant, ...]
) -> None:
    assert bucket_acl(make_request, {"x-amz-acl": name}) == Acl(ME, (OWNER_GRANT, *grants))


@pytest.mark.parametrize(
    ("name", "grants"),
    [
        ("private", ()),
        ("public-read", (Grant(ALL_USERS, "READ"),)),
        ("public-read-write", (Grant(ALL_USERS, "READ"), Grant(ALL_USERS, "WRITE"))),
        ("authenticated-read", (Grant(AUTHENTICATED_USERS, "READ"),)),
        ("aws-exec-read", ()),
        ("bucket-owner-read", (Grant(OTHER, "READ"),)),
        ("bucket-owner-full-control", (Grant(OTHER, "FULL_CONTROL"),)),
    ],
)
def test_canned_acl_of_an_object_gives_grants_to_the_bucket_owner(
    make_request: Any, name: str, grants: tuple[Grant, ...]
) -> None:
    result = object_acl(make_request, {"x-amz-acl": name}, bucket_owner=OTHER)
    assert result == Acl(ME, (OWNER_GRANT, *grants))


@pytest.mark.parametrize("name", ["bucket-owner-read", "bucket-owner-full-control"])
def test_bucket_owner_needs_no_grant_on_its_own_object(make_request: Any, name: str) -> None:
    assert object_acl(make_request, {"x-amz-acl": name}) == acl.private(ME)


@pytest.mark.parametrize("name", ["", "Private", "public", "public-read ,x", "\xe9", "log-delivery-write"])
def test_unknown_canned_acl_is_refused(make_request: Any, name: str) -> None:
    with pytest.raises(S3Error) as raised:
        object_acl(make_request, {"x-amz-acl": name})
    assert raised.value.code == "InvalidArgument"


def test_default_acl_is_not_stored(make_request: Any) -> None:
    """Wire trap 35"""
    private = make_request("PUT", "/b/k", {"x-amz-acl": "private"})
    without_acl = make_request("PUT", "/b/k")
    assert acl.object_acl_from_headers(private, ME, bucket_of(ME)) is None
    assert acl.object_acl_from_headers(without_acl, ME, bucket_of(ME)) is None


# --- grants in headers ----------------------------------------------------------------------------


@pytest.mark.parametrize(("header", "permission"), acl.GRANT_HEADERS.items())
def test_grant_in_a_header_gives_that_permission(make_request: Any, header: str, permission: str) -> None:
    result = bucket_acl(make_request, {header: f'id="{OTHER}"'})
    assert result == Acl(ME, (Grant(OTHER, permission),))


def test_grants_in_headers_name_ids_groups_and_addresses(make_request: Any) -> None:
    """Wire trap 57"""
    value = f'id={OTHER} , uri="{ALL_USERS}",emailAddress=\'FIRST@example.com\', id="the third"'
    result = object_acl(make_request, {"x-amz-grant-read": value})
    assert result.grants == (
        Grant(OTHER, "READ"),
        Grant(ALL_USERS, "READ"),
        Grant(ME, "READ"),
        Grant("the third", "READ"),
    )


def test_group_is_named_as_in_the_examples_of_aws_cli(make_request: Any) -> None:
    result = bucket_acl(make_request, {"x-amz-grant-write": f"URI={LOG_DELIVERY}"})
    assert result.grants == (Grant(LOG_DELIVERY, "WRITE"),)


def test_repeated_grant_is_stored_once(make_request: Any) -> None:
    result = object_acl(make_request, {"x-amz-grant-read": f"id={OTHER},emailAddress=second@example.com"})
    assert result.grants == (Grant(OTHER, "READ"),)


@pytest.mark.parametrize(
    ("value", "code"),
    [
        ("", "InvalidArgument"),
        ("id", "InvalidArgument"),
        ("id=", "InvalidArgument"),
        ('id="unknown"', "InvalidArgument"),
        (f'ID="{OTHER}"', "InvalidArgument"),
        (f'id="{OTHER}",', "InvalidArgument"),
        (OTHER, "InvalidArgument"),
        ('uri="http://acs.amazonaws.com/groups/global/Nobody"', "InvalidArgument"),
        (f'id="{ALL_USERS}"', "InvalidArgument"),
        (f'uri="{OTHER}"', "InvalidArgument"),
        ('emailAddress="nobody@example.com"', "UnresolvableGrantByEmailAddress"),
        ("emailAddress=", "UnresolvableGrantByEmailAddress"),
        ("emailAddress=\xe9@example.com", "UnresolvableGrantByEmailAddress"),
    ],
)
def test_grant_to_an_unknown_grantee_is_refused(make_request: Any, value: str, code: str) -> None:
    """Wire trap 57"""
    with pytest.raises(S3Error) as raised:
        object_acl(make_request, {"x-amz-grant-read": value})
    assert raised.value.code == code


def test_grants_together_with_a_canned_acl_are_refused(make_request: Any) -> None:
    headers = {"x-amz-acl": "private", "x-amz-grant-read": f"id={OTHER}"}
    with pytest.raises(S3Error) as raised:
        object_acl(make_request, headers)
    assert raised.value.code == "InvalidRequest"


def test_more_than_100_grants_are_refused(make_request: Any) -> None:
    class AnyAccount(ConfiguredAccounts):
        def by_id(self, canonical_id: str) -> Account | None:
            return Account(id=canonical_id, display_name="")

    # 21 accounts with 5 permissions each
    grants = [
        grant(permission, type="CanonicalUser", id=f"account {number}")
        for number in range(21)
        for permission in acl.PERMISSIONS
    ]

    with pytest.raises(S3Error) as raised:
        acl.from_document(document(*grants), AnyAccount(AuthSettings()), ME)

    assert raised.value.code == "InvalidRequest"


# --- documents --------------------------------------------------------------------------------------


def test_acl_document_grants_to_ids_groups_and_addresses(accounts: Any) -> None:
    """Wire trap 57"""
    sent = document(
        grant("READ", type="CanonicalUser", id=OTHER),
        grant("READ_ACP", type="Group", uri=AUTHENTICATED_USERS),
        grant("WRITE_ACP", type="AmazonCustomerByEmail", email_address="Second@Example.com"),
    )

    result = acl.from_document(sent, accounts, ME)

    assert result == Acl(
        ME, (Grant(OTHER, "READ"), Grant(AUTHENTICATED_USERS, "READ_ACP"), Grant(OTHER, "WRITE_ACP"))
    )


@pytest.mark.parametrize(
    ("invalid", "code"),
    [
        pytest.param(document(owner=None), "MalformedACLError", id="no owner"),
        pytest.param(document(owner=OTHER), "AccessDenied", id="other owner"),
        pytest.param(document(owner=""), "AccessDenied", id="empty owner"),
        pytest.param(AccessControlPolicy(owner=Owner(id=ME)), "MalformedACLError", id="no list of grants"),
        pytest.param(
            document(grant("EVERYTHING", type="CanonicalUser", id=OTHER)),
            "MalformedACLError",
            id="unknown permission",
        ),
        pytest.param(
            document(grant("read", type="CanonicalUser", id=OTHER)),
            "MalformedACLError",
            id="lower-case permission",
        ),
        pytest.param(
            document(grant("READ", type="CanonicalUser")), "MalformedACLError", id="user without id"
        ),
        pytest.param(document(grant("READ", type="Robot", id=OTHER)), "MalformedACLError", id="unknown type"),
        pytest.param(document(grant("READ", id=OTHER)), "MalformedACLError", id="no type"),
        pytest.param(
            document(grant("READ", type="Group", id=OTHER)), "MalformedACLError", id="group without URI"
        ),
        pytest.param(
            document(grant("READ", type="CanonicalUser", id="unknown")), "InvalidArgument", id="unknown id"
        ),
        pytest.param(
            document(grant("READ", type="CanonicalUser", id=ALL_USERS)), "InvalidArgument", id="group as id"
        ),
        pytest.param(
            document(grant("READ", type="Group", uri="http://example.com/")),
            "InvalidArgument",
            id="unknown group",
        ),
        pytest.param(
            document(grant("READ", type="AmazonCustomerByEmail", email_address="x@example.com")),
            "UnresolvableGrantByEmailAddress",
            id="unknown email address",
        ),
        pytest.param(
            AccessControlPolicy(owner=Owner(id=ME), grants=(GrantElement(permission="READ"),)),
            "MalformedACLError",
            id="no grantee",
        ),
    ],
)
def test_acl_document_with_invalid_owner_or_grant_is_refused(
    accounts: Any, invalid: AccessControlPolicy, code: str
) -> None:
    with pytest.raises(S3Error) as raised:
        acl.from_document(invalid, accounts, ME)
    assert raised.value.code == code


GRANTS = st.builds(
    Grant,
    st.sampled_from([ME, OTHER, "the third", ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY]),
    st.sampled_from(acl.PERMISSIONS),
)


@given(st.lists(GRANTS, unique=True, max_size=20))
def test_acl_is_equal_after_writing_and_reading_its_document(accounts: Any, grants: list[Grant]) -> None:
    """Wire trap 57"""
    original = Acl(ME, tuple(grants))
    sent = write(acl.to_document(original, accounts))
    assert acl.from_document(read(AccessControlPolicy, sent), accounts, ME) == original
    assert b"<DisplayName>first</DisplayName>" in sent


@given(st.lists(GRANTS, max_size=20))
def test_acl_is_equal_after_storing_and_loading(grants: list[Grant]) -> None:
    original = Acl(ME, tuple(grants))
    assert acl.decode(acl.encode(original)) == original


def test_stored_acl_with_unknown_version_is_refused() -> None:
    with pytest.raises(ValueError, match="version 2"):
        acl.decode(b'[2,"o",[]]')


def test_grant_to_a_removed_account_is_still_listed(accounts: Any) -> None:
    listed = acl.to_document(Acl("gone", (Grant("gone too", "READ"),)), accounts)
    assert listed.owner.id == "gone"
    assert listed.owner.display_name is None
    assert listed.grants[0].grantee.id == "gone too"


# --- without ACLs -----------------------------------------------------------------------------------


def put_without_acls(make_request: Any, uploader: str, headers: dict[str, str]) -> None:
    """An upload to a bucket that ME owns."""
    x = make_request("PUT", "/b/k", headers)
    x.authentication = Authentication(identity=Identity(account=Account(id=uploader, display_name="")))
    acl.check_acl_while_disabled(x, bucket_of(ME))


@pytest.mark.parametrize("uploader", [ME, OTHER])
@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"x-amz-acl": "bucket-owner-full-control"},
        {"x-amz-grant-full-control": f"id={ME}"},
        {"x-amz-grant-full-control": 'emailAddress="first@example.com"'},
    ],
)
def test_without_acls_full_control_for_the_bucket_owner_are_accepted(
    make_request: Any, uploader: str, headers: dict[str, str]
) -> None:
    put_without_acls(make_request, uploader, headers)


def test_without_acls_private_is_accepted_only_from_the_bucket_owner(make_request: Any) -> None:
    headers = {"x-amz-acl": "private"}
    put_without_acls(make_request, ME, headers)

    with pytest.raises(S3Error) as raised:
        put_without_acls(make_request, OTHER, headers)
    assert raised.value.code == "AccessControlListNotSupported"


@pytest.mark.parametrize(
    "headers",
    [
        {"x-amz-acl": "public-read"},
        {"x-amz-acl": "bucket-owner-full-control", "x-amz-grant-read": f"id={ME}"},
        {"x-amz-grant-read": f"id={OTHER}"},
        {"x-amz-grant-full-control": f"id={ME},id={OTHER}"},
        {"x-amz-grant-full-control": "id=nobody"},
        {"x-amz-grant-full-control": f"id={ME}", "x-amz-grant-read": f"id={ME}"},
    ],
)
def test_without_acls_every_other_acl_is_refused(make_request: Any, headers: dict[str, str]) -> None:
    for uploader in (ME, OTHER):
        with pytest.raises(S3Error) as raised:
            put_without_acls(make_request, uploader, headers)
        assert raised.value.code == "AccessControlListNotSupported"

    with pytest.raises(S3Error) as raised:
        bucket_acl(make_request, headers, disabled=True)
    assert raised.value.code == "InvalidBucketAclWithObjectOwnership"
