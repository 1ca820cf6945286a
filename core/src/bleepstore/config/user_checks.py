"""Checks the settings ``users``, ``groups`` and ``policies`` by the rules and limits of IAM.

As in :mod:`.user_entries`, the messages do not quote values that could be a part of a secret key.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from datetime import UTC, datetime
from typing import NamedTuple

from bleepstore.auth import iam_rules
from bleepstore.auth.iam_rules import NAME
from bleepstore.auth.policies.user_policy import check_user_policy
from bleepstore.auth.users.built_in_policies import MANAGED, MANAGED_ARN, RIGHTS, call_to_grant
from bleepstore.auth.users.chosen_keys import check_access_key, check_secret_key
from bleepstore.config.parsing.file import KeyPath, dotted
from bleepstore.config.parsing.setting_values import nearest
from bleepstore.errors import S3Error
from bleepstore.settings import AccessKeySettings, ConfigError, GroupSettings, IamUserSettings, Settings

INLINE_POLICY = "configuration"
"""Name of the inline policy with the setting ``policy`` of a user or a group."""
NAME_RULE = "a name must have 1 to 128 letters, digits and _ + = , . @ -"


class Grants(NamedTuple):
    """The policies that the settings ``rights`` and ``policy`` give to a user or a group."""

    inline: dict[str, str]
    """Documents by name."""
    managed: list[str]
    """The ARNs of built-in policies, and the names of those in ``policies``."""


class _Invalid(ValueError):
    def __init__(self, at: KeyPath, text: str) -> None:
        super().__init__(text)
        self.at = at


def check_users(settings: Settings, where: Callable[..., str]) -> None:
    """Check users, groups and policies. ``where`` locates a setting. Raises ConfigError."""
    try:
        _check_names(settings)
        _check_keys(settings)
        for name, document in settings.policies.items():
            if MANAGED_ARN + name in MANAGED:
                raise _Invalid(("policies", name), "a built-in policy has this name; choose another one")
            _check_policy(document, ("policies", name), iam_rules.MAX_MANAGED_POLICY)
        for name, group in settings.groups.items():
            _check_rights(group, ("groups", name), settings)
        for n, user in enumerate(settings.users):
            _check_rights(user, ("users", f"[{n}]"), settings)
            for m, name in enumerate(user.groups):
                if name not in settings.groups:
                    text = f"the setting `groups` has no group with this name{nearest(name, settings.groups)}"
                    raise _Invalid(("users", f"[{n}]", "groups", f"[{m}]"), text)
    except _Invalid as error:
        raise ConfigError(f"{where(*error.at)}: {error}") from None


def policy_fault(document: str) -> str:
    """Why a policy is invalid, or ``""``."""
    try:
        check_user_policy(document)
    except S3Error as error:
        return f"invalid policy: {error.message}"
    except UnicodeEncodeError:
        return "invalid policy: it must be valid UTF-8"
    return ""


def grants_of(holder: IamUserSettings | GroupSettings, policies: Collection[str]) -> Grants:
    """Convert the settings ``rights`` and ``policy`` to policies. Raises ValueError.

    ``policies`` has the names in the setting ``policies``.
    """
    grants = Grants({INLINE_POLICY: holder.policy} if holder.policy else {}, [])
    for n, rights in enumerate(holder.rights):
        name, colon, target = rights.partition(":")
        at = ("rights", f"[{n}]")
        if arn := next((arn for arn in (rights, MANAGED_ARN + rights) if arn in MANAGED), None):
            grants.managed.append(arn)
        elif rights in policies:
            grants.managed.append(rights)
        elif name in RIGHTS and colon:
            try:
                parameters = call_to_grant(name, target)[1]
                grants.inline[parameters["PolicyName"]] = parameters["PolicyDocument"]
            except (ValueError, KeyError):
                text = f"expected a bucket or a folder after {name}:, such as lake or lake/raw/"
                raise _Invalid(at, text) from None
        else:
            text = (
                f"expected one of {', '.join(RIGHTS)} (optionally followed by :BUCKET), "
                "or the name of a policy in `policies`"
            )
            raise _Invalid(at, text + nearest(name, [*RIGHTS, *policies]))
    return grants


def expiry_of(key: AccessKeySettings) -> int | None:
    """The key's expiry in milliseconds since 1970. A time without a zone is in UTC. Raises ValueError."""
    if not key.expires:
        return None
    time = datetime.fromisoformat(key.expires)
    if time.year <= 1970:
        raise ValueError("too early")
    return int((time if time.tzinfo else time.replace(tzinfo=UTC)).timestamp()) * 1000


def _names(settings: Settings) -> Iterator[tuple[KeyPath, str]]:
    yield from ((("policies", name), name) for name in settings.policies)
    yield from ((("groups", name), name) for name in settings.groups)
    for n, user in enumerate(settings.users):
        yield ("users", f"[{n}]", "name" if user.name else "access_key"), user.user_name


def _check_names(settings: Settings) -> None:
    # IAM shows the accounts as users, and ignores the case of names.
    taken = {
        ("users", account.access_key.lower()): f"the account auth.users[{n}]"
        for n, account in enumerate(settings.auth.users)
    }
    for at, name in _names(settings):
        if not NAME.fullmatch(name):
            if at[0] != "users" or at[-1] == "name":
                raise _Invalid(at, NAME_RULE)
            _check_rule(at, check_access_key, name)
            raise _Invalid(at, f"cannot be the user name, because {NAME_RULE}; set `name` too")
        other = taken.setdefault((at[0], name.lower()), dotted(at[:2]))
        if other != dotted(at[:2]):
            raise _Invalid(at, f"the name {name} is already used by {other}")


def _check_rule(at: KeyPath, check: Callable[..., None], value: object) -> None:
    try:
        check(value)
    except ValueError as error:
        raise _Invalid(at, f"the {error}") from None


def _check_keys(settings: Settings) -> None:
    taken = {
        account.access_key: f"the account auth.users[{n}]" for n, account in enumerate(settings.auth.users)
    }
    taken[settings.auth.access_key] = "the root account"
    for n, user in enumerate(settings.users):
        entry = ("users", f"[{n}]")
        if len(user.key_pairs) > iam_rules.MAX_ADDED_KEYS:
            raise _Invalid((*entry, "keys"), f"a user can have at most {iam_rules.MAX_ADDED_KEYS} keys")
        if sum(len(key.policy or "") for key in user.keys) > iam_rules.MAX_KEY_POLICIES:
            text = f"their policies can total at most {iam_rules.MAX_KEY_POLICIES} characters"
            raise _Invalid((*entry, "keys"), text)
        for m, key in enumerate(user.key_pairs):
            at = (*entry, "keys", f"[{m - 1}]") if m else entry
            _check_key(key, at)
            other = taken.setdefault(key.access_key, dotted(at))
            if other != dotted(at):
                raise _Invalid((*at, "access_key"), f"{key.access_key!r} is already used by {other}")


def _check_key(key: AccessKeySettings, at: KeyPath) -> None:
    _check_rule((*at, "access_key"), check_access_key, key.access_key)
    secret_at = (*at, "secret_key_file" if key.secret_key_file else "secret_key")
    _check_rule(secret_at, check_secret_key, key.secret_key)
    try:
        expiry_of(key)
    except ValueError:
        raise _Invalid((*at, "expires"), "expected a time such as 2030-01-31T12:00:00Z") from None
    if key.policy:
        _check_policy(key.policy, (*at, "policy"), iam_rules.MAX_MANAGED_POLICY)


def _check_policy(document: str, at: KeyPath, limit: int) -> None:
    if sum(map(len, document.split())) > limit:
        raise _Invalid(at, f"the policy may have at most {limit} characters excluding whitespace")
    if fault := policy_fault(document):
        raise _Invalid(at, fault)


def _check_rights(holder: IamUserSettings | GroupSettings, at: KeyPath, settings: Settings) -> None:
    if holder.policy:
        _check_policy(holder.policy, (*at, "policy"), iam_rules.MAX_INLINE_POLICIES)
    try:
        grants = grants_of(holder, settings.policies)
    except _Invalid as error:
        raise _Invalid((*at, *error.at), str(error)) from None
    if sum(map(len, grants.inline.values())) > iam_rules.MAX_INLINE_POLICIES:
        text = (
            f"the policies for `rights` and `policy` together exceed {iam_rules.MAX_INLINE_POLICIES} "
            "characters; move some of them to a group"
        )
        raise _Invalid(at, text)
    if len(set(grants.managed)) > iam_rules.MAX_ATTACHED:
        raise _Invalid((*at, "rights"), f"expected at most {iam_rules.MAX_ATTACHED} managed policies")
