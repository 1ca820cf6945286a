"""Settings of programs for an S3 server, to copy and paste.

Authority: docs/clients.md, and https://docs.cyberduck.io/protocols/profiles/ for Cyberduck.
"""

from __future__ import annotations

import json
import plistlib
import shlex
from typing import NamedTuple
from urllib.parse import urlsplit


class Lines(NamedTuple):
    """The settings of one program."""

    program: str
    place: str
    """Where the text belongs."""
    text: str


def connection_lines(endpoint: str, region: str, access_key: str, secret_key: str) -> list[Lines]:
    """The settings for an address and a key pair. A chosen access key can need quotes."""
    parts = urlsplit(endpoint)
    return [
        Lines(
            "AWS CLI",
            "In a shell",
            f"export AWS_ENDPOINT_URL={endpoint}\n"
            f"export AWS_ACCESS_KEY_ID={shlex.quote(access_key)}\n"
            f"export AWS_SECRET_ACCESS_KEY={secret_key}\n"
            f"export AWS_DEFAULT_REGION={region}\n"
            "aws s3 ls",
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
            f"region = {region}",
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


def _for_sql(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _for_rclone(text: str) -> str:
    """rclone reads a value literally, unless it begins with one of its two kinds of quotes."""
    return f"`{text}`" if text.startswith(("`", '"""')) else text


def _for_env_file(text: str) -> str:
    """Single quotes keep a text literal. Double quotes need escapes."""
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
