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
from bleepstore.xml import read, write
from bleepstore.xml.shapes import AccessControlPolicy, Grantee, Owner
from bleepstore.xml.shapes import Grant as GrantElement
from hypothesis import given
from hypothesis import strategies as st

ME = canonical_id("AKIAIOSFODNN7EXAMPLE")
OTHER = canonical_id("second")
FULL = Grant(ME, "FULL_CONTROL")


def bucket_of(owner: str) -> BucketRecord:
    return BucketRecord(id=1, name="b", owner=owner, region="us-east-1", created=0)


def object_acl(ask: Any, headers: dict[str, str], *, bucket_owner: str = ME) -> Acl:
    x = ask("PUT", "/b/k", headers)
    return acl.effective(acl.object_acl_from_headers(x, ME, bucket_of(bucket_owner)), ME)


def bucket_acl(ask: Any, headers: dict[str, str], *, disabled: bool = False) -> Acl:
    x = ask("PUT", "/b", headers)
    return acl.effective(acl.bucket_acl_from_headers(x, ME, disabled=disabled), ME)


def code_of(call: Any, *arguments: Any, **more: Any) -> str:
    with pytest.raises(S3Error) as caught:
        call(*arguments, **more)
    return caught.value.code


# --- canned ---------------------------------------------------------------------------------------

BOTH = {
    "private": (),
    "public-read": (Grant(ALL_USERS, "READ"),),
    "public-read-write": (Grant(ALL_USERS, "READ"), Grant(ALL_USERS, "WRITE")),
    "authenticated-read": (Grant(AUTHENTICATED_USERS, "READ"),),
    "aws-exec-read": (),
}
LOGS = (Grant(LOG_DELIVERY, "WRITE"), Grant(LOG_DELIVERY, "READ_ACP"))


@pytest.mark.parametrize(
    ("name", "grants"),
    [
        *BOTH.items(),
        ("log-delivery-write", LOGS),
        ("bucket-owner-read", ()),
        ("bucket-owner-full-control", ()),
    ],
)
def test_canned_acl_of_a_bucket_gives_its_grants(ask: Any, name: str, grants: tuple[Grant, ...]) -> None:
    assert bucket_acl(ask, {"x-amz-acl": name}) == Acl(ME, (FULL, *grants))


@pytest.mark.parametrize(
    ("name", "grants"),
    [
        *BOTH.items(),
        ("bucket-owner-read", (Grant(OTHER, "READ"),)),
        ("bucket-owner-full-control", (Grant(OTHER, "FULL_CONTROL"),)),
    ],
)
def test_canned_acl_of_an_object_gives_grants_to_the_bucket_owner(
    ask: Any, name: str, grants: tuple[Grant, ...]
) -> None:
    found = object_acl(ask, {"x-amz-acl": name}, bucket_owner=OTHER)
    assert found == Acl(ME, (FULL, *grants))


@pytest.mark.parametrize("name", ["bucket-owner-read", "bucket-owner-full-control"])
def test_bucket_owner_needs_no_grant_on_its_own_object(ask: Any, name: str) -> None:
    assert object_acl(ask, {"x-amz-acl": name}) == acl.private(ME)


@pytest.mark.parametrize("name", ["", "Private", "public", "public-read ,x", "\xe9", "log-delivery-write"])
def test_an_unknown_canned_acl_is_refused(ask: Any, name: str) -> None:
    assert code_of(object_acl, ask, {"x-amz-acl": name}) == "InvalidArgument"


def test_default_acl_is_not_stored(ask: Any) -> None:
    """Wire trap 35"""
    x = ask("PUT", "/b/k", {"x-amz-acl": "private"})
    assert acl.object_acl_from_headers(x, ME, bucket_of(ME)) is None
    assert acl.object_acl_from_headers(ask("PUT", "/b/k"), ME, bucket_of(ME)) is None


# --- grants in headers ----------------------------------------------------------------------------


@pytest.mark.parametrize(("header", "permission"), acl.GRANT_HEADERS.items())
def test_grant_in_a_header_gives_that_permission(ask: Any, header: str, permission: str) -> None:
    found = bucket_acl(ask, {header: f'id="{OTHER}"'})
    assert found == Acl(ME, (Grant(OTHER, permission),))


def test_grants_in_headers_name_ids_groups_and_addresses(ask: Any) -> None:
    """Wire trap 57"""
    value = f'id={OTHER} , uri="{ALL_USERS}",emailAddress=\'FIRST@example.com\', id="the third"'
    found = object_acl(ask, {"x-amz-grant-read": value})
    assert found.grants == tuple(Grant(name, "READ") for name in (OTHER, ALL_USERS, ME, "the third"))


def test_group_is_named_as_in_the_examples_of_aws_cli(ask: Any) -> None:
    assert bucket_acl(ask, {"x-amz-grant-write": f"URI={LOG_DELIVERY}"}).grants == (
        Grant(LOG_DELIVERY, "WRITE"),
    )


def test_repeated_grant_is_stored_once(ask: Any) -> None:
    found = object_acl(ask, {"x-amz-grant-read": f"id={OTHER},emailAddress=second@example.com"})
    assert found.grants == (Grant(OTHER, "READ"),)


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
def test_grant_to_an_unknown_grantee_is_refused(ask: Any, value: str, code: str) -> None:
    """Wire trap 57"""
    assert code_of(object_acl, ask, {"x-amz-grant-read": value}) == code


def test_grants_beside_a_canned_acl_are_refused(ask: Any) -> None:
    headers = {"x-amz-acl": "private", "x-amz-grant-read": f"id={OTHER}"}
    assert code_of(object_acl, ask, headers) == "InvalidRequest"


def test_more_than_100_grants_are_refused(ask: Any) -> None:
    document = AccessControlPolicy(
        owner=Owner(id=ME),
        grants=tuple(
            GrantElement(grantee=Grantee(type="CanonicalUser", id=name), permission=permission)
            for name in (f"account {n}" for n in range(21))
            for permission in acl.PERMISSIONS
        ),
    )

    class Everybody(ConfiguredAccounts):
        def by_id(self, canonical_id: str) -> Account | None:
            return Account(id=canonical_id, display_name="")

    everybody = Everybody.__new__(Everybody)
    assert code_of(acl.from_document, document, everybody, ME) == "InvalidRequest"


# --- documents --------------------------------------------------------------------------------------


def document(*grants: tuple[dict[str, Any], str], owner: str | None = ME) -> AccessControlPolicy:
    return AccessControlPolicy(
        owner=None if owner is None else Owner(id=owner),
        grants=tuple(
            GrantElement(grantee=Grantee(**grantee), permission=permission) for grantee, permission in grants
        ),
    )


def test_a_document_grants_to_ids_groups_and_addresses(accounts: Any) -> None:
    """Wire trap 57"""
    found = acl.from_document(
        document(
            ({"type": "CanonicalUser", "id": OTHER}, "READ"),
            ({"type": "Group", "uri": AUTHENTICATED_USERS}, "READ_ACP"),
            ({"type": "AmazonCustomerByEmail", "email_address": "Second@Example.com"}, "WRITE_ACP"),
        ),
        accounts,
        ME,
    )
    assert found == Acl(
        ME, (Grant(OTHER, "READ"), Grant(AUTHENTICATED_USERS, "READ_ACP"), Grant(OTHER, "WRITE_ACP"))
    )


@pytest.mark.parametrize(
    ("bad", "code"),
    [
        (document(owner=None), "MalformedACLError"),
        (document(owner=OTHER), "AccessDenied"),
        (document(owner=""), "AccessDenied"),
        (AccessControlPolicy(owner=Owner(id=ME)), "MalformedACLError"),
        (document(({"type": "CanonicalUser", "id": OTHER}, "EVERYTHING")), "MalformedACLError"),
        (document(({"type": "CanonicalUser", "id": OTHER}, "read")), "MalformedACLError"),
        (document(({"type": "CanonicalUser"}, "READ")), "MalformedACLError"),
        (document(({"type": "Robot", "id": OTHER}, "READ")), "MalformedACLError"),
        (document(({"id": OTHER}, "READ")), "MalformedACLError"),
        (document(({"type": "Group", "id": OTHER}, "READ")), "MalformedACLError"),
        (document(({"type": "CanonicalUser", "id": "unknown"}, "READ")), "InvalidArgument"),
        (document(({"type": "CanonicalUser", "id": ALL_USERS}, "READ")), "InvalidArgument"),
        (document(({"type": "Group", "uri": "http://example.com/"}, "READ")), "InvalidArgument"),
        (
            document(({"type": "AmazonCustomerByEmail", "email_address": "x@example.com"}, "READ")),
            "UnresolvableGrantByEmailAddress",
        ),
        (
            AccessControlPolicy(owner=Owner(id=ME), grants=(GrantElement(permission="READ"),)),
            "MalformedACLError",
        ),
    ],
)
def test_acl_document_with_unknown_grantee_is_refused(
    accounts: Any, bad: AccessControlPolicy, code: str
) -> None:
    assert code_of(acl.from_document, bad, accounts, ME) == code


GRANTS = st.builds(
    Grant,
    st.sampled_from([ME, OTHER, "the third", ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY]),
    st.sampled_from(acl.PERMISSIONS),
)


@given(st.lists(GRANTS, unique=True, max_size=20))
def test_acl_is_equal_after_writing_and_reading_its_document(accounts: Any, grants: list[Grant]) -> None:
    """Wire trap 57"""
    whole = Acl(ME, tuple(grants))
    sent = write(acl.to_document(whole, accounts))
    assert acl.from_document(read(AccessControlPolicy, sent), accounts, ME) == whole
    assert b"<DisplayName>first</DisplayName>" in sent


@given(st.lists(GRANTS, max_size=20))
def test_acl_is_equal_after_storing_and_loading(grants: list[Grant]) -> None:
    whole = Acl(ME, tuple(grants))
    assert acl.decode(acl.encode(whole)) == whole


def test_stored_acl_with_unknown_version_is_refused() -> None:
    with pytest.raises(ValueError, match="version 2"):
        acl.decode(b'[2,"o",[]]')


def test_grant_to_a_removed_account_is_still_listed(accounts: Any) -> None:
    found = acl.to_document(Acl("gone", (Grant("gone too", "READ"),)), accounts)
    assert found.owner.id == "gone"
    assert found.owner.display_name is None
    assert found.grants[0].grantee.id == "gone too"


# --- without ACLs -----------------------------------------------------------------------------------


def put_without_acls(ask: Any, who: str, headers: dict[str, str]) -> None:
    """An upload to a bucket that ME owns."""
    x = ask("PUT", "/b/k", headers)
    x.authentication = Authentication(identity=Identity(account=Account(id=who, display_name="")))
    acl.check_acl_while_disabled(x, bucket_of(ME))


@pytest.mark.parametrize("who", [ME, OTHER])
@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"x-amz-acl": "bucket-owner-full-control"},
        {"x-amz-grant-full-control": f"id={ME}"},
        {"x-amz-grant-full-control": 'emailAddress="first@example.com"'},
    ],
)
def test_without_acls_all_rights_for_the_bucket_owner_are_accepted(
    ask: Any, who: str, headers: dict[str, str]
) -> None:
    put_without_acls(ask, who, headers)


def test_without_acls_private_is_accepted_only_from_the_bucket_owner(ask: Any) -> None:
    headers = {"x-amz-acl": "private"}
    put_without_acls(ask, ME, headers)
    assert code_of(put_without_acls, ask, OTHER, headers) == "AccessControlListNotSupported"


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
def test_without_acls_every_other_acl_is_refused(ask: Any, headers: dict[str, str]) -> None:
    for who in (ME, OTHER):
        assert code_of(put_without_acls, ask, who, headers) == "AccessControlListNotSupported"
    assert code_of(bucket_acl, ask, headers, disabled=True) == "InvalidBucketAclWithObjectOwnership"
