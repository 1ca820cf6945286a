"""``bleepstore import``.

With a source, its objects are copied to the store. Without a source, the command adds metadata for objects
that are already in the cloud of a gateway: other programs wrote them, or the metadata of the store is lost.
Objects that the store already has are skipped, so that an interrupted import can be continued.
"""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, nullcontext, suppress
from functools import partial
from itertools import islice
from pathlib import Path

from bleepstore.app.lost_store import check_not_lost
from bleepstore.config import minio_volumes
from bleepstore.config.data_directory import check_writable, local_objects, missing_database
from bleepstore.exchange import Services
from bleepstore.imports import ImportSource, Unreadable
from bleepstore.interprocess import system
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.sqlite.system_files import content_of
from bleepstore.terminal import NO_STORE, CommandFailed, Line, print_error
from bleepstore.upkeep.upstream_listing import gateway_of, upstream_of
from bleepstore.user_input.bucket_addresses import merge_prefixes, whole_bucket

from bleepstore_transfer import s3_endpoint
from bleepstore_transfer.adopting import adopt_all
from bleepstore_transfer.command_runner import add_options, run_on_store
from bleepstore_transfer.copying import copy_source, selected_buckets
from bleepstore_transfer.import_sources import Source
from bleepstore_transfer.plugin_sources.source_choice import is_plugin_source, open_source
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.self_copies import check_import, report_own_buckets
from bleepstore_transfer.source_dialects import for_new_store
from bleepstore_transfer.store_folders import is_data_directory, was_served
from bleepstore_transfer.tree_source import TreeSource, has_only_objects

CLOUD_SCHEMES = ("gs://", "az://")
SCHEMES = (s3_endpoint.SCHEME, *CLOUD_SCHEMES)
NEEDS_SOURCE = "only a gateway can import without a SOURCE: specify a directory or s3://..."
NO_SETTINGS = "--settings needs whole buckets on another S3 server as SOURCE: s3://[BUCKET]"
WITHOUT_METADATA = (
    "is read as a directory, without MinIO's content types, metadata and settings: to keep them, pass the "
    "whole volume as SOURCE, select buckets with --bucket, and enable the minio_compat plugin"
)


def configure(parser: ArgumentParser) -> None:
    text = (
        "a directory of buckets, s3://[BUCKET[/PREFIX]], gs://BUCKET[/PREFIX] or az://CONTAINER[/PREFIX] "
        "(default: the cloud behind a gateway)"
    )
    parser.add_argument("source", nargs="?", metavar="SOURCE", help=text)
    parser.add_argument(
        "--into", type=whole_bucket, metavar="BUCKET", help="import all of SOURCE into this bucket"
    )
    s3_endpoint.add_options(parser)
    text = "import all versions and delete markers of an S3 server, as replicas: the later write wins"
    parser.add_argument("--replica", action="store_true", help=text)
    text = "also copy bucket settings from an S3 server, such as policies, versioning and lifecycle rules"
    parser.add_argument("--settings", action="store_true", dest="settings_too", help=text)
    text = "delete unchanged copies from earlier imports if SOURCE no longer has them"
    parser.add_argument("--delete", action="store_true", help=text)
    text = "take over a gateway's objects, after its metadata.db or its marker in the cloud was lost"
    parser.add_argument("--claim", action="store_true", help=text)
    add_options(parser)
    parser.set_defaults(arrange=_arrange, writes_with_keys=lambda options: not options.dry_run)


def _arrange(options: Namespace) -> None:
    """Decide whether a single argument is the store or the source.

    With a configured store, a single argument is the SOURCE, unless it is or can become a store.
    """
    word: str | None = options.directory
    if word is None or options.source is not None:
        return
    cannot_be_store = word.startswith(SCHEMES) or _is_no_store(Path(word))
    if options.config is not None:
        is_source = cannot_be_store or options.into  # --into needs a SOURCE
    else:
        is_source = cannot_be_store and options.is_store_configured()
    if is_source:
        options.directory = None
        options.source = word
    elif word.startswith(SCHEMES):
        _check_directory(options)


def run(options: Namespace) -> int:
    merge_prefixes(options)
    _check(options)
    work = partial(_import, options)
    preview = partial(_preview, options)
    if options.source is not None and not options.source.startswith(SCHEMES):
        remedy = "upload files with `aws s3 sync`, or import from a running server with s3://"
        reason = system.not_on_windows("import from a folder or a MinIO volume", remedy)
        if reason:
            raise CommandFailed(reason)
        try:
            source = open_source(options)
        except Unreadable as error:
            report = Report(Line(), options.json)
            report.add_finding("unreadable", options.source, "", str(error))
            return report.finish()
        if source is None:
            _check_tree_source(options)
        elif options.delete:
            raise CommandFailed("--delete cannot be used with a MinIO volume: import it into a new store")
        else:
            work = partial(_import_from_plugin, options, source)
            preview = work
            if source.dialect is not None:
                options.settings = for_new_store(options.settings, source.dialect)
                options.open_store = partial(options.open_store, settings=options.settings)

    database = missing_database(options.settings)
    check_not_lost(options.settings)
    if database is not None:  # the store does not exist yet
        adopts = options.source is None and not options.claim
        if adopts and local_objects(options.settings) is not None:
            raise CommandFailed(f"{database}: {NO_STORE}; {NEEDS_SOURCE}")
        if options.dry_run and options.source is not None:
            print_error(f"{database.parent} has no store yet: the import would create one")
            return asyncio.run(run_on_store(options, nullcontext, preview))
        if not options.dry_run:
            check_writable(options.settings)

    claim = "forced" if options.claim and options.overwrite else options.claim
    store = partial(options.open_store, create=not options.dry_run, claim=claim, shared=not claim)
    return asyncio.run(run_on_store(options, store, work))


def _check(options: Namespace) -> None:
    """Check that the options fit together. Raises CommandFailed."""
    if options.claim and options.dry_run:
        raise CommandFailed("--claim and --dry-run cannot be used together")
    if options.replica and options.overwrite:
        raise CommandFailed(
            "--replica and --overwrite cannot be used together: replicas never replace versions"
        )
    if options.replica and options.delete:
        raise CommandFailed("--replica and --delete cannot be used together: --replica copies delete markers")
    if options.directory is not None and options.source is None:
        _check_directory(options)
    if options.delete and options.source is None:
        raise CommandFailed(
            "--delete needs a SOURCE: to follow a gateway's cloud, use `bleepstore rescan --fix`"
        )
    if options.into is not None and not is_bucket_name(options.into):
        raise CommandFailed(f"--into {options.into}: this is not a valid bucket name")
    if options.replica and not _is_from_server(options):
        raise CommandFailed("--replica needs another S3 server as SOURCE: s3://[BUCKET[/PREFIX]]")
    if options.settings_too:
        has_url_prefix = _is_from_server(options) and _place(options).prefix
        if options.source is None or options.source.startswith(CLOUD_SCHEMES) or has_url_prefix:
            raise CommandFailed(NO_SETTINGS)


def _check_tree_source(options: Namespace) -> None:
    """Check that SOURCE can be imported as a plain directory. Raises CommandFailed."""
    if options.settings_too:
        raise CommandFailed(NO_SETTINGS)
    root = Path(options.source)
    store = options.directory or "DIR"
    volume = _only_volume(root) if options.into is None else None
    if volume is not None:
        text = f"contains only a MinIO data directory: {minio_volumes.how_to_import(volume, store)}"
        raise CommandFailed(f"{root} {text}")
    _check_tree(root, store)
    if any(map(minio_volumes.has_plain_files, (root, root.absolute().parent))):
        print_error(f"{root} {WITHOUT_METADATA}")


def _only_volume(root: Path) -> Path | None:
    """The only folder in ``root``, if it is a volume of MinIO, as ``data`` is in ``/bitnami/minio``."""
    with suppress(OSError):
        folders = (path for path in root.iterdir() if is_bucket_name(path.name) and path.is_dir())
        match list(islice(folders, 2)):
            case [only] if (only / ".minio.sys").is_dir():
                return only
    return None


def _is_from_server(options: Namespace) -> bool:
    return bool(options.source and options.source.startswith(s3_endpoint.SCHEME))


def _check_tree(root: Path, store: str) -> None:
    """Refuse a directory whose files are not objects. Raises CommandFailed."""
    if is_data_directory(root):
        text = "is a BleepStore data directory: run `bleepstore export` on it, and import the result"
        raise CommandFailed(f"{root} {text}")
    if not has_only_objects(root) and minio_volumes.is_volume(root):
        text = "contains MinIO's internal files, which are not objects"
        raise CommandFailed(f"{root} {text}: {minio_volumes.how_to_import(root, store, directly=False)}")


def _check_directory(options: Namespace) -> None:
    """Refuse a source in the place of the data directory: it would become one. Raises CommandFailed."""
    folder = Path(options.directory)
    if options.directory.startswith(SCHEMES):
        url = options.directory.partition("?")[0]  # the query can have a signature
        raise CommandFailed(f"the data directory must come first: bleepstore import DIR {url}")
    if _is_no_store(folder):
        if not is_plugin_source(options, folder):
            _check_tree(folder, "DIR")
        text = "is not a data directory: to import from it, put the data directory first"
        raise CommandFailed(f"{folder} {text}: bleepstore import DIR {folder}")


def _is_no_store(folder: Path) -> bool:
    """Whether a path exists and is not a data directory."""
    if not folder.is_dir():
        return folder.exists()
    if (folder / "metadata.db").exists() or was_served(folder):
        return False
    return any(content_of(folder))


async def _prepare(options: Namespace, services: Services) -> None:
    if not options.dry_run:
        if services.metadata.read_only:
            raise CommandFailed("the store is a backup or is mounted read-only, so nothing can be imported")
        if services.objects.keyring is not None:
            await services.objects.keyring.check()  # one message, instead of one for each object
        await services.objects.recover()


async def _import_from_plugin(
    options: Namespace, source: ImportSource, services: Services | None, report: Report
) -> None:
    from bleepstore_transfer.plugin_sources.source_import import import_source

    if services is not None:
        await _prepare(options, services)
    await import_source(options, source, services, report)
    _report_if_mistyped(options, report)


async def _import(options: Namespace, services: Services, report: Report) -> None:
    gateway = gateway_of(services)
    await _prepare(options, services)
    if options.verify and _is_from_server(options):
        await report_own_buckets(options, services, _source(options, Report.silent()), report)
    if options.replica:
        from bleepstore_transfer.replica_import import check_store, import_replicas

        check_store(services)
        async with _settings(options, services, report):
            await import_replicas(options, _place(options), services, report)
    elif options.source is not None:
        async with _sources(options) as new_source:
            if gateway is not None:
                await check_import(options, services, new_source(Report.silent()))
            async with _settings(options, services, report) as with_own_rules:
                await copy_source(options, services, report, new_source, with_own_rules)
    elif gateway is None:
        raise CommandFailed(NEEDS_SOURCE)
    elif options.into is not None:
        place = "a served folder" if services.objects.is_watched else "the cloud behind a gateway"
        raise CommandFailed(
            f"--into needs a SOURCE: objects in {place} keep their buckets. To copy one of its folders into "
            "a bucket, give that folder as SOURCE"
        )
    else:
        await adopt_all(options, upstream_of(services, gateway, report, options.bucket), report)
    _report_if_mistyped(options, report)
    if options.claim and report.found:  # the exit code would suggest a failure
        print_error("the claim has succeeded: the findings concern only single objects")


def _report_if_mistyped(options: Namespace, report: Report) -> None:
    """A wrong prefix or an unmounted folder must not pass for a finished migration. An empty bucket may."""
    if not options.verify or options.source is None or report.progress.objects or "deleted" in report.counts:
        return
    if options.source.startswith(SCHEMES):
        is_suspect = "/" in options.source.partition("://")[2].strip("/")
    else:
        is_suspect = not any(Path(options.source).iterdir())
    if is_suspect or options.prefix:
        detail = f"{options.source} has no objects" + (" with this prefix" if options.prefix else "")
        report.add_finding("not found", "*", options.prefix, detail)


async def _preview(options: Namespace, _: None, report: Report) -> None:
    """A dry run before the store exists: everything is to import."""
    async with _sources(options) as new_source, _settings(options, None, report):
        source = new_source(report)
        await selected_buckets(options, source, report)
        async for _item in source.items(options.bucket, options.prefix):
            report.progress.objects += 1
            report.count("to import")


@asynccontextmanager
async def _settings(options: Namespace, services: Services | None, report: Report) -> AsyncIterator[set[str]]:
    """List or copy the settings of a server's buckets, around the import of their objects.

    Yields the names of the buckets that get the lifecycle rules of their source.
    """
    if options.source.startswith(CLOUD_SCHEMES):
        yield set()
        names = ["permissions", "bucket settings", "storage classes", "older versions"]
        report.mention(names, "keep the source, or create them again, if you need them")
        return
    if not _is_from_server(options) or _place(options).prefix:
        yield set()
        return
    from bleepstore_transfer.settings_import import SettingsImport

    names = [name async for name in _source(options, report).buckets(options.bucket)]
    settings = SettingsImport(options, services, report)
    await settings.begin({_place(options).bucket or name: name for name in names})
    yield settings.with_own_rules
    await settings.finish()
    report.mention(["users", "ACLs and annotations of objects"], "create them again if you need them")


@asynccontextmanager
async def _sources(options: Namespace) -> AsyncIterator[Callable[[Report], Source]]:
    """Yield a function that opens SOURCE. All its results are closed at the end."""
    async with AsyncExitStack() as stack:

        def new_source(report: Report) -> Source:
            source = _source(options, report)
            stack.push_async_callback(source.close)
            return source

        yield new_source


def _source(options: Namespace, report: Report) -> Source:
    if options.source.startswith(CLOUD_SCHEMES):
        from bleepstore_transfer.cloud_source import CloudSource

        return CloudSource(options, report)
    if not _is_from_server(options):
        return TreeSource(Path(options.source), options.into, report)
    from bleepstore_transfer.endpoint_source import EndpointSource
    from bleepstore_transfer.version_source import VersionSource

    place = _place(options)
    kind = VersionSource if options.replica else EndpointSource
    return kind(s3_endpoint.endpoint_of(options), place, options.into, report)


def _place(options: Namespace) -> s3_endpoint.BucketPrefix:
    place = s3_endpoint.parse_url(options.source)
    if place.bucket is None and options.into is not None:
        raise CommandFailed("--into needs a single bucket as SOURCE: s3://BUCKET")
    return place
