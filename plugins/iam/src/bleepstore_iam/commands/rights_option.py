"""``--rights`` and ``--policy``: the policies of a user, a key or a session."""

from __future__ import annotations

import json
import re
from argparse import ArgumentParser
from collections.abc import Sequence
from typing import Any

from bleepstore.auth.users.built_in_policies import (
    MANAGED,
    MANAGED_ARN,
    RIGHTS,
    bucket_and_folder,
    call_to_grant,
    document,
    statements,
)
from bleepstore.cli.text_files import STANDARD_INPUT, read_text
from bleepstore.client.blocking import BlockingClient, text
from bleepstore.terminal import CommandFailed, print_error
from bleepstore.user_input.bucket_addresses import SCHEME

RIGHTS_HELP = (
    f"comma-separated: {', '.join(RIGHTS)} for all buckets, or for one bucket (read-write:lake) or a folder "
    "(read-write:lake/raw/)"
)


def add_rights_option(parser: Any, help_: str) -> None:
    """Add ``--rights`` to a parser, or to a group of its options."""
    parser.add_argument("--rights", type=split_rights, default=[], help=help_)


def add_limit_options(parser: ArgumentParser, subject: str, more: str = "") -> None:
    limits = parser.add_mutually_exclusive_group()
    add_rights_option(limits, f"limit the {subject} to these permissions, {RIGHTS_HELP}{more}")
    limits.add_argument(
        "--policy", metavar="FILE", help=f"limit the {subject} to the policy in this JSON file"
    )


def split_rights(value: str) -> list[str]:
    """Split at commas. A comma in the name of a folder follows a backslash."""
    return [_without_scheme(item.replace("\\,", ",")) for item in re.split(r"(?<!\\),", value)]


def _without_scheme(rights: str) -> str:
    """Turn ``read-only:s3://lake`` into ``read-only:lake``."""
    name, colon, place = rights.partition(":")
    return name + colon + place.removeprefix(SCHEME)


def _parsed(rights: str) -> tuple[str, str]:
    """The name and the place in ``read-only:lake/raw/``. Raises CommandFailed."""
    name, colon, place = rights.partition(":")
    try:
        if colon:
            bucket_and_folder(place)
        statements(name, place)
    except ValueError as error:
        raise _unknown(rights, f" ({error})" if name in RIGHTS else "") from None
    return name, place


def _unknown(rights: str, cause: str = "") -> CommandFailed:
    return CommandFailed(
        f"--rights {rights}: expected one of {', '.join(RIGHTS)} (optionally followed by :BUCKET or "
        f":BUCKET/FOLDER/), or the name of a managed policy{cause}"
    )


def grant_call(server: BlockingClient, rights: str) -> tuple[str, dict[str, str]]:
    """The IAM action and parameters that give a user these rights. Raises CommandFailed."""
    arn = managed_arn(server, rights)
    if arn is not None:
        return "AttachUserPolicy", {"PolicyArn": arn}
    return call_to_grant(*_parsed(rights))


def managed_arn(server: BlockingClient, rights: str) -> str | None:
    """The ARN of the managed policy that ``rights`` names, or ``None`` if it names a bucket or a folder.

    A built-in policy has precedence over a custom policy with the same name.
    """
    if ":" in rights:
        return rights if rights.startswith("arn:") else None
    if MANAGED_ARN + rights in MANAGED:
        return MANAGED_ARN + rights
    for policy in server.iam_members("ListPolicies", "Policies", Scope="Local"):
        if text(policy, "{*}PolicyName") == rights:
            return text(policy, "{*}Arn")
    raise _unknown(rights, " (write \\, for a comma in a folder)" if "/" in rights else "")


def limiting_policy(rights: Sequence[str], file: str | None) -> str | None:
    """The policy of a key or a session, if it has one. Raises CommandFailed, OSError."""
    if file is None:
        if not rights:
            return None
        allowed = []
        for grant in rights:
            name, place = _parsed(grant)
            allowed += statements(name, place)
        return document(*allowed)

    # Standard input is for the secret key.
    policy = read_text(f"./{file}" if file == STANDARD_INPUT else file)
    try:
        json.loads(policy.strip())
    except (ValueError, RecursionError) as error:
        raise CommandFailed(f"{file} is not a valid JSON policy: {error}") from None
    _note_mistakes(file, policy)
    return policy.strip()


def _note_mistakes(file: str, policy: str) -> None:
    from bleepstore.auth.policies.policy_mistakes import policy_mistakes
    from bleepstore.config.parsing.file import json_lines
    from bleepstore.config.user_checks import policy_fault  # it imports most of IAM

    if not policy_fault(policy.strip()):  # the server reports an invalid policy
        lines = json_lines(policy)
        for at, mistake in policy_mistakes(json.loads(policy.strip())):
            print_error(f"{file}:{lines[at]}: {mistake}")
