"""The plugin ``iam``. Every server imports this module, and the others at the first request to IAM."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.app.feature import lazy
from bleepstore.auth.users.iam_api import IamApi, IamTransaction
from bleepstore.exchange import Exchange
from bleepstore.plugin import API_VERSION, CommandSpec, hookimpl


def _begin(x: Exchange) -> IamTransaction:
    from bleepstore_iam.call_transaction import Transaction

    return Transaction(x)


class IamPlugin:
    name = "iam"
    requires_api = API_VERSION
    api = IamApi(
        answer=lazy("bleepstore_iam.query_service.answer"),
        begin=_begin,
        retry_on_conflict=lazy("bleepstore_iam.query_service.retry_on_conflict"),
    )
    commands = (
        CommandSpec(
            name="user",
            help="manage users and access keys on a running server, or get temporary credentials",
            module="bleepstore_iam.commands",
            group="Users and encryption",
            examples=(
                "bleepstore user add kim --rights read-write:photos  # prints the user's first access key",
                "bleepstore user list",
                "bleepstore user key kim --expires 30d  # an additional key",
                "bleepstore user session --rights read-only:photos --for 1h  # temporary credentials",
                "bleepstore user remove kim",
            ),
        ),
    )

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        return self.commands


plugin = IamPlugin()
