"""``bleepstore serve``: runs the server until a signal stops it."""

from __future__ import annotations

import json
import os
import re
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from bleepstore.auth.regions import default_region
from bleepstore.cli.console_port import OPTION
from bleepstore.cli.launcher import Launcher, Sources, run_server
from bleepstore.cli.options import add_store_options, discover_plugins
from bleepstore.config.bucket_entries import bucket
from bleepstore.config.bucket_references import check_buckets
from bleepstore.config.data_directory import CLOUDS, FILES
from bleepstore.config.loader import disabled_plugins, find_file
from bleepstore.config.parsing.setting_values import COMMAND_LINE, Place
from bleepstore.config.storage_urls import read_url
from bleepstore.settings import BucketSettings, ConfigError, Settings
from bleepstore.terminal import print_result
from bleepstore.user_input.bucket_addresses import whole_bucket

OPTIONS = ("host", "port", "workers")
"""Options that override the setting with the same name in ``server``."""


def configure(parser: ArgumentParser) -> None:
    add_store_options(parser)
    parser.add_argument("--host", help="address to listen on (default: 127.0.0.1)")
    parser.add_argument("--port", type=int, help="port to listen on (default: 9000); 0 selects a free port")
    text = "console address (default: port 9001); 'off' turns the console off"
    parser.add_argument(OPTION, metavar="[HOST]:PORT", help=text)
    parser.add_argument("--workers", metavar="N", help="number of worker processes (default: auto)")
    parser.add_argument(
        "--bucket",
        action="append",
        type=whole_bucket,
        default=[],
        metavar="NAME[:public-read]",
        help="create this bucket if it does not exist (repeatable)",
    )
    text = (
        "serve a folder or an existing cloud bucket (s3://, gs://, az://) in place; DIR holds only metadata. "
        "In a folder, each subfolder is a bucket"
    )
    parser.add_argument("--files", metavar="FOLDER", help=text)
    text = "with --files: serve the whole folder or cloud bucket as the only bucket, with this name"
    parser.add_argument("--as-bucket", type=whole_bucket, metavar="NAME", help=text)
    text = (
        "with --files: do not serve this name; remembered across restarts until you pass !NAME (repeatable)"
    )
    parser.add_argument("--exclude", action="append", default=[], metavar="NAME", help=text)
    parser.add_argument("--read-only", action="store_true", help="with --files: refuse uploads and deletes")
    text = "run a test server, which can fail requests and age buckets; DIR must be new or a test store"
    parser.add_argument("--for-tests", action="store_true", help=text)
    text = (
        "accept made-up credentials and names, and any client clock; needs --for-tests and a loopback address"
    )
    parser.add_argument("--lenient", action="store_true", help=text)
    parser.add_argument(
        "--json",
        action="store_true",
        help="when ready, print one line of JSON: endpoint, console, access_key, secret_key, region, pid",
    )
    parser.add_argument("--json-logs", action="store_true", help="write the log as JSON, one object per line")


def run(options: Namespace) -> int:
    return run_server(Serve(options))


class Serve(Launcher):
    def __init__(self, options: Namespace) -> None:
        self._options = options
        self._backend = FILES
        """The backend that ``--files`` selects."""
        self.json_logs = options.json_logs
        place = Place(("--bucket",), lambda _: "command line")
        entries = (bucket(name, place) for name in options.bucket)
        self._buckets = tuple(
            BucketSettings(name=entry, only_creates=True) if isinstance(entry, str) else entry
            for entry in entries
        )

    def sources(self) -> Sources:
        options = self._options
        given = {f"server.{name}": value for name in OPTIONS if (value := getattr(options, name)) is not None}
        if options.files is not None and re.match(r"\w+://", options.files):
            self._backend, of_url = self._read_url(options.files)
            given |= {f"storage.{self._backend}.{name}": value for name, value in of_url.items()}
        elif options.files is not None:
            given["storage.files.path"] = _without_parents(options.files)
        if options.as_bucket is not None:
            given[f"storage.{self._backend}.as_bucket"] = options.as_bucket
        if options.read_only:
            given[f"storage.{self._backend}.read_only"] = True
        if options.for_tests:
            given["server.for_tests"] = True
        if options.lenient:
            given["server.lenient"] = True
        if (console_address := options.console_address) is not None:
            given["console.enabled"] = console_address != "off"
            if console_address != "off":
                given["console.address"] = console_address
        # As a default, it does not hide another backend in the configuration.
        defaults = {} if options.files is None else {"storage.backend": (self._backend, COMMAND_LINE)}
        if self._backend in CLOUDS:
            _, host = CLOUDS[self._backend]
            own_name = given[f"storage.{self._backend}.{host}"]
            defaults[f"storage.{self._backend}.as_bucket"] = (own_name, COMMAND_LINE)
        return Sources(directory=options.directory, config=options.config, overrides=given, defaults=defaults)

    def _read_url(self, url: str) -> tuple[str, dict[str, Any]]:
        """The backend of a URL, and the settings that it gives. Raises ConfigError."""
        from bleepstore.config.served_bucket_checks import check_s3_url

        check_s3_url(url)
        hook = discover_plugins(self._options.config, lenient=False).manager.hook
        installed = [spec for specs in hook.bleepstore_storage_backends() for spec in specs]
        servable = [spec for spec in installed if spec.name in (*CLOUDS, FILES)]
        file = find_file(self._options.config, os.environ, Path())
        try:
            spec, values = read_url(url, servable, disabled_plugins(file, os.environ).names)
        except ValueError as error:
            raise ConfigError(f"--files: {error}") from None
        return spec.name, values

    def _with_cloud_options(self, settings: Settings) -> Settings:
        """Apply ``--as-bucket`` and ``--read-only`` to a cloud that only the configuration selects."""
        at = f"storage.{settings.storage.backend}"
        for name in ("as_bucket", "read_only"):
            if value := getattr(self._options, name):
                sections = {**settings.sections, at: replace(settings.sections[at], **{name: value})}
                sources = {**settings.sources, f"{at}.{name}": COMMAND_LINE}
                settings = replace(settings, sections=sections, sources=sources)
        return settings

    def adjust(self, settings: Settings) -> Settings:
        self._check_backend(settings)
        if settings.storage.backend in CLOUDS:
            settings = self._with_cloud_options(settings)
        if self._options.exclude:
            section = settings.sections[at := f"storage.{FILES}"]
            exclude = tuple(dict.fromkeys((*section.exclude, *self._options.exclude)))
            try:
                section = replace(section, exclude=exclude)
            except ValueError as error:
                raise ConfigError(f"--exclude: {error}") from None
            settings = replace(settings, sections={**settings.sections, at: section})
        if not self._buckets:
            return settings
        sources = {**settings.sources}
        sources["buckets"] = ", ".join(filter(None, (sources.get("buckets"), "command line")))
        settings = replace(settings, buckets=(*settings.buckets, *self._buckets), sources=sources)
        check_buckets(settings, lambda _: "--bucket")
        return settings

    def _check_backend(self, settings: Settings) -> None:
        backend = settings.storage.backend
        source = settings.sources.get("storage.backend")
        if backend != self._backend and self._options.files is not None:
            place = "a folder" if self._backend == FILES else self._options.files
            raise ConfigError(
                f"{source}: storage.backend: is {backend}, but --files serves {place}: remove one of them"
            )
        if backend in CLOUDS and self._options.exclude:
            raise ConfigError("--exclude applies only to a served folder: remove it, or serve a prefix")
        for name in ("as-bucket", "exclude", "read-only"):
            if backend not in (FILES, *CLOUDS) and getattr(self._options, name.replace("-", "_")):
                or_bucket = "" if name == "exclude" else " or cloud bucket"
                raise ConfigError(
                    f"--{name} applies only to a served folder{or_bucket}: add --files FOLDER, or remove it"
                )

    def ready(self, settings: Settings, banner: Sequence[str]) -> None:
        print_result(*([json_line(settings)] if self._options.json else banner))


def _without_parents(folder: str) -> str:
    # A path with ``..`` would stop working if the current folder is removed.
    return os.path.realpath(os.path.expanduser(folder)) if ".." in folder.split("/") else folder  # noqa: PTH111 - Path.expanduser can raise


def json_line(settings: Settings) -> str:
    """JSON for programs that use and stop the server. It contains the secret key."""
    return json.dumps(
        {
            "endpoint": settings.server.url,
            "console": settings.console.url or None,
            "access_key": settings.auth.access_key,
            "secret_key": settings.auth.secret_key.reveal(),
            "region": default_region(settings),
            "pid": os.getpid(),
        }
    )
