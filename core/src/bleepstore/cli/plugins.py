"""``bleepstore plugins``: lists installed plugins, their hooks, and missing packages."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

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
    if options.json:
        entries = [{name: getattr(plugin, name) for name in JSON_FIELDS} for plugin in inventory]
        print_json(entries, indent=2)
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
    return DONE
