"""``bleepstore user remove``: deletes a user with its keys, policies and memberships."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from typing import NamedTuple

from bleepstore.client.blocking import BlockingClient, Refusal, text
from bleepstore.terminal import add_json_option, print_error, print_outcome

RETURNS = (
    "came from the setting `users`: if it is still listed there, remove it, or the server will recreate it "
    "at the next startup"
)


class _Part(NamedTuple):
    """How one kind of a user's parts is listed and removed."""

    list_action: str
    list_element: str
    id_path: str
    """The path of the id in a member of the list. Empty if the member's text is the id."""
    remove_action: str
    id_parameter: str


_PARTS = (
    _Part("ListAccessKeys", "AccessKeyMetadata", "{*}AccessKeyId", "DeleteAccessKey", "AccessKeyId"),
    _Part("ListAttachedUserPolicies", "AttachedPolicies", "{*}PolicyArn", "DetachUserPolicy", "PolicyArn"),
    _Part("ListUserPolicies", "PolicyNames", "", "DeleteUserPolicy", "PolicyName"),
    _Part("ListGroupsForUser", "Groups", "{*}GroupName", "RemoveUserFromGroup", "GroupName"),
)
"""IAM deletes only users without keys, policies and groups. These actions list and remove them."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME")
    add_json_option(parser)


def run(server: BlockingClient, options: Namespace) -> None:
    configured = configured_keys(server, options.name)  # first, because the removal deletes the keys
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
    for part in _PARTS:
        for member in server.iam_members(part.list_action, part.list_element, UserName=name):
            member_id = text(member, part.id_path) if part.id_path else member.text
            server.iam(part.remove_action, UserName=name, **{part.id_parameter: member_id or ""})
    server.iam("DeleteUser", UserName=name)
