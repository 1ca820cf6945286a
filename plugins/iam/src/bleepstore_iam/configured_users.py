"""Shows the accounts of ``auth.users`` together with the users.

They have the path ``/configuration/``, the access key as their name, and the ARN of their account. IAM cannot
change them, only the configuration.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from bleepstore.access import Account
from bleepstore.auth.users.iam_records import KeyRecord, UserRecord
from bleepstore.exchange import Services

PATH = "/configuration/"


@dataclass(slots=True, kw_only=True)
class ConfiguredUser(UserRecord):
    number: str
    """Number of its account."""

    def arn(self, account: str) -> str:
        """The ARN of its own account, by which bucket policies can name it."""
        return f"arn:aws:iam::{self.number}:root"


def configured_users(services: Services) -> Iterable[ConfiguredUser]:
    for user in services.settings.auth.users:
        pair = services.accounts.credentials(user.access_key)
        assert pair is not None
        yield _configured(user.access_key, pair[0], id=pair[0].id, path=PATH)


def is_listed(name: str, entries: Iterable[str]) -> bool:
    """Whether the setting ``groups`` or ``policies`` has an entry. Names ignore case."""
    return any(name.lower() == entry.lower() for entry in entries)


def first_account(services: Services) -> ConfiguredUser:
    """The first account, for its own calls without a user name. Lists of users do not include it."""
    account = services.accounts.first
    return _configured(services.settings.auth.access_key, account, id=account.number, path="/")


def _configured(access_key: str, account: Account, *, id: str, path: str) -> ConfiguredUser:
    key = KeyRecord(id=access_key, created=0, salt="", made_from="")
    return ConfiguredUser(name=access_key, id=id, created=0, path=path, keys=[key], number=account.number)
