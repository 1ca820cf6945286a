"""``bleepstore config``: check, show or create a configuration."""

from __future__ import annotations

import os
from argparse import ArgumentParser, Namespace
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from bleepstore.cli.options import add_config_option, configuration, discover_plugins
from bleepstore.config.loader import Choices, Configuration, find_file
from bleepstore.config.parsing.mistakes import Mistakes
from bleepstore.settings import ConfigError, Settings
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import DONE, CommandFailed, add_json_option, print_json, print_outcome, print_result

if TYPE_CHECKING:
    from bleepstore.app.plugins.discovery import Plugins

_ENGINES = (("storage",), ("metadata",), ("encryption",), ("cluster",), ("data_dir",), ("plugins",))
"""The settings on which most checks after the loader depend."""
_ADDRESSES = (("auth",), ("console",), ("server", "host"), ("server", "port"), ("server", "tls"))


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
    from bleepstore.config.data_directory import database_path
    from bleepstore.config.variable_files import minio_warnings

    mistakes = Mistakes()
    notes: list[str] = []
    with mistakes.recording():
        loaded, plugins = configuration(options.config, lenient=False, mistakes=mistakes)
        warnings = [*minio_warnings(os.environ, loaded.warnings)]
        node_settings = _check_files_and_sections(loaded, plugins, options.config, mistakes, warnings, notes)
        if mistakes.affect(*_ENGINES):
            node_settings = _with_default_engines(node_settings)
        with loaded.naming_sources():
            checked = App(node_settings, plugins.manager).check(is_complete=not mistakes.lines)
    if errors := mistakes.in_order():
        if options.json:
            file = find_file(options.config, os.environ, Path())
            print_outcome({"file": file and str(file), "errors": errors}, *errors, as_json=True)
        raise ConfigError(*errors)

    database = database_path(loaded.settings)
    warnings += checked.warnings
    changes = checked.changes and [loaded.without_values(change) for change in checked.changes]
    has_options = any(not isinstance(entry, str) for entry in loaded.settings.buckets)
    has_store = database is not None and os.path.lexists(database)
    if changes is None and (has_store or has_options or loaded.settings.users):
        notes.append(
            f"no store can be read at {database}, so changes are not shown; data_dir names the store"
        )
    name = loaded.path or "no file"
    has_failed = options.strict and warnings
    print_outcome(
        {"file": loaded.path and str(loaded.path), "warnings": warnings, "changes": changes},
        *(f"change: {change}" for change in changes or ()),
        *(f"warning: {warning}" for warning in warnings),
        *(f"note: {note}" for note in notes),
        *([] if has_failed else [f"{name}: ok"]),
        as_json=options.json,
    )
    if has_failed:
        raise CommandFailed(f"{name}: --strict allows no warnings, found {len(warnings)}")


def _check_files_and_sections(
    loaded: Configuration,
    plugins: Plugins,
    config: Path | None,
    mistakes: Mistakes,
    warnings: list[str],
    notes: list[str],
) -> Settings:
    """Run the checks between the loader and ``App.check``. Returns the settings of this node."""
    from bleepstore.app.new_store import with_recorded_exclusions
    from bleepstore.app.settings_warnings import ExposedSecrets
    from bleepstore.backups.target_settings import backup_warnings
    from bleepstore.cli.cluster_spec import cluster_spec
    from bleepstore.cli.launcher import Sources, check_exposed_files
    from bleepstore.cli.start_checks import check_configuration
    from bleepstore.config.backup_key import configured_target
    from bleepstore.config.data_directory import database_path, is_located
    from bleepstore.config.named_files import check_exclusions, check_files, check_folder

    settings = node_settings = loaded.settings
    if mistakes.affect(*_ENGINES):
        return settings
    database = database_path(settings)
    with mistakes.recording(("storage",), *_ADDRESSES), loaded.naming_sources():
        if is_located(settings):
            settings = node_settings = with_recorded_exclusions(settings, database, serves=True)
        if (cluster := cluster_spec(settings, plugins)) is not None:
            node_settings, cluster_notes = cluster.complete_shared_file(settings)
            notes += cluster_notes
        warnings += check_configuration(replace(loaded, settings=node_settings), plugins)

    if loaded.missing_backends:
        mistakes.add(("backup",), CommandFailed("; ".join(loaded.missing_backends)))
    for spec in (spec for specs in plugins.manager.hook.bleepstore_sections() for spec in specs):
        if spec.check is not None and spec.name in settings.sections and not mistakes.affect((spec.name,)):
            with mistakes.recording((spec.name,)), loaded.naming_sources():
                spec.check(settings)
    with mistakes.recording(("encryption",), ("backup",)), loaded.naming_sources():
        warnings += map(loaded.with_source, backup_warnings(settings))
        warnings += check_files(settings, configured_target(settings)[1], loaded.with_source)
    if mistakes.affect(("storage",)):
        return node_settings

    with mistakes.recording(("storage",)), loaded.naming_sources():
        with suppress(FileNotFoundError):  # a deleted current directory contains no key file
            exposed = ExposedSecrets(settings, database and database.parent)
            warnings += map(loaded.with_source, exposed.warnings())
        folder_warnings = check_folder(settings)
        warnings += map(loaded.with_source, folder_warnings)
        if not folder_warnings:
            exclusion_warnings, exclusion_notes = check_exclusions(settings)
            notes += exclusion_notes
            warnings += map(loaded.with_source, exclusion_warnings)
        if is_located(settings) and not folder_warnings:  # otherwise this may be another machine
            check_exposed_files(settings, Sources(config=config))
    return node_settings


def _with_default_engines(settings: Settings) -> Settings:
    """Replace the engines, whose settings have errors. ``App.check`` needs some to check the buckets."""
    default = Settings()
    sections = {name: one for name, one in settings.sections.items() if name != "cluster"}
    return replace(
        settings,
        storage=default.storage,
        metadata=default.metadata,
        encryption=default.encryption,
        sections=sections,
    )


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
