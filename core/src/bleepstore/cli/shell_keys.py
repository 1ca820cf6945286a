"""Finds the keys with which the AWS CLI would sign in this shell."""

from __future__ import annotations

import os
from typing import NamedTuple

from bleepstore.cli.chosen_server import ChosenServer
from bleepstore.config.aws_shell import profile_name, read_profile
from bleepstore.secret import Secret
from bleepstore.terminal import CommandFailed


class ShellKeys(NamedTuple):
    access_key: str
    secret_key: Secret
    token: Secret | None
    region: str
    are_for_server: bool
    """Whether the shell's endpoint or the profile's is the chosen server."""


def shell_keys(server: ChosenServer) -> ShellKeys | None:
    """The keys in the variables, or else in the profile. Raises CommandFailed, ConfigError."""
    region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION", "")
    access_key = os.environ.get("AWS_ACCESS_KEY_ID", "").strip()
    secret_key = os.environ.get("AWS_SECRET_ACCESS_KEY", "").strip()
    if access_key and secret_key:
        token = _token(os.environ.get("AWS_SESSION_TOKEN", ""))
        return ShellKeys(access_key, Secret(secret_key), token, region, server.is_shell_endpoint)
    if access_key and server.is_shell_endpoint:
        raise CommandFailed("AWS_ACCESS_KEY_ID is set: set AWS_SECRET_ACCESS_KEY too")

    # Every shell has the default profile, so it counts only together with the shell's endpoint.
    name = profile_name()
    if name != (os.environ.get("AWS_DEFAULT_PROFILE") or name):  # the SDKs disagree about which one counts
        raise CommandFailed("AWS_PROFILE and AWS_DEFAULT_PROFILE name different profiles: unset one")
    if not name and not server.is_shell_endpoint:
        return None

    profile = read_profile(name or "default")
    if profile is None:
        if name:
            raise CommandFailed(f"the profile {name} does not exist: correct AWS_PROFILE, or pass --config")
        return None

    are_for_server = server.is_shell_endpoint or server.has_address(profile.get("endpoint_url", ""))
    access_key = profile.get("aws_access_key_id", "")
    secret_key = profile.get("aws_secret_access_key", "")
    if access_key and secret_key and "role_arn" not in profile:
        token = _token(profile.get("aws_session_token", ""))
        region = region or profile.get("region", "")
        return ShellKeys(access_key, Secret(secret_key), token, region, are_for_server)

    gets_keys_elsewhere = "role_arn" in profile or "credential_process" in profile
    if are_for_server and (name or gets_keys_elsewhere):
        raise CommandFailed(
            f"the profile {name or 'default'} (AWS_PROFILE) has no stored keys: set the variables that "
            "`aws configure export-credentials --format env` prints, or pass --config"
        )
    return None


def _token(text: str) -> Secret | None:
    return Secret(text.strip()) if text.strip() else None
