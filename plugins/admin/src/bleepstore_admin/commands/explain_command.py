"""``bleepstore admin explain``: shows which rule allows or denies a request."""

from __future__ import annotations

import os
import re
from argparse import ArgumentParser, Namespace

from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.users.session_tokens import PREFIX
from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.cli.text_files import read_text
from bleepstore.client.blocking import BlockingClient, Refusal, text
from bleepstore.terminal import DONE, FOUND, CommandFailed, add_json_option, print_outcome
from bleepstore.user_input.bucket_addresses import SCHEME


def configure(parser: ArgumentParser) -> None:
    help_ = "a user, an access key, a temporary access key with its token in $AWS_SESSION_TOKEN, or anonymous"
    parser.add_argument("who", metavar="WHO", help=help_)
    parser.add_argument("action", metavar="ACTION", help="policy action: s3:GetObject, or GetObject")
    help_ = "or an ARN or '*' for actions such as iam:CreateUser, which only the user's policies allow"
    parser.add_argument("resource", type=_arn, metavar="s3://BUCKET[/KEY]", help=help_)
    parser.add_argument("--source-ip", metavar="ADDRESS", help="assume that the client has this address")
    help_ = "treat WHO as an access key, even if a user has the same name"
    parser.add_argument("--as-key", action="store_true", help=help_)
    help_ = "read the session token from this file (- for standard input)"
    parser.add_argument("--token-file", metavar="FILE", help=help_)
    add_json_option(parser)
    add_server_options(parser)


def _arn(resource: str) -> str:
    """A slash after the bucket is kept, because policies distinguish it."""
    return resource if resource == "*" or resource.startswith("arn:") else ARN + resource.removeprefix(SCHEME)


def run(options: Namespace) -> int:
    """Print the decision and the rule, and the owner of an access key. Exit code 0: allowed, 1: denied."""
    action: str = options.action if ":" in options.action else f"s3:{options.action}"
    question = {"ActionNames.member.1": action, "ResourceArns.member.1": options.resource}
    if options.source_ip:
        entry = "ContextEntries.member.1.ContextKey"
        question |= {f"{entry}Name": "aws:SourceIp", f"{entry}Values.member.1": options.source_ip}
    with admin_client(options) as server:
        caller = _user(server, options) or _key(options)
        try:
            result = server.iam("SimulatePrincipalPolicy", **caller, **question)
        except Refusal as refusal:
            if refusal.code == "NoSuchEntity" and "AccessKeyId" in caller and "no bucket" not in str(refusal):
                raise _unknown(options.who) from refusal
            raise
    allowed = text(result, ".//{*}EvalDecision") == "allowed"
    rule = text(result, ".//{*}SourcePolicyId")
    description = text(result, "{*}Caller")
    print_outcome(
        {"allowed": allowed, "rule": rule, "caller": description or None},
        f"{'allowed' if allowed else 'denied'}: {rule}",
        *([f"caller: {description}"] if description else ()),
        as_json=options.json,
    )
    return DONE if allowed else FOUND


def _user(server: BlockingClient, options: Namespace) -> dict[str, str] | None:
    """The parameters for WHO, unless it is an access key."""
    if options.as_key or options.token_file is not None:
        return None
    if options.who == "anonymous":
        return {"PolicySourceArn": options.who}
    try:
        return {"PolicySourceArn": text(server.iam("GetUser", UserName=options.who), ".//{*}Arn")}
    except Refusal as refusal:
        if refusal.code in ("NoSuchEntity", "ValidationError"):
            return None
        raise


def _key(options: Namespace) -> dict[str, str]:
    token = os.environ.get("AWS_SESSION_TOKEN", "") if options.who.startswith(PREFIX) else ""
    if options.token_file is not None:
        token = read_text(options.token_file)
        if exported := re.search(
            r"AWS_SESSION_TOKEN=(\S+)", token
        ):  # the output of `bleepstore user session`
            token = exported[1]
    if not token.isascii():
        raise CommandFailed("the session token contains invalid characters")
    return {"AccessKeyId": options.who, "SessionToken": token.strip()}


def _unknown(who: str) -> CommandFailed:
    hint = ": a temporary key needs its token in AWS_SESSION_TOKEN or --token-file"
    return CommandFailed(
        f"NoSuchEntity: {who} is neither a user nor an access key{hint if who.startswith(PREFIX) else ''}"
    )
