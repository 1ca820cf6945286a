"""The code of ``bleepstore.testing.plugin_hygiene``, which describes its use."""

# ruff: noqa: D102 - the names of tests describe them
from __future__ import annotations

import logging
import re
import subprocess
import sys
from collections.abc import Iterable
from typing import Any, ClassVar

import pytest
from bleepstore.app.plugins.discovery import Plugins, discover
from bleepstore.app.plugins.plugin_imports import all_imports, core_imports
from bleepstore.metadata import MetadataEngine
from bleepstore.optional.own_packages import BUNDLED, is_built_in
from bleepstore.plugin import PROJECT, Context, MetadataSpec, StorageSpec
from bleepstore.settings import Settings
from bleepstore.storage import StorageBackend
from importlib_metadata import EntryPoint, entry_points, packages_distributions, requires

from bleepstore_testing.kits import kit_plugin
from bleepstore_testing.kits.example_settings import example_section, required_settings
from bleepstore_testing.kits.published import may_import

_IMPORT = """
import importlib, sys
import bleepstore.hookspecs
before = set(sys.modules)
importlib.import_module(sys.argv[1])
print(*sorted(set(sys.modules) - before))
"""


class PluginHygiene:
    """Tests that every plugin must pass before the server calls its hooks."""

    name: ClassVar[str] = ""
    """The name of the entry point."""

    # --- override these if the defaults do not fit ------------------------------------------------

    def sdk(self, point: EntryPoint) -> frozenset[str]:
        """Top-level packages that only ``build`` may import. Default: all requirements of the plugin."""
        assert point.dist is not None
        required = {_project(line) for line in requires(point.dist.name) or ()}
        return frozenset(
            package
            for package, owners in packages_distributions().items()
            for owner in owners
            if _project(owner) in required and not _project(owner).startswith(PROJECT)
        )

    def section(self, spec: StorageSpec | MetadataSpec) -> Any:
        """The settings with which the tests call ``build``. Default: the default settings of the spec.

        A required setting gets an example value, such as ``"example"`` or ``1``.
        """
        return example_section(spec.section) if spec.section is not None else None

    # --- the checks -------------------------------------------------------------------------------

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        """Report skipped tests. An override should call this method."""
        if metafunc.function.__module__ == __name__:  # the author's own tests may use pytest-asyncio
            kit_plugin.register(metafunc)

    @pytest.fixture
    def point(self) -> EntryPoint:
        """The plugin's entry point."""
        assert self.name, f"set the name of the plugin in {type(self).__name__}, for example: name = 'shelf'"
        found: list[EntryPoint] = [p for p in entry_points(group=PROJECT) if p.name == self.name]
        assert len(found) == 1, f"{len(found)} entry points in the group {PROJECT} are named {self.name}"
        return found[0]

    @pytest.fixture
    def plugins(self, point: EntryPoint) -> Plugins:
        """Discover only this plugin, as the server would."""
        return discover(found=[point])

    def test_discovery_accepts_the_plugin(self, plugins: Plugins) -> None:
        """The plugin can be imported, names the API version that it needs, and has no misspelt hooks."""
        (installed,) = plugins.inventory
        assert installed.active

    def test_plugin_implements_at_least_one_hook(self, plugins: Plugins) -> None:
        assert plugins.inventory[0].registers != ()

    def test_hook_methods_are_marked_with_hookimpl(self, plugins: Plugins) -> None:
        """A method that has the name of a hook but lacks ``hookimpl`` would never be called."""
        plugin = plugins.manager.get_plugin(self.name)
        looks = {name.removeprefix(f"{PROJECT}_") for name in dir(plugin) if name.startswith(f"{PROJECT}_")}
        assert looks == set(plugins.inventory[0].registers)

    def test_plugin_has_the_name_of_its_entry_point(self, plugins: Plugins) -> None:
        """The attribute ``name`` is optional, because the name of the entry point counts."""
        assert getattr(plugins.manager.get_plugin(self.name), "name", self.name) == self.name

    def test_plugin_imports_published_modules_only(self, point: EntryPoint) -> None:
        """All other modules of the core can change without notice."""
        if is_built_in(point.module):  # it requires the core in its own version
            return
        package = point.module.partition(".")[0]
        private = [
            f"{where} {PROJECT}.{name}" for where, name in core_imports(package) if not may_import(name)
        ]
        for where, name in all_imports(package):
            imported_package = name.partition(".")[0]
            if imported_package in BUNDLED:  # their published modules have names below `bleepstore`
                private.append(f"{where} {imported_package}")
        assert not private, f"not published: {', '.join(dict.fromkeys(private))}"

    def test_importing_the_plugin_imports_no_sdk(self, point: EntryPoint) -> None:
        """A plugin that is installed but not selected must cost almost nothing."""
        run = subprocess.run(  # noqa: S603 - our own interpreter and text
            [sys.executable, "-c", _IMPORT, point.module], capture_output=True, text=True, check=True
        )
        imported = {module.partition(".")[0] for module in run.stdout.split()}
        assert imported & self.sdk(point) == set()

    def test_engines_are_built_from_the_default_section(self, plugins: Plugins) -> None:
        """``build`` must not open or connect to anything. ``start`` does this."""
        untested = []
        for spec in self.specs(plugins):
            try:
                made = spec.build(self.context(self.section(spec)))
            except Exception as error:
                has_examples = type(self).section is PluginHygiene.section
                required = list(required_settings(spec.section)) if spec.section else []
                if not (has_examples and required):
                    raise
                untested.append(f"{spec.name} refuses example values for {', '.join(required)} ({error})")
            else:
                assert isinstance(made, StorageBackend if isinstance(spec, StorageSpec) else MetadataEngine)
        if untested:
            pytest.skip(f"{'; '.join(untested)}: override section()")

    def specs(self, plugins: Plugins) -> Iterable[StorageSpec | MetadataSpec]:
        """All storage backends and metadata engines of the plugin."""
        hook = plugins.manager.hook
        for specs in (*hook.bleepstore_storage_backends(), *hook.bleepstore_metadata_engines()):
            yield from specs

    def context(self, section: Any) -> Context:
        """A context for ``build`` without a running server."""
        log = logging.getLogger(f"{PROJECT}.{self.name}")
        settings = Settings(sections=_TopSections(self.name))
        return Context(settings=settings, section=section, log=log, clock=lambda: 0)


class _TopSections(dict[str, Any]):
    """Creates a top-level section of a plugin when ``build`` needs it."""

    def __init__(self, plugin: str) -> None:
        super().__init__()
        self._plugin = plugin

    def __missing__(self, name: str) -> Any:
        plugins = discover(found=entry_points(group=PROJECT, name=self._plugin))
        shapes = {
            spec.name: spec.section for specs in plugins.manager.hook.bleepstore_sections() for spec in specs
        }
        try:
            return example_section(shapes[name])
        except ValueError as error:
            pytest.skip(f"the section {name} refuses example values ({error}): override context()")


def _project(requirement: str) -> str:
    """The normalized name of the distribution in a requirement."""
    name = re.split(r"[^\w.-]", requirement)[0]
    return name.lower().replace("_", "-").replace(".", "-")
