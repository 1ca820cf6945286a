"""``bleepstore replication add``: adds a rule to the replication configuration of a bucket."""

from __future__ import annotations

import re
from argparse import ArgumentParser, Namespace

from bleepstore import xml
from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.terminal import DONE, CommandFailed, add_json_option, print_outcome
from bleepstore.user_input.bucket_addresses import address

from bleepstore_features.replication.commands import stored_rules
from bleepstore_features.replication.commands.versioning_offer import lacks_versioning, offer_versioning


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=address, metavar="BUCKET[/PREFIX]", help="the bucket that is copied")
    text = "a name in replication.targets, or another bucket"
    parser.add_argument("target", type=stored_rules.target, metavar="TARGET", help=text)
    parser.add_argument("--prefix", default="", help="copy only keys that start with this text")
    parser.add_argument("--no-existing", action="store_true", help="copy only versions written from now on")
    parser.add_argument("--no-delete-markers", action="store_true", help="do not copy delete markers")
    text = "enable versioning of the buckets of this server that lack it, without asking"
    parser.add_argument("--versioning", action="store_true", help=text)
    add_json_option(parser)
    add_server_options(parser)


def run(options: Namespace) -> int:
    bucket, prefix = options.bucket.with_key(options.prefix)
    if not xml.is_plain(re.sub('[&<>"]', "", prefix)):
        raise CommandFailed("--prefix has a control character, or is not valid Unicode text")
    versioned = []
    with admin_client(options) as server:
        try:
            rule, change = _add(server, bucket, prefix, options)
        except Refusal as refusal:
            if not lacks_versioning(refusal):
                raise
            versioned = offer_versioning(
                server, bucket, options.target, refusal, is_agreed=options.versioning
            )
            rule, change = _add(server, bucket, prefix, options)
    facts = {"bucket": bucket, "rule": rule, "change": change, "versioning_enabled": versioned}
    print_outcome(facts, f"{bucket}: {change} the rule {rule}", as_json=options.json)
    return DONE


def _add(server: BlockingClient, bucket: str, prefix: str, options: Namespace) -> tuple[str, str]:
    """Returns the id of the rule, and whether it was ``added`` or ``replaced``. Raises CommandFailed."""
    rules = stored_rules.read_rules(server, bucket)
    rules.convert()
    existing = rules.find(options.target, prefix)
    rule = (existing or rules.add(options.target, prefix))._replace(
        is_enabled=True,
        copies_existing=not options.no_existing,
        copies_markers=not options.no_delete_markers,
    )
    rules.replace(rule)
    stored_rules.write_rules(server, bucket, rules)
    return rule.id, "replaced" if existing else "added"
