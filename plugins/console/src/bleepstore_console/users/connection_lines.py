"""Settings of programs for an S3 server, to copy and paste.

Authority: docs/start/clients.md, and https://docs.cyberduck.io/protocols/profiles/ for Cyberduck.
"""

from __future__ import annotations

import json
import plistlib
import shlex
from typing import NamedTuple
from urllib.parse import urlsplit

from bleepstore.client import OwnFolders

ALL_PERMISSIONS = OwnFolders(actions=frozenset({"s3:ListAllMyBuckets", "s3:CreateBucket"}))
CHECK_KEY = "aws sts get-caller-identity"
"""It needs no right and changes nothing."""


class Lines(NamedTuple):
    """The settings of one program."""

    program: str
    place: str
    """Where the text belongs."""
    text: str


def connection_lines(
    endpoint: str, region: str, access_key: str, secret_key: str, own: OwnFolders = ALL_PERMISSIONS
) -> list[Lines]:
    """The settings for an address and a key pair that can reach ``own``. An access key can need quotes."""
    parts = urlsplit(endpoint)
    return [
        Lines(
            "AWS CLI",
            "In a shell",
            f"export AWS_ENDPOINT_URL={endpoint}\n"
            f"export AWS_ACCESS_KEY_ID={shlex.quote(access_key)}\n"
            f"export AWS_SECRET_ACCESS_KEY={secret_key}\n"
            f"export AWS_DEFAULT_REGION={region}\n"
            f"{own.list_command() or CHECK_KEY}",
        ),
        Lines(
            "boto3",
            "In Python",
            "import boto3\n\n"
            "s3 = boto3.client(\n"
            '    "s3",\n'
            f'    endpoint_url="{endpoint}",\n'
            f"    aws_access_key_id={json.dumps(access_key)},\n"
            f'    aws_secret_access_key="{secret_key}",\n'
            f'    region_name="{region}",\n'
            ")",
        ),
        Lines(
            "rclone",
            "In rclone.conf",
            "[bleepstore]\n"
            "type = s3\n"
            "provider = Other\n"
            f"endpoint = {endpoint}\n"
            f"access_key_id = {_for_rclone(access_key)}\n"
            f"secret_access_key = {secret_key}\n"
            f"region = {region}{_rclone_options(own)}",
        ),
        Lines(
            "DuckDB",
            "In SQL",
            "CREATE SECRET bleepstore (\n"
            "    TYPE s3,\n"
            f"    KEY_ID {_for_sql(access_key)},\n"
            f"    SECRET '{secret_key}',\n"
            f"    ENDPOINT '{parts.netloc}{parts.path.rstrip('/')}',\n"
            "    URL_STYLE 'path',\n"
            f"    USE_SSL {str(parts.scheme == 'https').lower()},\n"
            f"    REGION '{region}'\n"
            ");",
        ),
        Lines(
            ".env",
            "In the file .env of a project",
            f"AWS_ENDPOINT_URL={endpoint}\n"
            f"AWS_ACCESS_KEY_ID={_for_env_file(access_key)}\n"
            f"AWS_SECRET_ACCESS_KEY={secret_key}\n"
            f"AWS_REGION={region}",
        ),
    ]


def next_commands(own: OwnFolders) -> dict[str, str]:
    """A command for each program to try after its setup. ``FILE`` and ``BUCKET`` are placeholders."""
    commands = {}
    if (target := own.upload_path()) is not None:
        commands["AWS CLI"] = f"aws s3 cp FILE {shlex.quote(f's3://{target}')}"
        commands["rclone"] = f"rclone copy --no-check-dest FILE {shlex.quote(f'bleepstore:{target}')}"
    if (listed := own.listable_path()) is not None:
        commands["rclone"] = f"rclone lsf {shlex.quote(f'bleepstore:{listed}')}"
    return commands


def _rclone_options(own: OwnFolders) -> str:
    """The options that turn off those requests of rclone that the key may not send.

    By default, rclone creates the bucket before an upload, and reads the headers of the object after it.

    Authority: https://rclone.org/s3/
    """
    options = "" if "s3:CreateBucket" in own.actions else "\nno_check_bucket = true"
    if any(one.may_upload and "s3:GetObject" not in one.actions for one in (*own.folders, *own.patterns)):
        options += "\nno_head = true"
    return options


def _for_sql(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _for_rclone(text: str) -> str:
    # rclone reads a value literally, unless it begins with one of its two kinds of quotes.
    return f"`{text}`" if text.startswith(("`", '"""')) else text


def _for_env_file(text: str) -> str:
    # Single quotes keep a text literal. Double quotes need escapes.
    if "'" not in text:
        return shlex.quote(text)
    return json.dumps(text).replace("$", "\\$")


def cyberduck_profile(endpoint: str, region: str, access_key: str) -> bytes:
    """A connection profile. Cyberduck asks for the secret key and keeps it in the keychain."""
    parts = urlsplit(endpoint)
    port = parts.port or (443 if parts.scheme == "https" else 80)
    return plistlib.dumps(
        {
            "Protocol": "s3",
            "Vendor": f"bleepstore-{parts.hostname}-{port}",  # unique among the profiles of a machine
            "Scheme": parts.scheme,
            "Description": f"BleepStore ({parts.netloc})",
            "Default Nickname": f"BleepStore ({parts.netloc})",
            "Default Hostname": parts.hostname,
            "Default Port": str(port),
            "Region": region,
            "Hostname Configurable": True,
            "Port Configurable": True,
            "Username Configurable": True,
            "Username Placeholder": access_key,
            "Password Placeholder": "Secret key",
            "Properties": {"s3.bucket.virtualhost.disable": True},
        },
        sort_keys=False,
    )
