"""``bleepstore salvage``: builds a new store from one whose database is damaged or missing."""

from __future__ import annotations

import shlex
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from pathlib import Path

from bleepstore.backups.needed_files import KEY_FILE_INSIDE
from bleepstore.backups.point_options import add_point_options, refuse_point_options
from bleepstore.cli.options import served_bucket_options
from bleepstore.interprocess import system
from bleepstore.sqlite.files.folder_kinds import check_ordinary_folder, refuse_path_of_target
from bleepstore.sqlite.files.trial_mark import trial_file
from bleepstore.sqlite.mount_points import why_no_new_store
from bleepstore.sqlite.stored_keys import active_keys
from bleepstore.sqlite.system_files import content_of
from bleepstore.storage.disk_files import is_present
from bleepstore.storage.native import RESERVED
from bleepstore.terminal import DONE, FOUND, CommandFailed, print_error, print_json, print_result

from bleepstore_backup.folder import DATABASE, check_outside, failures, places_of, summary
from bleepstore_backup.local_backend import TIMEOUT, disk_timeout
from bleepstore_backup.opaque_backend import has_opaque_backend
from bleepstore_backup.restorable_copy import restore_steps
from bleepstore_backup.restores.restore import SESSIONS_ENDED
from bleepstore_backup.restores.trial import TRIAL
from bleepstore_backup.salvage.new_disks import check_folders
from bleepstore_backup.salvage.new_store import Outcome, build
from bleepstore_backup.salvage.old_store import opened
from bleepstore_backup.salvage.salvage_report import REPORT
from bleepstore_backup.salvage.server_configuration import ServerConfiguration
from bleepstore_backup.salvage.url_backup import FOLDER, with_backup_at_url
from bleepstore_backup.settings import add_key_option, is_url
from bleepstore_backup.store_location import location_lines


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("new", metavar="NEW", type=Path, help="a new or empty directory for the new store")
    text = "fill in the damaged ranges from this backup (a folder or a URL)"
    parser.add_argument("--backup", metavar="BACKUP", help=text)
    add_point_options(parser)
    add_key_option(parser)
    text = "also take files from the data directory of another cluster node (repeatable)"
    parser.add_argument("--node", metavar="FOLDER", type=Path, action="append", default=[], help=text)
    text = (
        "an additional disk of the old store, if it has moved or if the first disk or the disk list is "
        "lost (repeatable)"
    )
    parser.add_argument("--disk", metavar="FOLDER", type=Path, action="append", default=[], help=text)
    text = "an empty directory that becomes an additional disk of the new store (repeatable)"
    parser.add_argument("--new-disk", metavar="FOLDER", type=Path, action="append", default=[], help=text)
    parser.add_argument(
        "--json", action="store_true", help="print a JSON object for each finding, and a summary"
    )


def run(options: Namespace) -> int:
    """Salvage, print, and return the exit code. Raises CommandFailed."""
    if options.settings.storage.backend != "local":
        raise CommandFailed(_other_recovery(options))
    for is_asked, part in (
        (options.node, "clusters"),
        (options.disk or options.new_disk, "stores with several disks"),
    ):
        if is_asked and (refusal := system.not_on_windows(part)):
            raise CommandFailed(refusal)
    database, objects = places_of(options.settings)
    assert objects is not None
    new: Path = options.new
    TIMEOUT.set(disk_timeout(options.settings))
    has_url = is_url(options.backup or "")
    if not has_url:
        refuse_path_of_target(options.backup)
        refuse_point_options(options, "--backup does not specify one")
    backup = None if has_url or options.backup is None else Path(options.backup)
    with failures(new):
        directory = options.directory or options.settings.data_dir
        sources = [objects, *options.node, *map(Path, filter(None, (backup, directory)))]
        for folder in (new, *options.new_disk):
            check_ordinary_folder(folder, "the path of a new folder")
            _check_apart(folder, sources)
        if why := why_no_new_store(new):
            raise CommandFailed(why)
        if not _is_empty(new, FOLDER if has_url else ""):
            raise CommandFailed(f"{new}: is not empty: choose a new or empty directory")
        check_folders(options.new_disk, new)
        with (
            opened(database, objects, options.node, backup, options.disk) as local,
            with_backup_at_url(local, options) if has_url else nullcontext(local) as old,
        ):
            is_node = old.is_node or options.settings.metadata.engine != "sqlite" or bool(options.node)
            configuration = ServerConfiguration(options.settings, options.open_store)
            source = old._replace(is_node=is_node, is_trial=is_present(trial_file(database)))
            outcome = build(source, new, options.new_disk, configuration, as_json=options.json)
        steps = [*map(options.complete, _next_steps(database.parent, new, outcome))]
        if not source.is_trial:
            steps += location_lines(options.config, new)
        if options.json:
            print_json({"kind": "summary", **outcome.report.counts})
            for line in steps:
                print_error(line)
        else:
            print_result(f"{new}: {summary(new / DATABASE)}", *steps)
        for text in old.missing_disks:
            print_error(f"the new store may lack many objects: {text}")
    return FOUND if outcome.report.has_loss else DONE


def _is_empty(folder: Path, ignored: str = "") -> bool:
    return not is_present(folder) or all(path.name == ignored for path in content_of(folder))


def _other_recovery(options: Namespace) -> str:
    """The steps for a store without the local backend, which cannot be salvaged."""
    if has_opaque_backend(options):
        return _opaque_recovery(options)
    new = shlex.quote(str(options.new.absolute()))
    restore = f"With a backup, run `bleepstore restore {new} {shlex.quote(options.backup or 'BACKUP')}`"
    loss = "This loses users, tags, ACLs and bucket settings"
    database, _ = places_of(options.settings)
    if serve_options := served_bucket_options(database):
        return (
            "a served bucket needs no salvage, because its objects do not depend on the database. Stop the "
            f"server. {restore}, then the command that it prints. Without a backup, run `bleepstore serve "
            f"{new} {serve_options}`, and claim the marker if it asks you to. {loss}"
        )
    if options.settings.storage.backend != "files":
        # With the option first, the command is not completed with the old data directory.
        file = options.settings.server.configuration_file
        claim = f"bleepstore import --claim {new}" + (f" --config {shlex.quote(file)}" if file else "")
        return (
            f"salvage works only for the local storage backend. For a gateway, stop the server. {restore}. "
            f"Without a backup, run `{claim}`. {loss}. Then start the "
            f"server with `bleepstore serve {new}`"
        )
    folder = options.settings.sections["storage.files"]
    path = folder.path.absolute()
    words = ["--files", str(path), *(f"--exclude={name}" for name in folder.exclude)]
    words += ["--as-bucket", folder.as_bucket] * bool(folder.as_bucket) + ["--read-only"] * folder.read_only
    # The mark of a read-only folder belongs to another store.
    unmark = "" if folder.read_only else f"`rm -r {shlex.quote(str(path / RESERVED))}`, then "
    return (
        f"a served folder needs no salvage, because its files do not depend on the database. Stop the "
        f"server. {restore}, then the command that it prints. "
        f"Without a backup, run {unmark}`bleepstore serve {new} "
        f"{shlex.join(words)}`. {loss}"
    )


def _opaque_recovery(options: Namespace) -> str:
    backup = [options.backup] if options.backup else []
    steps = (
        f"salvage works only for the local storage backend, not for {options.settings.storage.backend}. "
        f"To restore the metadata from a backup, {restore_steps(backup)}. "
        "Then run `bleepstore scrub DIR`, without --trash. Without a backup, no command can recover the "
        "objects: keep the database and the blobs, because only the database records which object each "
        "blob belongs to"
    )
    return str(options.complete(steps))


def _check_apart(new: Path, sources: Sequence[Path]) -> None:
    """Refuse a new store inside a source, except in the place of a dead first disk. Raises CommandFailed."""
    for source in sources:
        if new.resolve().is_relative_to(source.resolve()) and not _is_empty(source):
            raise CommandFailed(
                f"{new}: is inside {source}, which salvage does not change: choose another directory"
            )
    check_outside(new)


def _next_steps(old: Path, new: Path, outcome: Outcome) -> Iterator[str]:
    if outcome.report.has_loss:
        yield f"Some data or settings are lost or may be outdated. All findings are in {new / REPORT}."
    else:
        yield "No loss was found."
    if active_keys(new / DATABASE):
        is_inside = (old / KEY_FILE_INSIDE).exists()
        key_file = new.resolve() / KEY_FILE_INSIDE if is_inside else f"{new.resolve()}.key"
        yield f"The store has users: copy its key file to {key_file}, unless auth.key_file points to it."
        if outcome.report.has_loss:
            yield (
                "If the latest changes are lost, replaced secret keys and removed users are valid again: "
                "check `bleepstore user list` before clients can reach the server."
            )
    if is_present(trial_file(new / DATABASE)):
        yield TRIAL
    yield SESSIONS_ENDED
    yield from outcome.precautions.lines()
