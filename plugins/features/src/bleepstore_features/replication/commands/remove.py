"""``bleepstore replication remove``: removes rules from the replication configuration of a bucket."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Sequence

from bleepstore.cli.options import admin_client
from bleepstore.cli.output import add_options
from bleepstore.client.replication import ReplicationRule
from bleepstore.terminal import DONE, FOUND, CommandFailed, confirm, print_error, print_outcome
from bleepstore.user_input.bucket_addresses import address

from bleepstore_features.replication.commands.stored_rules import read_rules, target, write_rules

SHOWN = 10
"""Maximum number of rules in a message."""


def configure(parser: ArgumentParser) -> None:
    text = "the source bucket; with a prefix, only rules with exactly this prefix"
    parser.add_argument("bucket", type=address, metavar="BUCKET[/PREFIX]", help=text)
    parser.add_argument(
        "target", nargs="?", type=target, metavar="TARGET", help="only rules with this target"
    )
    parser.add_argument("--prefix", help="only rules with exactly this prefix; '' for rules without one")
    parser.add_argument("--rule", metavar="ID", help="only the rule with this id")
    parser.add_argument("--all", action="store_true", help="remove all matching rules, if there are several")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    add_options(parser)


def run(options: Namespace) -> int:
    """Remove the selected rules. The exit code is FOUND if the user does not confirm."""
    bucket = options.bucket.bucket
    with admin_client(options) as server:
        removed = _selected(read_rules(server, bucket).rules(), options)
        question = (
            f"Remove {_described(removed)}? Pending versions will not be copied. Existing copies are kept."
        )
        if not options.yes and not confirm(question, f"to remove {_described(removed)}, confirm with --yes"):
            print_error("cancelled; no rule was removed")
            return FOUND
        rules = read_rules(server, bucket)  # other rules may have changed during the question
        are_unchanged = set(removed).issubset(rules.rules())
        if not are_unchanged:
            raise CommandFailed(f"the rules of {bucket} have changed: run the command again")
        for rule in removed:
            rules.remove(rule.id)
        write_rules(server, bucket, rules)
    print_outcome(
        {"bucket": bucket, "removed": [rule.id for rule in removed], "remaining": len(rules.rules())},
        *(f"{bucket}: removed the rule {rule.id}" for rule in removed),
        as_json=options.json,
    )
    return DONE


def _selected(rules: Sequence[ReplicationRule], options: Namespace) -> list[ReplicationRule]:
    """The rules that the options select.

    Raises CommandFailed if no rule matches, or several without ``--all``.
    """
    bucket, prefix = options.bucket.with_key(options.prefix)
    has_prefix = bool(prefix) or options.prefix is not None
    if not rules:
        raise CommandFailed(f"{bucket} has no replication rules")

    matching = list(rules)
    if options.rule is not None:
        matching = [rule for rule in matching if rule.id == options.rule]
    if options.target is not None:
        matching = [rule for rule in matching if rule.target == options.target]
    if has_prefix:
        matching = [rule for rule in matching if rule.prefix == prefix]

    if not matching:
        raise CommandFailed(f"no rule matches: {bucket} has {_described(rules)}")
    if len(matching) > 1 and not options.all:
        raise CommandFailed(f"{_described(matching)} match: select one with --rule ID, or use --all")
    return matching


def _described(rules: Sequence[ReplicationRule]) -> str:
    """Describe rules for a message: ``the rule to-backup (raw/ to backup)``."""
    shown = [f"{rule.id} ({rule.prefix or 'all keys'} to {rule.target})" for rule in rules]
    more = f" and {len(rules) - SHOWN:,} more" if len(rules) > SHOWN else ""
    return f"the rule{'' if len(rules) == 1 else 's'} {', '.join(shown[:SHOWN])}{more}"
