"""The actions that reading a version needs with the dialect. The results are those of the real MinIO."""

import json
from types import SimpleNamespace

import pytest
from bleepstore.access import Account, AclRight, Decision, Identity, Permission, Scope
from bleepstore.auth.policies.user_policy import read_user_policy
from bleepstore.exchange import Access
from bleepstore_minio_compat.dialect.rules import MinioDialect

from tests.features.from_minio.setup_scripts import allow, deny, document

OBJECT = "s3:GetObject"
VERSION = "s3:GetObjectVersion"
ATTRIBUTES = "s3:GetObjectVersionAttributes"
NEEDED_AT_AWS = {"GetObject": [VERSION], "GetObjectAttributes": [ATTRIBUTES, VERSION]}
EVERYTHING = allow("s3:*", "*")


def is_allowed(operation: str, statements: list[dict]) -> bool:
    dialect = MinioDialect()
    policy = read_user_policy(json.dumps(document(*statements)), "ann", dialect=dialect)
    access = Access(
        identity=Identity(account=Account(id="first", display_name="root")),
        permission=Permission(action=f"s3:{operation}", right=AclRight.READ, on=Scope.OBJECT),
        exchange=SimpleNamespace(services=SimpleNamespace(dialect=dialect)),
    )
    needed, related = dialect.required_actions(operation, NEEDED_AT_AWS[operation], [])
    return policy.decide(access, needed, related, resource="arn:aws:s3:::data/key") is Decision.ALLOW


@pytest.mark.parametrize(
    ("statements", "operations"),
    [
        ([allow(f"{OBJECT} {ATTRIBUTES}", "*")], ["GetObject"]),
        ([allow(f"{VERSION} {ATTRIBUTES}", "*")], ["GetObject", "GetObjectAttributes"]),
        ([allow(VERSION, "*")], ["GetObject"]),
        ([allow(ATTRIBUTES, "*")], []),
        ([EVERYTHING, deny(VERSION, "*")], []),
        ([EVERYTHING, deny(ATTRIBUTES, "*")], ["GetObject"]),
    ],
)
def test_get_object_allows_the_content_of_a_version_but_not_its_attributes(statements, operations):
    assert [operation for operation in NEEDED_AT_AWS if is_allowed(operation, statements)] == operations
