"""Reads and writes the replication configuration of a bucket for the commands.

They use the operations of S3, so the server checks the rules and the permissions as usual.
"""

from __future__ import annotations

import base64
import hashlib

from bleepstore import xml
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.client.replication import NO_RULES, ReplicationRules
from bleepstore.errors import S3Error
from bleepstore.metadata.replication_rules import target_name
from bleepstore.terminal import CommandFailed
from bleepstore.user_input.bucket_addresses import whole_bucket
from bleepstore.xml import shapes
from defusedxml.ElementTree import fromstring


def target(text: str) -> str:
    """The type of an argument that names a target, a bucket or its ARN. Raises ArgumentTypeError."""
    return target_name(text) if text.startswith("arn:") else whole_bucket(text)


def bucket_path(bucket: str) -> str:
    return "/" + bucket.encode(errors="replace").decode()


def read_rules(server: BlockingClient, bucket: str) -> ReplicationRules:
    """Read the replication rules of a bucket. Raises CommandFailed."""
    try:
        body = server.request("GET", bucket_path(bucket), {"replication": ""})
        xml.read(shapes.ReplicationConfiguration, body)
    except Refusal as error:
        if error.code != NO_RULES:
            raise
        return ReplicationRules()
    except S3Error as error:
        raise CommandFailed(f"{server.endpoint} did not return replication rules") from error
    return ReplicationRules(fromstring(body))


def write_rules(server: BlockingClient, bucket: str, rules: ReplicationRules) -> None:
    """Store the rules, or delete the configuration if it has none. Raises CommandFailed."""
    if rules.rules():
        put_document(server, bucket, "replication", rules.document())
    else:
        server.request("DELETE", bucket_path(bucket), {"replication": ""})


def put_document(server: BlockingClient, bucket: str, name: str, body: bytes) -> None:
    """Set a sub-resource of a bucket. Raises CommandFailed."""
    digest = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
    headers = {"content-type": "application/xml", "content-md5": digest}
    server.request("PUT", bucket_path(bucket), {name: ""}, headers, body)
