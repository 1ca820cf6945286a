"""The properties of an object as condition keys, for writes that do not have them in their headers.

Renames and undos keep the properties of an object, and the server chooses those of reports and logs. Policies
decide about these writes as about an upload that sets the same properties.
"""

from __future__ import annotations

from urllib.parse import parse_qsl

from bleepstore.auth.policies import acl
from bleepstore.auth.policies.conditions.condition_keys import OF_PROPERTIES
from bleepstore.auth.policy_terms import request_tag_facts
from bleepstore.metadata import Attributes
from bleepstore.metadata.encryption import SSE_C, SSE_S3

_SSE = "s3:x-amz-server-side-encryption"
_REDIRECT = "x-amz-website-redirect-location"


def upload_facts(attributes: Attributes, tags: bytes | None = None) -> dict[str, str | None]:
    """The ``Access.facts`` of an upload with these properties, and without an ACL and a lock."""
    facts = dict[str, str | None].fromkeys(OF_PROPERTIES)
    facts[f"s3:{_REDIRECT}"] = attributes.headers.get(_REDIRECT)
    facts["s3:x-amz-storage-class"] = attributes.storage_class
    encryption = attributes.encryption
    if encryption is not None and encryption.algorithm == SSE_C:
        facts[f"{_SSE}-customer-algorithm"] = SSE_S3
    elif encryption is not None:
        facts |= {_SSE: encryption.algorithm, f"{_SSE}-aws-kms-key-id": encryption.kms_key or None}
    if tags is not None:
        facts |= request_tag_facts(dict(parse_qsl(tags.decode(), keep_blank_values=True)))
    return facts


def acl_facts(stored: bytes | None, owner: str, bucket_owner: str) -> dict[str, str | None]:
    """The ACL of an object as grant headers, and as a canned ACL if it includes the grants of one."""
    grants = [grant for grant in acl.effective(stored, owner).grants if grant.grantee != owner]
    facts: dict[str, str | None] = {}
    for header, permission in acl.GRANT_HEADERS.items():
        grantees = [grant.grantee for grant in grants if grant.permission == permission]
        values = [f'{"uri" if grantee in acl.GROUPS else "id"}="{grantee}"' for grantee in grantees]
        facts[f"s3:{header}"] = ",".join(values) or None
    canned = {
        "public-read-write": (acl.ALL_USERS, "WRITE"),
        "public-read": (acl.ALL_USERS, "READ"),
        "authenticated-read": (acl.AUTHENTICATED_USERS, "READ"),
        "bucket-owner-full-control": (bucket_owner, "FULL_CONTROL"),
        "bucket-owner-read": (bucket_owner, "READ"),
    }
    granted = {(grant.grantee, grant.permission) for grant in grants}
    # Full control includes reading. An object has no canned ACL for it.
    granted |= {(grantee, "READ") for grantee, permission in granted if permission == "FULL_CONTROL"}
    facts["s3:x-amz-acl"] = next((name for name, grant in canned.items() if grant in granted), None)
    return facts
