"""Access control lists (ACLs): how they are stored, read from requests and written to replies."""

# An ACL belongs to a bucket or an object. It has an owner and a list of *grants*. Each grant gives one
# permission to a *grantee*: an account, named by its *canonical id*, or a group, named by its URI. This
# module only converts and validates ACLs. It does not decide whether an ACL allows a request.
#
# A request sets an ACL in one of three ways:
#
# - The header `x-amz-acl` names a *canned* (predefined) ACL, such as `public-read`.
# - The headers `x-amz-grant-*` list the grantees of each permission.
# - The body is an XML *document*.
#
# The request is refused if it combines the first two, names an unknown canned ACL or grantee, has more than
# `MAX_GRANTS` different grants, or names a different owner. If the bucket has ACLs *disabled* (S3's
# BucketOwnerEnforced), headers are refused unless they only confirm the full control of the bucket's owner.
#
# There are two exceptions. A *lenient* server for tests accepts accounts that do not exist (`any_name`). A
# store with a *dialect* follows the rules of another S3 server, and ignores the headers if that has no ACLs.
#
# An ACL is stored as compact JSON: `[1, owner, [[grantee, permission], ...]]`. An e-mail grantee is stored as
# the id of its account. `None` in place of the JSON is the default ACL: the owner alone has full control.
#
# Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from bleepstore._values import HashableValue
from bleepstore.access import Accounts
from bleepstore.auth.refusal_reasons import access_denied
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Services
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import BucketRecord
from bleepstore.xml import shapes

VERSION = 1
ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"
AUTHENTICATED_USERS = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
LOG_DELIVERY = "http://acs.amazonaws.com/groups/s3/LogDelivery"
GROUPS = frozenset({ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY})
PERMISSIONS = ("FULL_CONTROL", "READ", "WRITE", "READ_ACP", "WRITE_ACP")
MAX_GRANTS = 100
GRANT_HEADERS = {
    "x-amz-grant-full-control": "FULL_CONTROL",
    "x-amz-grant-read": "READ",
    "x-amz-grant-write": "WRITE",
    "x-amz-grant-read-acp": "READ_ACP",
    "x-amz-grant-write-acp": "WRITE_ACP",
}
ACL_HEADERS = frozenset({*GRANT_HEADERS, "x-amz-acl"})
_INVENTED_ID = re.compile(r"[\w-]{1,128}", re.ASCII)
"""The ids that a lenient server accepts without an account. The URI of a group never matches."""


@dataclass(slots=True, eq=False, repr=False)
class Grant(HashableValue):
    """An entry of an ACL. ``grantee`` is a canonical id or the URI of a group."""

    grantee: str
    permission: str


@dataclass(slots=True, eq=False, repr=False)
class Acl(HashableValue):
    owner: str
    grants: tuple[Grant, ...]


def private(owner: str) -> Acl:
    """The default ACL: only the owner has permissions."""
    return Acl(owner, (Grant(owner, "FULL_CONTROL"),))


def effective(stored: bytes | None, owner: str) -> Acl:
    """The ACL of a bucket or object of ``owner``. ``stored``: ``None`` stands for the default ACL."""
    if stored is None:
        return private(owner)
    return decode(stored)


def encode(acl: Acl) -> bytes:
    grants = [[grant.grantee, grant.permission] for grant in acl.grants]
    return json.dumps([VERSION, acl.owner, grants], separators=(",", ":")).encode()


def decode(stored: bytes) -> Acl:
    version, owner, grants = json.loads(stored)
    if version != VERSION:
        raise ValueError(f"ACL of version {version}")
    return Acl(owner, tuple(Grant(grantee, permission) for grantee, permission in grants))


def is_public(stored: bytes | None) -> bool:
    """Whether an ACL grants anything to all users, or to all authenticated users."""
    if stored is None:
        return False
    return any(grant.grantee in (ALL_USERS, AUTHENTICATED_USERS) for grant in decode(stored).grants)


# --- requests -------------------------------------------------------------------------------------


def dialect_ignores_acls(services: Services) -> bool:
    """Whether the store has a dialect without ACLs."""
    return services.dialect is not None and not services.dialect.has_acls


def has_acl_headers(x: Exchange) -> bool:
    """Whether the headers of a request ask for an ACL. In a dialect without ACLs, they never do."""
    return not ACL_HEADERS.isdisjoint(x.headers) and not dialect_ignores_acls(x.services)


def asks_for_private(x: Exchange) -> bool:
    """Whether the headers have the canned ACL ``private``, which is the default, and no grants."""
    return x.headers.get("x-amz-acl") == "private" and GRANT_HEADERS.keys().isdisjoint(x.headers)


def bucket_acl_from_headers(x: Exchange, owner: str, *, disabled: bool = False) -> bytes | None:
    """The ACL that the headers of a request set for a bucket of ``owner``; ``None``: the default ACL.

    ``disabled``: ACLs are disabled in the bucket.

    Raises S3Error InvalidArgument, InvalidRequest, UnresolvableGrantByEmailAddress,
    InvalidBucketAclWithObjectOwnership.
    """
    if not has_acl_headers(x):
        return None
    if disabled:
        if asks_for_private(x):
            return None
        raise S3Error("InvalidBucketAclWithObjectOwnership")
    return _from_headers(x, owner, lambda name: _canned_bucket(name, owner))


def object_acl_from_headers(x: Exchange, owner: str, bucket: BucketRecord) -> bytes | None:
    """The ACL that the headers of a request set for an object of ``owner``; ``None``: the default ACL.

    Raises S3Error InvalidArgument, InvalidRequest, UnresolvableGrantByEmailAddress.
    """
    if not has_acl_headers(x):
        return None
    return _from_headers(x, owner, lambda name: _canned_object(name, owner, bucket.owner))


def grants_bucket_owner_alone(x: Exchange, bucket: BucketRecord) -> bool:
    """Whether the ACL in the headers gives the bucket's owner full control, and nothing to others."""
    grant_headers = GRANT_HEADERS.keys() & x.headers.keys()
    if "x-amz-acl" in x.headers:
        return not grant_headers and x.headers["x-amz-acl"] == "bucket-owner-full-control"

    header = "x-amz-grant-full-control"
    if grant_headers != {header}:
        return False
    try:
        return set(_grantees(header, x.headers[header], x.services)) == {bucket.owner}
    except S3Error:
        return False


def check_acl_while_disabled(x: Exchange, bucket: BucketRecord) -> None:
    """Reject an upload that sets an ACL although ACLs are disabled.

    The exception is an ACL that gives only the bucket's owner full control, because the object has it anyway.

    Raises S3Error AccessControlListNotSupported.
    """
    if not has_acl_headers(x) or grants_bucket_owner_alone(x, bucket):
        return

    # `private` gives full control to the uploader, so it is accepted only from the bucket's owner.
    account = x.identity.account
    is_bucket_owner = account is not None and account.id == bucket.owner
    if not (is_bucket_owner and asks_for_private(x)):
        raise S3Error("AccessControlListNotSupported")


def _from_headers(x: Exchange, owner: str, canned_acl: Callable[[str], Acl]) -> bytes | None:
    canned_name = x.headers.get("x-amz-acl")
    grants = [
        Grant(grantee, permission)
        for header, permission in GRANT_HEADERS.items()
        if header in x.headers
        for grantee in _grantees(header, x.headers[header], x.services)
    ]

    if canned_name is None:
        acl = Acl(owner, _unique(grants))
    elif grants:
        raise S3Error("InvalidRequest", "Specifying both Canned ACLs and Header Grants is not allowed")
    else:
        acl = canned_acl(canned_name)

    if acl == private(owner):
        return None  # the default ACL is not stored
    return encode(acl)


def _grantees(header: str, value: str, services: Services) -> Iterable[str]:
    """Parse ``id="...", uri="...", emailAddress="..."``."""
    accounts = services.accounts
    any_name = is_lenient(services)
    for item in value.split(","):
        kind, _, name = item.strip().partition("=")
        name = name.strip()
        is_quoted = len(name) > 1 and name[0] == name[-1] and name[0] in "\"'"
        if is_quoted:
            name = name[1:-1]

        match kind.strip():
            case "id":
                yield known_id(name, accounts, "id", any_name=any_name)
            case "uri" | "URI":  # the examples of the AWS CLI use upper case
                yield known_group(name)
            case "emailAddress":
                yield known_email(name, accounts, any_name=any_name)
            case _:
                raise invalid_argument("Argument format not recognized", header, value)


def known_id(
    name: str, accounts: Accounts, argument: str = "CanonicalUser/ID", *, any_name: bool = False
) -> str:
    """Check that an account has this canonical id. Raises S3Error InvalidArgument."""
    if accounts.by_id(name) is not None:
        return name
    if any_name and _INVENTED_ID.fullmatch(name):
        return name
    raise invalid_argument("Invalid id", argument, name)


def known_group(uri: str) -> str:
    """Check the URI of a group. Raises S3Error InvalidArgument."""
    if uri not in GROUPS:
        raise invalid_argument("Invalid group uri", "uri", uri)
    return uri


def known_email(address: str, accounts: Accounts, *, any_name: bool = False) -> str:
    """The canonical id for an e-mail address. Raises S3Error UnresolvableGrantByEmailAddress."""
    account = accounts.by_email(address)
    if account is not None:
        return account.id
    if any_name:
        return hashlib.sha256(f"invented {address}".encode()).hexdigest()
    raise S3Error("UnresolvableGrantByEmailAddress", EmailAddress=address[:1024])


def _unique(grants: Iterable[Grant]) -> tuple[Grant, ...]:
    unique_grants = tuple(dict.fromkeys(grants))
    if len(unique_grants) > MAX_GRANTS:
        raise S3Error("InvalidRequest", f"An ACL can have at most {MAX_GRANTS} grants.")
    return unique_grants


_CANNED = {
    "private": (),
    "public-read": ((ALL_USERS, "READ"),),
    "public-read-write": ((ALL_USERS, "READ"), (ALL_USERS, "WRITE")),
    "authenticated-read": ((AUTHENTICATED_USERS, "READ"),),
    # The grantee is an AWS service, which does not exist here.
    "aws-exec-read": (),
}
"""The grants that each canned ACL adds to the owner's full control."""


def _canned(name: str, owner: str) -> Acl:
    grants = _CANNED.get(name)
    if grants is None:
        raise invalid_argument("Invalid Argument", "x-amz-acl", name)
    extra = (Grant(grantee, permission) for grantee, permission in grants)
    return Acl(owner, (Grant(owner, "FULL_CONTROL"), *extra))


def _canned_bucket(name: str, owner: str) -> Acl:
    if name in ("bucket-owner-read", "bucket-owner-full-control"):
        return private(owner)  # ignored for buckets, as the documentation says
    if name == "log-delivery-write":
        extra = (Grant(LOG_DELIVERY, "WRITE"), Grant(LOG_DELIVERY, "READ_ACP"))
        return Acl(owner, (Grant(owner, "FULL_CONTROL"), *extra))
    return _canned(name, owner)


def _canned_object(name: str, owner: str, bucket_owner: str) -> Acl:
    if name == "bucket-owner-read":
        permission = "READ"
    elif name == "bucket-owner-full-control":
        permission = "FULL_CONTROL"
    else:
        return _canned(name, owner)

    if owner == bucket_owner:
        return private(owner)
    grants = (Grant(owner, "FULL_CONTROL"), Grant(bucket_owner, permission))
    return Acl(owner, _unique(grants))


# --- documents ------------------------------------------------------------------------------------


def to_document(acl: Acl, accounts: Accounts) -> shapes.AccessControlPolicy:
    """The document of an ACL, with the display names of the accounts."""

    def display_name(canonical_id: str) -> str | None:
        account = accounts.by_id(canonical_id)
        return account.display_name if account else None

    def grantee(name: str) -> shapes.Grantee:
        if name in GROUPS:
            return shapes.Grantee(type="Group", uri=name)
        return shapes.Grantee(type="CanonicalUser", id=name, display_name=display_name(name))

    owner = shapes.Owner(id=acl.owner, display_name=display_name(acl.owner))
    grants = tuple(
        shapes.Grant(grantee=grantee(grant.grantee), permission=grant.permission) for grant in acl.grants
    )
    return shapes.AccessControlPolicy(owner=owner, grants=grants)


def from_document(
    document: shapes.AccessControlPolicy, accounts: Accounts, owner: str, *, any_name: bool = False
) -> Acl:
    """The ACL that a document sets for a bucket or object of ``owner``.

    ``any_name``: the grantees need not exist.

    Raises S3Error MalformedACLError, AccessDenied (another owner), InvalidArgument,
    UnresolvableGrantByEmailAddress.
    """
    if document.owner is None or document.grants is None:
        raise S3Error("MalformedACLError")
    if document.owner.id != owner:
        raise access_denied("the ACL in the request names another owner")

    grants = []
    for grant in document.grants:
        if grant.grantee is None or grant.permission not in PERMISSIONS:
            raise S3Error("MalformedACLError")
        grantee = _grantee(grant.grantee, accounts, any_name=any_name)
        grants.append(Grant(grantee, grant.permission))
    return Acl(owner, _unique(grants))


def _grantee(grantee: shapes.Grantee, accounts: Accounts, *, any_name: bool) -> str:
    match grantee.type:
        case "CanonicalUser" if grantee.id is not None:
            return known_id(grantee.id, accounts, any_name=any_name)
        case "Group" if grantee.uri is not None:
            return known_group(grantee.uri)
        case "AmazonCustomerByEmail" if grantee.email_address is not None:
            return known_email(grantee.email_address, accounts, any_name=any_name)
        case _:
            raise S3Error("MalformedACLError")
