"""``bleepstore plugins``: lists installed plugins, their hooks and old imports, and missing packages."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from typing import Any

from bleepstore.app.plugins.built_in_names import is_built_in
from bleepstore.app.plugins.discovery import OLD_NAMES
from bleepstore.app.plugins.plugin_imports import renamed_imports
from bleepstore.cli.options import add_config_option, discover_plugins
from bleepstore.optional.bundled_parts import REINSTALL
from bleepstore.optional.install_command import install_command
from bleepstore.optional.parts import PARTS
from bleepstore.optional.tool_records import tool_record
from bleepstore.terminal import DONE, print_json, print_result, table

JSON_FIELDS = ("name", "distribution", "version", "module", "active", "registers", "problem")


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print JSON")
    add_config_option(parser)


def run(options: Namespace) -> int:
    plugins = discover_plugins(options.config)
    inventory = plugins.inventory
    renamed = {p: {} if is_built_in(p.module) else renamed_imports(p.module) for p in inventory}
    if options.json:
        entries = [
            {**{name: getattr(plugin, name) for name in JSON_FIELDS}, "renamed_modules": renamed[plugin]}
            for plugin in inventory
        ]
        print_json([*entries, *_earlier_names(entries)], indent=2)
        return DONE
    rows = [("NAME", "VERSION", "DISTRIBUTION", "ACTIVE", "REGISTERS")]
    rows += [
        (p.name, p.version, p.distribution, "yes" if p.active else "no", ", ".join(p.registers))
        for p in inventory
    ]
    print_result(*table(rows))
    installed = {plugin.name for plugin in inventory}
    missing = {part.package: part for part in PARTS.values() if part.name not in installed}
    for package, part in missing.items():
        print_result(part.left_out or f"{package} is not installed: {install_command(part)}")
    for removed in plugins.manager.removed_parts:
        print_result(f"{removed.name} is not installed: {REINSTALL}")
    if len(missing) > 1 and tool_record() is not None:
        print_result(
            "To add several extras, list them all in one command: each command replaces the previous one."
        )
    for plugin, modules in renamed.items():
        for old, new in modules.items():
            print_result(f"{plugin.name} imports {old}, which was renamed to {new}; the old name still works")
    for line in (*plugins.manager.replacements, *plugins.manager.notices):
        print_result(str(line))
    return DONE


def _earlier_names(entries: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The entries of renamed plugins again, under the names that programs for an earlier release look up."""
    taken = {entry["name"] for entry in entries}
    return [
        {**entry, "name": old, "renamed_to": entry["name"]}
        for old, new in OLD_NAMES.items()
        for entry in entries
        if old not in taken and entry["name"] == new[0] and is_built_in(entry["module"])
    ]
