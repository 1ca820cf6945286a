"""``bleepstore serve``: runs the server until a signal stops it."""

from __future__ import annotations

import gc
import json
import logging
import os
import shlex
from argparse import ArgumentParser, Namespace
from dataclasses import replace
from functools import partial

from bleepstore import __version__
from bleepstore.auth.regions import CLASSIC_REGION, default_region
from bleepstore.cli.console_port import OPTION, ConsolePort, bind_console
from bleepstore.cli.options import (
    add_store_options,
    check_exposure,
    configuration,
    has_documented_keys,
    local_endpoint,
)
from bleepstore.config.bucket_references import check_buckets
from bleepstore.config.data_directory import local_objects, missing_database, note_configured_files
from bleepstore.config.loader import Configuration
from bleepstore.config.setting_values import Place, bucket
from bleepstore.server import logs
from bleepstore.server.heap_trimmer import use_one_heap
from bleepstore.server.sockets import bind_with_retries
from bleepstore.server.startup import run as run_server
from bleepstore.settings import Settings
from bleepstore.terminal import CommandFailed, print_result

OPTIONS = ("host", "port", "workers")
"""Options that override the setting with the same name in ``server``."""

log = logging.getLogger("bleepstore")


def configure(parser: ArgumentParser) -> None:
    add_store_options(parser)
    parser.add_argument("--host", help="address to listen on (default: 127.0.0.1)")
    parser.add_argument("--port", type=int, help="port to listen on (default: 9000); 0 selects a free port")
    text = "address of the console (default: port 9001); 'off' turns the console off"
    parser.add_argument(OPTION, metavar="[HOST]:PORT", help=text)
    parser.add_argument("--workers", metavar="N", help="number of worker processes (default: auto)")
    parser.add_argument(
        "--bucket",
        action="append",
        default=[],
        metavar="NAME[:public-read]",
        help="create this bucket if it does not exist (repeatable)",
    )
    parser.add_argument(
        "--json",
        action="store_true",
        help="when ready, print one line of JSON: endpoint, console, access_key, secret_key, region, pid",
    )
    parser.add_argument("--json-logs", action="store_true", help="write the log as JSON, one object per line")


def run(options: Namespace) -> int:
    gc.disable()  # until the server is ready: objects from the start are not garbage
    use_one_heap()
    given = {f"server.{name}": value for name in OPTIONS if (value := getattr(options, name)) is not None}
    if (console_address := options.console_address) is not None:
        given["console.enabled"] = console_address != "off"
        if console_address != "off":
            given["console.address"] = console_address
    read = partial(configuration, options.config, options.directory, given, lenient=False)

    place = Place(("--bucket",), lambda _: "command line")
    buckets = tuple(bucket(name, place) for name in options.bucket)

    def settings_of(loaded: Configuration) -> Settings:
        if not buckets:
            return loaded.settings
        sources = {**loaded.settings.sources}
        sources["buckets"] = ", ".join(filter(None, (sources.get("buckets"), "command line")))
        settings = replace(loaded.settings, buckets=(*loaded.settings.buckets, *buckets), sources=sources)
        check_buckets(settings, lambda _: "--bucket")
        return settings

    loaded, plugins = read()
    settings = settings_of(loaded)
    check_exposure(loaded)
    new_database = missing_database(settings)  # before the lock files are created
    logs.configure(json_lines=options.json_logs)
    for warning in loaded.warnings:
        log.warning("%s", warning)
    if loaded.credentials and has_documented_keys(settings):
        log.warning(
            "the configured keys are the public defaults: set your own auth.access_key and auth.secret_key"
        )
    sockets = bind_with_retries(settings.server.host, settings.server.port)
    port = sockets[0].getsockname()[1]
    console = bind_console(settings, plugins)
    settings = replace(
        settings,
        server=replace(settings.server, url=local_endpoint(settings.server, port)),
        console=replace(settings.console, url=console.url),
    )
    announcement = [json_line(loaded, port, console)] if options.json else banner(loaded, port, console)

    def ready() -> None:
        note_configured_files(settings, loaded.path)
        print_result(*announcement)

    try:
        return run_server(settings, plugins, sockets, ready, lambda: settings_of(read()[0]), console.sockets)
    except CommandFailed:
        # A worker that is refused cannot remove the store while another worker has it open.
        if new_database is not None and (objects := local_objects(settings)) is not None:
            from bleepstore.sqlite.unused_store import discard_new_store

            discard_new_store(new_database, objects, settings)
        raise


def json_line(loaded: Configuration, port: int, console: ConsolePort) -> str:
    """JSON for programs that use and stop the server. It contains the secret key."""
    settings, auth = loaded.settings, loaded.settings.auth
    return json.dumps(
        {
            "endpoint": local_endpoint(settings.server, port),
            "console": console.url or None,
            "access_key": auth.access_key,
            "secret_key": auth.secret_key.reveal(),
            "region": default_region(settings),
            "pid": os.getpid(),
        }
    )


def banner(loaded: Configuration, port: int, console: ConsolePort) -> list[str]:
    settings, server = loaded.settings, loaded.settings.server
    endpoint = local_endpoint(server, port)
    region = "" if default_region(settings) == CLASSIC_REGION else f" --region {server.region}"
    access_key = settings.auth.access_key
    # Print only the default secret key, which is public.
    secret = settings.auth.secret_key.reveal() if has_documented_keys(settings) else "***"
    lines = [
        f"BleepStore {__version__}",
        f"  endpoint    {endpoint}",
        *([f"  console     {shown}"] if (shown := console.url or console.problem) else ()),
        *(f"  data        {place}" for place in _data(settings)),
        f"  access key  {access_key}",
    ]
    if not loaded.credentials:
        lines.append(f"  secret key  {secret}  (the public default, accepted only from this machine)")
    if loaded.path is not None:
        lines.append(f"  config      {loaded.path}")
    return [
        *lines,
        "",
        f"  AWS_ACCESS_KEY_ID={shlex.quote(access_key)} AWS_SECRET_ACCESS_KEY={shlex.quote(secret)} \\",
        f"    aws --endpoint-url {endpoint}{region} s3 ls",
        "",
        "Press Ctrl-C to stop.",
    ]


def _data(settings: Settings) -> list[str]:
    """The data directory, or the names of the engines if they have none."""
    places = []
    for kind, engine, setting in (
        ("metadata", settings.metadata.engine, "path"),
        ("storage", settings.storage.backend, "root_dir"),
    ):
        path = getattr(settings.sections.get(f"{kind}.{engine}"), setting, None)
        places.append(engine if path is None else str(path.absolute().parent))
    return list(dict.fromkeys(places))
