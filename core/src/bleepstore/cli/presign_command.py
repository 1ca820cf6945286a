"""``bleepstore presign``: a URL that carries its own signature."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.auth.presign import presign
from bleepstore.auth.regions import default_region
from bleepstore.cli.options import add_server_options, server_address, session_token, signing_settings
from bleepstore.terminal import DONE, CommandFailed, print_result


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("method", choices=("get", "put"), help="get to download the object, put to upload it")
    parser.add_argument("object", metavar="s3://BUCKET/KEY")
    parser.add_argument(
        "--expires",
        type=int,
        default=3600,
        metavar="SECONDS",
        help="how long the URL is valid, up to 604800 (default: 3600)",
    )
    add_server_options(parser)


def run(options: Namespace) -> int:
    settings = signing_settings(options)
    name: str = options.object
    bucket, _, key = name.removeprefix("s3://").partition("/")
    if not name.startswith("s3://") or not bucket or not key:
        raise CommandFailed(f"{name}: expected s3://BUCKET/KEY")
    token = session_token(settings)
    try:
        url = presign(
            options.method.upper(),
            bucket,
            key,
            access_key=settings.auth.access_key,
            secret_key=settings.auth.secret_key,
            endpoint=server_address(options, settings),
            region=default_region(settings),
            expires=options.expires,
            query=None if token is None else {"X-Amz-Security-Token": token.reveal()},
        )
    except ValueError as error:
        raise CommandFailed(str(error)) from error
    print_result(url)
    return DONE
