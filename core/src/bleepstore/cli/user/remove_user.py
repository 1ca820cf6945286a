"""``bleepstore user remove``: deletes a user with its keys, policies and memberships."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.client.blocking import BlockingClient, text

_PARTS = (
    ("ListAccessKeys", "AccessKeyMetadata", "{*}AccessKeyId", "DeleteAccessKey", "AccessKeyId"),
    ("ListAttachedUserPolicies", "AttachedPolicies", "{*}PolicyArn", "DetachUserPolicy", "PolicyArn"),
    ("ListUserPolicies", "PolicyNames", "", "DeleteUserPolicy", "PolicyName"),
    ("ListGroupsForUser", "Groups", "{*}GroupName", "RemoveUserFromGroup", "GroupName"),
)
"""IAM deletes only users without keys, policies and groups. These actions list and remove them."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME")


def run(server: BlockingClient, options: Namespace) -> None:
    remove_user(server, options.name)


def remove_user(server: BlockingClient, name: str) -> None:
    for listing, element, path, removal, parameter in _PARTS:
        for part in server.iam_members(listing, element, UserName=name):
            server.iam(removal, UserName=name, **{parameter: text(part, path) if path else part.text or ""})
    server.iam("DeleteUser", UserName=name)
