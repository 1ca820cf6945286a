"""``bleepstore config``: check, show or create a configuration."""

from __future__ import annotations

import os
from argparse import ArgumentParser, Namespace
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from bleepstore.cli.options import add_config_option, configuration, discover_plugins
from bleepstore.config.loader import Choices
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import DONE, CommandFailed, add_json_option, print_json, print_outcome, print_result


def configure(parser: ArgumentParser) -> None:
    actions = parser.add_subparsers(metavar="ACTION", required=True)
    for name, text, action in (
        ("check", "report errors in the configuration", _check),
        ("show", "print the current settings, with secrets as ***", _show),
        ("schema", "print the JSON Schema of the configuration file", _schema),
        ("init", "write a commented sample file in YAML", _init),
    ):
        parser = actions.add_parser(name, help=text)
        parser.set_defaults(action=action)
        add_json_option(parser)
        if action in (_check, _show):
            parser.add_argument("file", nargs="?", type=Path, metavar="FILE", help="same as --config FILE")
            add_config_option(parser)
        if action is _check:
            parser.add_argument("--strict", action="store_true", help="fail if there is a warning")
        elif action is _init:
            parser.add_argument("file", nargs="?", type=Path, default=Path("bleepstore.yaml"))


def run(options: Namespace) -> int:
    if options.action in (_check, _show) and options.file is not None:
        if options.config not in (None, options.file):
            raise CommandFailed(f"{options.file} and --config {options.config}: specify only one file")
        options.config = options.file
    options.action(options)
    return DONE


def _check(options: Namespace) -> None:
    from bleepstore.app.application import App
    from bleepstore.app.new_store import with_recorded_exclusions
    from bleepstore.app.settings_warnings import ExposedSecrets
    from bleepstore.backups.target_settings import backup_warnings
    from bleepstore.cli.cluster_spec import cluster_spec
    from bleepstore.cli.launcher import Sources, check_exposed_files
    from bleepstore.cli.start_checks import check_configuration
    from bleepstore.config.backup_key import configured_target
    from bleepstore.config.data_directory import database_path, is_located
    from bleepstore.config.named_files import check_exclusions, check_files, check_folder
    from bleepstore.config.variable_files import minio_warnings

    loaded, plugins = configuration(options.config, lenient=False)
    if is_located(loaded.settings):
        settings = with_recorded_exclusions(loaded.settings, database_path(loaded.settings), serves=True)
        loaded = replace(loaded, settings=settings)
    warnings = [*minio_warnings(os.environ, loaded.warnings)]
    node_settings = loaded.settings
    notes: list[str] = []
    if (cluster := cluster_spec(loaded.settings, plugins)) is not None:
        node_settings, notes = cluster.complete_shared_file(loaded.settings)
    with loaded.naming_sources():
        warnings += check_configuration(replace(loaded, settings=node_settings), plugins)
        if loaded.missing_backends:
            raise CommandFailed("; ".join(loaded.missing_backends))
        for spec in (spec for specs in plugins.manager.hook.bleepstore_sections() for spec in specs):
            if spec.check is not None and spec.name in loaded.settings.sections:
                spec.check(loaded.settings)
        warnings += map(loaded.with_source, backup_warnings(loaded.settings))
        warnings += check_files(loaded.settings, configured_target(loaded.settings)[1], loaded.with_source)
        database = database_path(loaded.settings)
        with suppress(FileNotFoundError):  # a deleted current directory contains no key file
            exposed = ExposedSecrets(loaded.settings, database and database.parent)
            warnings += map(loaded.with_source, exposed.warnings())
        folder_warnings = check_folder(loaded.settings)
        warnings += map(loaded.with_source, folder_warnings)
        if not folder_warnings:
            exclusion_warnings, exclusion_notes = check_exclusions(loaded.settings)
            notes += exclusion_notes
            warnings += map(loaded.with_source, exclusion_warnings)
        if is_located(loaded.settings) and not folder_warnings:  # otherwise this may be another machine
            check_exposed_files(loaded.settings, Sources(config=options.config))
        checked = App(node_settings, plugins.manager).check()
    warnings += checked.warnings
    has_options = any(not isinstance(entry, str) for entry in loaded.settings.buckets)
    if checked.changes is None and (has_options or loaded.settings.users):
        notes.append(
            f"no store can be read at {database}, so changes are not shown; data_dir names the store"
        )
    name = loaded.path or "no file"
    has_failed = options.strict and warnings
    print_outcome(
        {"file": loaded.path and str(loaded.path), "warnings": warnings, "changes": checked.changes},
        *(f"change: {change}" for change in checked.changes or ()),
        *(f"warning: {warning}" for warning in warnings),
        *(f"note: {note}" for note in notes),
        *([] if has_failed else [f"{name}: ok"]),
        as_json=options.json,
    )
    if has_failed:
        raise CommandFailed(f"{name}: --strict allows no warnings, found {len(warnings)}")


def _show(options: Namespace) -> None:
    from bleepstore.config.schema_and_sample import show, shown_document

    settings = configuration(options.config)[0].settings
    if options.json:
        print_json(shown_document(settings), indent=2)
    else:
        print_result(*show(settings).removesuffix("\n").split("\n"))


def _schema(_: Namespace) -> None:
    from bleepstore.config.schema_and_sample import config_schema

    choices = _choices()
    print_json(config_schema(choices.sections, choices.targets), indent=2)


def _init(options: Namespace) -> None:
    from bleepstore.config.schema_and_sample import sample

    if options.file.suffix.lower() == ".toml":
        raise CommandFailed(f"{options.file}: the sample is YAML, not TOML: choose a name that ends in .yaml")
    text = sample(_choices().sections)
    try:
        write_file(options.file, text.encode(), replace=False)  # private, because the user will add secrets
    except FileExistsError:
        raise CommandFailed(f"{options.file}: already exists: delete it or choose another name") from None
    except OSError as error:
        raise CommandFailed(f"{options.file}: {error.strerror}") from error
    print_outcome({"file": str(options.file)}, f"{options.file}: written", as_json=options.json)


def _choices() -> Choices:
    """The configuration sections and kinds of targets of the installed plugins."""
    return Choices.of(discover_plugins().manager.hook)
