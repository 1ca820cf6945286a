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
from bleepstore.config.parsing.mistakes import Reporter
from bleepstore.config.parsing.setting_values import nearest
from bleepstore.errors import S3Error
from bleepstore.settings import AccessKeySettings, GroupSettings, IamUserSettings, Settings

INLINE_POLICY = "configuration"
"""Name of the inline policy with the setting ``policy`` of a user or a group."""
NAME_RULE = "a name must have 1 to 128 letters, digits and _ + = , . @ -"


class Grants(NamedTuple):
    """The policies that the settings ``rights`` and ``policy`` give to a user or a group."""

    inline: dict[str, str]
    """Documents by name."""
    managed: list[str]
    """The ARNs of built-in policies, and the names of those in ``policies``."""


def check_users(settings: Settings, report: Reporter) -> None:
    """Check users, groups and policies."""
    _check_names(settings, report)
    _check_keys(settings, report)
    for name, document in settings.policies.items():
        if MANAGED_ARN + name in MANAGED:
            report(("policies", name), "a built-in policy has this name; choose another one")
        _check_policy(document, ("policies", name), iam_rules.MAX_MANAGED_POLICY, report)
    for name, group in settings.groups.items():
        _check_rights(group, ("groups", name), settings, report)
    for n, user in enumerate(settings.users):
        _check_rights(user, ("users", f"[{n}]"), settings, report)
        for m, name in enumerate(user.groups):
            if name not in settings.groups:
                text = f"the setting `groups` has no group with this name{nearest(name, settings.groups)}"
                report(("users", f"[{n}]", "groups", f"[{m}]"), text, ("groups", name))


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
    for rights in holder.rights:
        name, colon, target = rights.partition(":")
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
                raise ValueError(text) from None
        else:
            text = (
                f"expected one of {', '.join(RIGHTS)} (optionally followed by :BUCKET), "
                "or the name of a policy in `policies`"
            )
            raise ValueError(text + nearest(name, [*RIGHTS, *policies]))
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


def _written(at: KeyPath, report: Reporter) -> str:
    return dotted(report.mistakes.as_written(at))


def _accounts(settings: Settings, report: Reporter) -> Iterator[tuple[str, str]]:
    """The access key of each account in ``auth.users``, and its name in messages."""
    for n, account in enumerate(settings.auth.users):
        yield account.access_key, f"the account {_written(('auth', 'users', f'[{n}]'), report)}"


def _check_names(settings: Settings, report: Reporter) -> None:
    # IAM shows the accounts as users, and ignores the case of names.
    taken = {("users", key.lower()): account for key, account in _accounts(settings, report)}
    for at, name in _names(settings):
        entry = _written(at[:2], report)
        is_access_key = at[0] == "users" and at[-1] != "name"
        causes = [(*at[:2], "name")] if is_access_key else []
        if NAME.fullmatch(name):
            other = taken.setdefault((at[0], name.lower()), entry)
            if other != entry:
                report(at, f"the name {name} is already used by {other}", *causes)
        elif is_access_key:
            _check_rule(at, check_access_key, name, report)
            report(at, f"cannot be the user name, because {NAME_RULE}; set `name` too", *causes)
        else:
            report(at, NAME_RULE)


def _check_rule(at: KeyPath, check: Callable[..., None], value: object, report: Reporter) -> None:
    try:
        check(value)
    except ValueError as error:
        report(at, f"the {error}")


def _check_keys(settings: Settings, report: Reporter) -> None:
    taken = dict(_accounts(settings, report))
    taken[settings.auth.access_key] = "the root account"
    for n, user in enumerate(settings.users):
        entry = ("users", f"[{n}]")
        if len(user.key_pairs) > iam_rules.MAX_ADDED_KEYS:
            report((*entry, "keys"), f"a user can have at most {iam_rules.MAX_ADDED_KEYS} keys")
        if sum(len(key.policy or "") for key in user.keys) > iam_rules.MAX_KEY_POLICIES:
            text = f"their policies can total at most {iam_rules.MAX_KEY_POLICIES} characters"
            report((*entry, "keys"), text)
        for m, key in enumerate(user.key_pairs):
            at = (*entry, "keys", f"[{m - 1}]") if m else entry
            _check_key(key, at, report)
            owner = _written(at, report)
            other = taken.setdefault(key.access_key, owner)
            if other != owner:
                report((*at, "access_key"), f"{key.access_key!r} is already used by {other}")


def _check_key(key: AccessKeySettings, at: KeyPath, report: Reporter) -> None:
    _check_rule((*at, "access_key"), check_access_key, key.access_key, report)
    secret_at = (*at, "secret_key_file" if key.secret_key_file else "secret_key")
    _check_rule(secret_at, check_secret_key, key.secret_key, report)
    try:
        expiry_of(key)
    except ValueError:
        report((*at, "expires"), "expected a time such as 2030-01-31T12:00:00Z")
    if key.policy:
        _check_policy(key.policy, (*at, "policy"), iam_rules.MAX_MANAGED_POLICY, report)


def _check_policy(document: str, at: KeyPath, limit: int, report: Reporter) -> None:
    if sum(map(len, document.split())) > limit:
        report(at, f"the policy may have at most {limit} characters excluding whitespace")
    elif fault := policy_fault(document):
        report(at, fault)


def _check_rights(
    holder: IamUserSettings | GroupSettings, at: KeyPath, settings: Settings, report: Reporter
) -> None:
    if holder.policy:
        _check_policy(holder.policy, (*at, "policy"), iam_rules.MAX_INLINE_POLICIES, report)
    grants = Grants({}, [])
    for n, right in enumerate(holder.rights):
        try:
            granted = grants_of(GroupSettings(rights=(right,)), settings.policies)
        except ValueError as error:
            report((*at, "rights", f"[{n}]"), str(error), ("policies", right))
        else:
            grants.inline.update(granted.inline)
            grants.managed.extend(granted.managed)
    if len(holder.policy or "") + sum(map(len, grants.inline.values())) > iam_rules.MAX_INLINE_POLICIES:
        text = (
            f"the policies for `rights` and `policy` together exceed {iam_rules.MAX_INLINE_POLICIES} "
            "characters; move some of them to a group"
        )
        report(at, text, (*at, "policy"))
    if len(set(grants.managed)) > iam_rules.MAX_ATTACHED:
        report((*at, "rights"), f"expected at most {iam_rules.MAX_ATTACHED} managed policies")
