"""The access log: the bucket and the folder that receive it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/enable-server-access-logging.html
"""

from __future__ import annotations

import json
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.policies.examples import objects_with_prefix
from bleepstore_console.sections.destinations import bucket_names, destination, destination_warnings
from bleepstore_console.sections.documents import LOGGING, child, read_element, texts, write_element
from bleepstore_console.sections.form_values import key_part, text
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts


class AccessLog(NamedTuple):
    """The state of the section."""

    source: str
    target: str
    """Empty if the log is off."""
    prefix: str
    buckets: list[str] | None

    @property
    def statement(self) -> str:
        """The statement that AWS requires in the policy of the target."""
        statement = {
            "Effect": "Allow",
            "Principal": {"Service": "logging.s3.amazonaws.com"},
            "Action": "s3:PutObject",
            "Resource": objects_with_prefix(self.target or "DESTINATION", self.prefix),
            "Condition": {"ArnLike": {"aws:SourceArn": f"arn:aws:s3:::{self.source}"}},
        }
        return json.dumps(statement, indent=2, ensure_ascii=False)


async def read(client: Client, bucket: str) -> AccessLog:
    root = await read_element(client, bucket, LOGGING)
    target, prefix = ("".join(texts(root, f"LoggingEnabled/Target{name}")) for name in ("Bucket", "Prefix"))
    return AccessLog(bucket, target, prefix, await bucket_names(client))


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    log = await read(client, bucket)
    if not log.target:
        return PresentValue("off", "Off")
    notes = ["Lines arrive after some minutes, if the destination accepts them."]
    warnings = await destination_warnings(client, [log.target])
    return PresentValue("on", f"Set to {log.target}/{log.prefix}", notes, warnings)


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Set the destination, or with the button ``off`` end the log. Grants and the format of keys stay."""
    if text(form, "do") == "off":
        await write_element(client, bucket, LOGGING, Element("BucketLoggingStatus"))
        return "Turned the access log off."
    target, root = destination(form), await read_element(client, bucket, LOGGING)
    if root is None:
        root = Element("BucketLoggingStatus")
    child(root, "LoggingEnabled/TargetBucket").text = target
    prefix = child(root, "LoggingEnabled/TargetPrefix")
    prefix.text = key_part(form, "prefix", prefix.text or "")
    await write_element(client, bucket, LOGGING, root)
    return f"Set the destination of the access log to {target}/{prefix.text}"
