"""``mc alias set``. Scripts repeat it until the server answers and accepts the keys."""

from __future__ import annotations

from bleepstore.client import Client, ClientError
from bleepstore.secret import Secret

from bleepstore_minio_compat.mc.aliases import NAME, URL, Alias, Aliases
from bleepstore_minio_compat.mc.invocation import Invocation
from bleepstore_minio_compat.mc.messages import Failure, Output
from bleepstore_minio_compat.mc.targets import Target

BUILT_VALUES = {"api": ("Signature V4", "s3v4"), "path": ("path style", "auto", "on")}
"""What each option is fixed to, and the values that ask for this. Other values cause only a note."""


def set_alias(invocation: Invocation, output: Output) -> None:
    """Store an alias. The command does not call the server if ``--api`` is given, like ``mc``."""
    name, url, access_key, secret_key, *_ = [*invocation.arguments, "", ""]
    name, options = name.removesuffix("/"), invocation.options
    if not NAME.fullmatch(name):
        raise Failure("Invalid alias.", "Expected a letter followed by letters, digits, '-' and '_'.")
    if not URL.fullmatch(url):
        raise Failure("Invalid URL.", "Expected scheme://host[:port] with the scheme http or https.")
    if access_key and not secret_key:
        raise Failure("Invalid secret key.", "Pass it after the access key: prompting is not supported.")
    for option, (meaning, *values) in BUILT_VALUES.items():
        if options.get(option, values[0]).lower() not in values:
            output.note(f"The option --{option} is ignored: requests always use {meaning}.")
    alias = Alias(url, access_key, Secret(secret_key))
    if "api" not in options:
        Target(alias, options).call(
            _check_keys, "Unable to initialize new alias from the provided credentials."
        )
    Aliases(options).set(name, alias)
    output.result(f"Added `{name}` successfully.", alias=name, URL=url, accessKey=access_key, api="s3v4")


async def _check_keys(client: Client) -> None:
    """Check that the server accepts the keys. They need no permissions."""
    try:
        await client.document("GET", "/probe-of-mc-alias-set", {"location": ""})
    except ClientError as error:
        if error.code not in ("NoSuchBucket", "AccessDenied"):
            raise
