"""``bleepstore user remove``: deletes a user with its keys, policies and memberships."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.client.blocking import BlockingClient, Refusal, text
from bleepstore.terminal import add_json_option, print_error, print_outcome

RETURNS = (
    "came from the setting `users`: if it is still listed there, remove it, or the server will recreate it "
    "at the next startup"
)
_PARTS = (
    ("ListAccessKeys", "AccessKeyMetadata", "{*}AccessKeyId", "DeleteAccessKey", "AccessKeyId"),
    ("ListAttachedUserPolicies", "AttachedPolicies", "{*}PolicyArn", "DetachUserPolicy", "PolicyArn"),
    ("ListUserPolicies", "PolicyNames", "", "DeleteUserPolicy", "PolicyName"),
    ("ListGroupsForUser", "Groups", "{*}GroupName", "RemoveUserFromGroup", "GroupName"),
)
"""IAM deletes only users without keys, policies and groups. These actions list and remove them."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME")
    add_json_option(parser)


def run(server: BlockingClient, options: Namespace) -> None:
    configured = configured_keys(server, options.name)
    remove_user(server, options.name)
    if configured:
        print_error(f"{options.name} {RETURNS}")
    print_outcome({"user": options.name, "change": "removed"}, as_json=options.json)


def configured_keys(server: BlockingClient, name: str) -> list[str]:
    """The access keys that a user has from the setting ``users``; none if the caller may not list keys."""
    try:
        keys = server.iam_members("ListAccessKeys", "AccessKeyMetadata", UserName=name)
    except Refusal:
        return []
    return [text(key, "{*}AccessKeyId") for key in keys if text(key, "{*}Configured")]


def remove_user(server: BlockingClient, name: str) -> None:
    for listing, element, path, removal, parameter in _PARTS:
        for part in server.iam_members(listing, element, UserName=name):
            server.iam(removal, UserName=name, **{parameter: text(part, path) if path else part.text or ""})
    server.iam("DeleteUser", UserName=name)
