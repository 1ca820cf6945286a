"""``bleepstore replication add``: adds a rule to the replication configuration of a bucket."""

from __future__ import annotations

import re
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from bleepstore import xml
from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.terminal import DONE, CommandFailed, add_json_option, confirm, print_error, print_outcome
from bleepstore.user_input.bucket_addresses import address
from bleepstore.xml import shapes

from bleepstore_features.replication.commands import stored_rules


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=address, metavar="BUCKET[/PREFIX]", help="the source bucket")
    text = "a name in replication.targets, or another bucket"
    parser.add_argument("target", type=stored_rules.target, metavar="TARGET", help=text)
    parser.add_argument("--prefix", default="", help="copy only keys that start with this text")
    parser.add_argument("--no-existing", action="store_true", help="copy only versions written from now on")
    parser.add_argument("--no-delete-markers", action="store_true", help="do not copy delete markers")
    text = "enable versioning on this server's buckets if needed, without asking"
    parser.add_argument("--versioning", action="store_true", help=text)
    add_json_option(parser)
    add_server_options(parser)


def run(options: Namespace) -> int:
    bucket, prefix = options.bucket.with_key(options.prefix)
    if not xml.is_plain(re.sub('[&<>"]', "", prefix)):
        raise CommandFailed("--prefix contains a control character, or is not valid Unicode text")
    versioned = []
    with admin_client(options) as server:
        try:
            rule, change = _add(server, bucket, prefix, options)
        except Refusal as refusal:
            if not _lacks_versioning(refusal):
                raise
            versioned = _offer_versioning(
                server, bucket, options.target, refusal, is_agreed=options.versioning
            )
            rule, change = _add(server, bucket, prefix, options)
    facts = {"bucket": bucket, "rule": rule, "change": change, "versioning_enabled": versioned}
    print_outcome(facts, f"{bucket}: {change} the rule {rule}", as_json=options.json)
    return DONE


def _add(server: BlockingClient, bucket: str, prefix: str, options: Namespace) -> tuple[str, str]:
    """Store the rule.

    Returns the id of the rule, and whether it was ``added`` or ``replaced``. Raises CommandFailed.
    """
    rules = stored_rules.read_rules(server, bucket)
    rules.convert()
    existing = rules.find(options.target, prefix)
    rule = existing or rules.add(options.target, prefix)
    rule = rule._replace(
        is_enabled=True,
        copies_existing=not options.no_existing,
        copies_markers=not options.no_delete_markers,
    )
    rules.replace(rule)
    stored_rules.write_rules(server, bucket, rules)
    return rule.id, "replaced" if existing else "added"


def _lacks_versioning(refusal: Refusal) -> bool:
    """Whether the server has refused a rule because its source or its target has no versioning."""
    return refusal.code == "InvalidRequest" and "versioning" in str(refusal).lower()


def _offer_versioning(
    server: BlockingClient, bucket: str, target: str, refusal: Refusal, *, is_agreed: bool
) -> list[str]:
    """If the user agrees, enable versioning of the buckets of this server that lack it, and return them.

    Versioning can only be suspended afterwards. So nothing is enabled before the server has refused the rule
    for this reason, or if the target does not exist. Raises CommandFailed.
    """
    buckets = [name for name in _local_buckets(server, bucket, target) if not _has_versioning(server, name)]
    if not buckets:
        raise refusal
    names = " and ".join(buckets)
    question = (
        f"Replication needs versioning, which keeps deleted and replaced objects. Enable it for {names}?"
    )
    if not is_agreed and not confirm(question, f"{refusal}: add --versioning to enable it for {names}"):
        raise CommandFailed("the rule was not added, because replication needs versioning")
    for name in buckets:
        stored_rules.put_document(
            server, name, "versioning", xml.write(shapes.VersioningConfiguration(status="Enabled"))
        )
        print_error(
            f"{name}: versioning is enabled; to limit how long old versions are kept, run "
            f"`bleepstore admin keep-deleted {name} 30d`"
        )
    return buckets


def _local_buckets(server: BlockingClient, bucket: str, target: str) -> Iterator[str]:
    """Yield the source, and the target if it is a bucket of this server."""
    yield bucket
    try:
        targets = server.call("GET", "configuration")["settings"]["replication.targets"]["value"]
    except Refusal:  # only administrators can tell the two apart, so the target stays unchanged
        return
    if target in targets:  # the name means another server, even if this one has such a bucket
        return
    if target == bucket:
        raise CommandFailed(f"{bucket} cannot be copied to itself: choose a different target")
    yield target


def _has_versioning(server: BlockingClient, bucket: str) -> bool:
    try:
        return b">Enabled</Status>" in server.request(
            "GET", stored_rules.bucket_path(bucket), {"versioning": ""}
        )
    except Refusal as refusal:
        if refusal.code != "NoSuchBucket":
            raise
        raise CommandFailed(f"{bucket} is neither a bucket nor a name in replication.targets") from refusal
