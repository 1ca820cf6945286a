"""The permissions with which ListBucketRights asks are those of the operations of S3."""

from dataclasses import replace

from bleepstore.auth.policies.actions import OF_VERSIONS
from bleepstore_admin.calls.allowed_change_calls import CHANGES, PROPERTY_CHANGES
from built_in_operations import ROWS


def test_permissions_of_changes_are_those_of_the_operations():
    permissions = {row.permission for row in ROWS}
    permissions |= {replace(one, action=OF_VERSIONS.get(one.action, one.action)) for one in permissions}
    assert [one for one in CHANGES if one not in permissions] == []
    assert {one.action for one in PROPERTY_CHANGES} <= {one.action for one in permissions}
