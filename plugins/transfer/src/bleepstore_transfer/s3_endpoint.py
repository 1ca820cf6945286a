"""Requests to another S3 server with boto3, which runs in threads and is imported only if it is needed.

``s3://`` means all buckets of the server, ``s3://BUCKET`` one bucket, and ``s3://BUCKET/PREFIX`` the keys
below a prefix. This store has the keys without the prefix.
"""

from __future__ import annotations

import asyncio
import importlib.util
import logging
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from bleepstore.metadata import Checksum
from bleepstore.objects.checksums import FULL_OBJECT, HEADERS
from bleepstore.storage._s3_listings import drop_malformed_fields
from bleepstore.storage._s3_timestamps import use_fast_parser
from bleepstore.terminal import CommandFailed
from bleepstore.user_input.bucket_addresses import SCHEME as SCHEME
from bleepstore.user_input.bucket_addresses import split_address

from bleepstore_transfer.run_report import ObjectFault

AT_ONCE = 8
"""How many objects are copied in parallel."""

SILENT = ("", "500", "502", "503", "504", "InternalError", "SlowDown", "ServiceUnavailable")
"""Error codes of a server that is down or overloaded. ``""``: it did not answer."""

HEADER_FIELDS = {
    "content-type": "ContentType",
    "cache-control": "CacheControl",
    "content-disposition": "ContentDisposition",
    "content-encoding": "ContentEncoding",
    "content-language": "ContentLanguage",
    "x-amz-website-redirect-location": "WebsiteRedirectLocation",
}
"""The names that boto3 has for the stored headers. Expires is missing, because boto3 converts it to a
date."""

T = TypeVar("T")


class Failed(ObjectFault):
    """A request failed. ``code`` is the error code of S3, or ``""`` if the server did not answer."""

    def __init__(self, text: str, code: str = "") -> None:
        super().__init__(text, answered=code not in SILENT)
        self.code = code


@dataclass(frozen=True, slots=True)
class BucketPrefix:
    """What an ``s3://`` URL selects."""

    bucket: str | None
    """``None``: all buckets, with the same names as here."""
    prefix: str

    def __str__(self) -> str:
        return f"{SCHEME}{self.bucket or ''}" + (f"/{self.prefix}" if self.prefix else "")


def is_opaque(answer: Mapping[str, Any]) -> bool:
    """Whether an object is encrypted so that its ETag looks like an MD5 but is not one.

    ``answer``: the reply to HeadObject or GetObject. Listings do not have this information.
    """
    encrypted = answer.get("ServerSideEncryption", "AES256") != "AES256"
    return encrypted or bool(answer.get("SSECustomerAlgorithm"))


def whole_checksum(answer: Mapping[str, Any]) -> Checksum | None:
    """The checksum of all bytes, if the reply has one. A checksum of the parts cannot be compared here."""
    if answer.get("ChecksumType", FULL_OBJECT) != FULL_OBJECT:
        return None
    for name in HEADERS.values():
        value = answer.get(f"Checksum{name}")
        if value and "-" not in value:
            return Checksum(algorithm=name, value=value)
    return None


def add_options(parser: ArgumentParser) -> None:
    text = "URL of the service (default for S3: AWS_ENDPOINT_URL or the boto3 profile, otherwise AWS)"
    parser.add_argument("--endpoint", metavar="URL", help=text)
    text = "AWS profile to take credentials from (default: the credentials that boto3 finds)"
    parser.add_argument("--profile", metavar="NAME", help=text)
    parser.add_argument("--region", metavar="NAME", help="region of the S3 server")


def parse_url(text: str) -> BucketPrefix:
    bucket, prefix = split_address(text)
    return BucketPrefix(bucket or None, prefix)


class Endpoint:
    def __init__(self, options: Namespace) -> None:
        """Create the boto3 client. Raises CommandFailed."""
        if importlib.util.find_spec("boto3") is None:
            from bleepstore.optional.install_command import library_command

            raise CommandFailed(f"s3:// needs boto3, which is not installed: {library_command('boto3')}")
        import boto3
        from botocore.config import Config
        from botocore.exceptions import BotoCoreError

        # It warns if Expires is not a date. That header is copied as text, so nothing is wrong.
        logging.getLogger("botocore.handlers").setLevel(logging.ERROR)
        try:
            session = boto3.session.Session(profile_name=options.profile, region_name=options.region)
            self.region: str = session.region_name or "us-east-1"
            self.client: Any = session.client(
                "s3",
                endpoint_url=options.endpoint,
                region_name=self.region,
                config=Config(
                    connect_timeout=10,
                    read_timeout=60,
                    max_pool_connections=2 * AT_ONCE,
                    retries={"mode": "standard", "total_max_attempts": 5},
                    request_checksum_calculation="when_required",
                    s3={"addressing_style": "path" if options.endpoint else "auto"},
                ),
            )
        except (BotoCoreError, ValueError) as error:
            raise CommandFailed(_one_line(error)) from error
        drop_malformed_fields(self.client)
        use_fast_parser(self.client)

    async def call(self, operation: Callable[..., T], **arguments: Any) -> T:
        """Run an operation of boto3 in a thread. Raises Failed."""
        from botocore.exceptions import BotoCoreError, ClientError

        try:
            return await asyncio.to_thread(operation, **arguments)
        except ClientError as error:
            code = str(error.response.get("Error", {}).get("Code", ""))
            raise Failed(_one_line(error), code) from error
        except (BotoCoreError, OSError) as error:
            raise Failed(_one_line(error)) from error
        except UnicodeEncodeError as error:
            raise Failed(
                "a header or name contains non-ASCII characters and cannot be sent", "Unsendable"
            ) from error
        except ValueError as error:
            raise Failed(f"the reply is malformed: {_one_line(error)}", "Malformed") from error


def endpoint_of(options: Namespace) -> Endpoint:
    """The one client of a command, because each takes long to create. Raises CommandFailed."""
    if "client" not in options:
        options.client = Endpoint(options)
    return cast("Endpoint", options.client)


def _one_line(error: Exception) -> str:
    return " ".join(str(error).split()) or type(error).__name__
