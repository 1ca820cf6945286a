"""The actions of ``bleepstore batch`` that create a job: their options, and the operation of each."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from typing import NamedTuple

from bleepstore.client import job_requests
from bleepstore.client.job_requests import ACLS
from bleepstore.kms import UnknownKey
from bleepstore.terminal import CommandFailed, format_time
from bleepstore.xml.job_shapes import JobOperation

from bleepstore_features.jobs.commands import values


class Action(NamedTuple):
    help: str
    operation: Callable[[Namespace], JobOperation]
    """Raises CommandFailed."""
    configure: Callable[[ArgumentParser], None] = lambda _: None


def question(options: Namespace) -> str | None:
    """The question before an action that cannot be undone, with ``{}`` for the objects."""
    if options.action == "delete":
        return "Delete {}?"
    if options.action == "retention" and options.mode == "COMPLIANCE":
        return (
            f"Lock {{}} until {format_time(options.until)}? No account can shorten or remove this retention."
        )
    return None


def warning(options: Namespace) -> str | None:
    """The warning before an action that removes more than its name says."""
    if options.action == "tag" and options.set:
        return "--set removes all other tags of the objects; --add keeps them"
    return None


def _tag_options(parser: ArgumentParser) -> None:
    change = parser.add_mutually_exclusive_group(required=True)
    for flag, text in (
        ("--add", "add this tag or change its value, and keep the other tags (repeatable)"),
        ("--set", "remove all other tags, and set this one (repeatable)"),
    ):
        change.add_argument(flag, action="append", type=values.tag, metavar="KEY=VALUE", help=text)


def _tag(options: Namespace) -> JobOperation:
    if options.add:
        return job_requests.add_tags((tag.key, tag.value) for tag in options.add)
    return job_requests.replace_tags((tag.key, tag.value) for tag in options.set)


def _untag(_: Namespace) -> JobOperation:
    return job_requests.remove_tags()


def _copy_options(parser: ArgumentParser) -> None:
    text = "s3://BUCKET[/FOLDER]. Each copy is stored under the folder with its full source key"
    parser.add_argument("--to", required=True, type=values.address, metavar="URL", help=text)
    text = "storage class of the copies"
    parser.add_argument("--new-storage-class", type=str.upper, metavar="CLASS", help=text)


def _copy(options: Namespace) -> JobOperation:
    return job_requests.copy_to(options.to.bucket, options.to.key, options.new_storage_class)


def _acl_options(parser: ArgumentParser) -> None:
    text = f"the canned ACL: {', '.join(ACLS)}"
    parser.add_argument("--set", required=True, choices=ACLS, metavar="ACL", help=text)


def _acl(options: Namespace) -> JobOperation:
    return job_requests.set_acl(options.set)


def _retention_options(parser: ArgumentParser) -> None:
    change = parser.add_mutually_exclusive_group(required=True)
    change.add_argument("--mode", type=str.upper, choices=("GOVERNANCE", "COMPLIANCE"), help="the new mode")
    change.add_argument("--remove", action="store_true", help="remove the retention")
    text = "end of the retention period: 30d (from now), 2030-01-31 or 2030-01-31T10:05Z"
    parser.add_argument("--until", type=values.future_time, metavar="TIME", help=text)
    text = "allow shortening or removing GOVERNANCE retention"
    parser.add_argument("--bypass-governance", action="store_true", help=text)


def _retention(options: Namespace) -> JobOperation:
    if (options.mode is None) != (options.until is None):
        raise CommandFailed("use either --mode with --until, or --remove")
    return job_requests.set_retention(
        options.mode, options.until, bypass_governance=options.bypass_governance
    )


def _hold_options(parser: ArgumentParser) -> None:
    parser.add_argument("--set", required=True, type=str.lower, choices=("on", "off"), help="the new status")


def _hold(options: Namespace) -> JobOperation:
    return job_requests.set_legal_hold(is_on=options.set == "on")


def _encrypt_options(parser: ArgumentParser) -> None:
    parser.add_argument("--key", required=True, type=values.text, help="name or ARN of the KMS key")


def _encrypt(options: Namespace) -> JobOperation:
    try:
        return job_requests.change_key(options.key)
    except UnknownKey as error:
        raise CommandFailed(f"--key {options.key}: expected the name or ARN of a KMS key") from error


def _delete(_: Namespace) -> JobOperation:
    return job_requests.delete()


ACTIONS = {
    "tag": Action("add tags to objects, or replace their tags", _tag, _tag_options),
    "untag": Action("remove all tags from objects", _untag),
    "copy": Action("copy objects to a bucket or a folder", _copy, _copy_options),
    "acl": Action("replace the ACL of objects", _acl, _acl_options),
    "retention": Action("set or remove retention on objects", _retention, _retention_options),
    "legal-hold": Action("set or remove the legal hold on objects", _hold, _hold_options),
    "encrypt": Action("switch encrypted objects to a different KMS key", _encrypt, _encrypt_options),
    "delete": Action("delete objects", _delete),
}
