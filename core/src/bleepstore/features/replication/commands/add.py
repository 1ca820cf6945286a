"""``bleepstore replication add``: adds a rule to the replication configuration of a bucket.

It uses GetBucketReplication and PutBucketReplication, so the server checks the rule and the rights as usual.
"""

from __future__ import annotations

import base64
import hashlib
import re
from argparse import ArgumentParser, Namespace

from defusedxml.ElementTree import fromstring

from bleepstore import xml
from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.client.replication import NO_RULES, ReplicationRules
from bleepstore.errors import S3Error
from bleepstore.metadata.replication_rules import target_name
from bleepstore.terminal import DONE, CommandFailed, print_result
from bleepstore.xml import shapes


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", metavar="BUCKET", help="the bucket that is copied")
    parser.add_argument("target", metavar="TARGET", help="a name in replication.targets, or another bucket")
    parser.add_argument("--prefix", default="", help="copy only keys that start with this text")
    parser.add_argument("--no-existing", action="store_true", help="copy only versions written from now on")
    parser.add_argument("--no-delete-markers", action="store_true", help="do not copy delete markers")
    add_server_options(parser)


def run(options: Namespace) -> int:
    if not xml.is_plain(re.sub('[&<>"]', "", options.prefix)):
        raise CommandFailed("--prefix has a control character, or is not valid Unicode text")
    path = "/" + options.bucket.encode(errors="replace").decode().replace("/", "%2F")
    with admin_client(options) as server:
        rules = _read(server, path)
        rules.convert()
        existing = rules.find(target_name(options.target), options.prefix)
        rule = (existing or rules.add(target_name(options.target), options.prefix))._replace(
            is_enabled=True,
            copies_existing=not options.no_existing,
            copies_markers=not options.no_delete_markers,
        )
        rules.replace(rule)
        _write(server, path, rules)
    print_result(f"{options.bucket}: {'replaced' if existing else 'added'} the rule {rule.id}")
    return DONE


def _read(server: BlockingClient, path: str) -> ReplicationRules:
    try:
        document = server.request("GET", path, {"replication": ""})
        xml.read(shapes.ReplicationConfiguration, document)
    except Refusal as error:
        if error.code != NO_RULES:
            raise
        return ReplicationRules()
    except S3Error as error:
        raise CommandFailed(f"{server.endpoint} did not answer with replication rules") from error
    return ReplicationRules(fromstring(document))


def _write(server: BlockingClient, path: str, rules: ReplicationRules) -> None:
    body = rules.document()
    digest = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
    headers = {"content-type": "application/xml", "content-md5": digest}
    server.request("PUT", path, {"replication": ""}, headers, body)
