"""``bleepstore user``: manages users of a running server through its IAM API, and requests sessions.

The AWS CLI can do most of this, but needs up to four commands for one of these.
"""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.terminal import DONE

from bleepstore_iam.commands import add_user, list_users, remove_user, user_key, user_session

_ACTIONS = (
    ("add", "create a user and print its credentials", add_user),
    ("list", "list users with their permissions and access keys", list_users),
    ("remove", "delete a user and its access keys", remove_user),
    ("key", "create and print a new access key for a user", user_key),
    ("session", "print temporary credentials with all or some of the caller's permissions", user_session),
)


def configure(parser: ArgumentParser) -> None:
    actions = parser.add_subparsers(metavar="ACTION", required=True)
    for name, help_, module in _ACTIONS:
        action = actions.add_parser(name, help=help_)
        module.configure(action)
        add_server_options(action)
        action.set_defaults(act=module.run)


def run(options: Namespace) -> int:
    with admin_client(options) as server:
        options.act(server, options)
    return DONE
