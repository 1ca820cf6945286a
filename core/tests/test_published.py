"""What plugins depend on: the page that is made from it, and the snapshot that it is compared with."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from bleepstore import plugin
from bleepstore.old_names.renamed_modules import VERSION_1
from bleepstore_testing.kits.published import PUBLISHED, may_import
from forwarding_files import source_module

TOOLS = Path(__file__).parents[2] / "tools"
SOURCES = TOOLS.parent / "core" / "src" / "bleepstore"
Tree = dict[str, Any]


@pytest.fixture(scope="module")
def api_snapshot() -> Iterator[ModuleType]:
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(str(TOOLS))
        import api_snapshot

        yield api_snapshot
        sys.modules.pop("api_snapshot")


@pytest.fixture(scope="module")
def plugin_api(api_snapshot: ModuleType) -> Iterator[ModuleType]:
    import plugin_api

    yield plugin_api
    sys.modules.pop("plugin_api")


@pytest.fixture(scope="module")
def now(api_snapshot: ModuleType) -> Tree:
    """The snapshot of the sources."""
    return api_snapshot.snapshot()


@pytest.fixture(scope="module")
def recorded(api_snapshot: ModuleType) -> Tree:
    """The snapshot that is committed."""
    return json.loads(api_snapshot.SNAPSHOT.read_text(encoding="utf-8"))


def copy_of(tree: Tree) -> Tree:
    """It is several times as fast as ``copy.deepcopy``."""
    return json.loads(json.dumps(tree))


# --- the page ---------------------------------------------------------------------------------------


def test_plugin_api_page_is_up_to_date(plugin_api):
    text = plugin_api.PAGE.read_text(encoding="utf-8")
    assert plugin_api.with_published(plugin_api.with_hooks(text)) == text, "run make schemas"


def test_a_hook_without_a_heading_is_an_error(plugin_api):
    text = plugin_api.PAGE.read_text(encoding="utf-8")
    with pytest.raises(ValueError, match=r"headings of these hooks: bleepstore_start$"):
        plugin_api.with_hooks(text.replace("### `bleepstore_start`", "### start"))


def test_stale_hook_on_the_page_is_regenerated(plugin_api):
    text = plugin_api.PAGE.read_text(encoding="utf-8")
    stale = text.replace("def bleepstore_start(services: Services)", "def bleepstore_start(server)")
    stale = stale.replace("Return receivers of events.\n", "Return something\nelse.\n")
    assert stale != text
    assert plugin_api.with_hooks(stale) == text


# --- the snapshot -----------------------------------------------------------------------------------


def test_api_is_compatible_with_the_snapshot_of_its_major_version(api_snapshot, recorded, now):
    if recorded["api_version"][0] == plugin.API_VERSION[0]:
        assert api_snapshot.incompatible(recorded, now) == [], "move API_VERSION, or keep what plugins use"


def test_api_snapshot_is_up_to_date(api_snapshot, recorded, now):
    assert recorded == now, "run make schemas"
    assert api_snapshot.dump(now) == api_snapshot.SNAPSHOT.read_text(encoding="utf-8"), "run make schemas"


def test_root_of_the_package_has_only_published_modules():
    files = {path.stem for path in SOURCES.glob("*.py")}
    assert files - set(PUBLISHED) == {"__init__", "__main__", "_time_units", "_values"}


@pytest.mark.parametrize("package", ["backups", "client", "metadata", "storage"])
def test_module_of_a_published_package_is_listed_or_begins_with_an_underscore(package):
    files = (file.relative_to(SOURCES).with_suffix("") for file in (SOURCES / package).rglob("*.py"))
    modules = {".".join(file.parts).removesuffix(".__init__") for file in files}
    assert {name for name in modules if "._" not in name} - set(PUBLISHED) == set()


def test_plugins_may_import_exactly_the_published_modules_and_sqlite():
    files = (file.relative_to(SOURCES).with_suffix("") for file in SOURCES.rglob("*.py"))
    modules = {".".join(file.parts).removesuffix(".__init__") for file in files}
    of_sqlite = {name for name in modules if name.partition(".")[0] == "sqlite" and "._" not in name}
    assert set(filter(may_import, modules)) == {*PUBLISHED, *of_sqlite, "app"}


def test_published_names_have_docstrings():
    files = []
    for name in PUBLISHED:
        file = Path(find_spec(source_module(f"bleepstore.{name}")).origin)
        is_inner_package = file.name == "__init__.py" and "." in name
        files.append(file.parent if is_inner_package else file)
    rules = "--select=D100,D101,D102,D103,D104,D106"
    command = [sys.executable, "-m", "ruff", "check", "--isolated", "--no-cache", rules, *files]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("old", VERSION_1)
def test_module_of_version_1_has_the_objects_of_its_new_name(old):
    new = VERSION_1[old].replace("bleepstore.", "").split(" and ")
    names = vars(import_module(f"bleepstore.{old}"))
    defined = [vars(import_module(f"bleepstore.{name}")) for name in new]
    shared = [
        name
        for name, thing in names.items()
        if not name.startswith("_") and any(module.get(name) is thing for module in defined)
    ]
    assert len(shared) > 2


def member(modules: Tree, module: str, *path: str) -> Tree:
    tree = modules[module]
    for name in path:
        tree = tree["members"][name]
    return tree


def drop(module: str, *path: str) -> Callable[[Tree], object]:
    return lambda modules: member(modules, module, *path[:-1])["members"].pop(path[-1])


def change(module: str, *path: str, **values: Any) -> Callable[[Tree], object]:
    return lambda modules: member(modules, module, *path).update(values)


def add(parameter: list[str | None], module: str, *path: str) -> Callable[[Tree], object]:
    return lambda modules: member(modules, module, *path)["parameters"].append(parameter)


def also(name: str, like: tuple[str, ...], module: str, *path: str) -> Callable[[Tree], object]:
    return lambda modules: member(modules, module, *path)["members"].update({name: member(modules, *like)})


OPTIONAL = ["new", "keyword-only", "str", "..."]
NEEDED = ["new", "keyword-only", "str", None]
BACKEND = "storage.backend"
STAT = ("storage.native", "NativeBackend", "stat")
VERIFY = (BACKEND, "StorageBackend", "verify")


@pytest.mark.parametrize(
    ("changed", "told"),
    [
        (lambda modules: modules.pop("events"), "bleepstore.events is no longer published"),
        (drop(BACKEND, "Blob"), "storage.backend.Blob: Public object was removed"),
        (drop(*VERIFY), "storage.backend.StorageBackend.verify: Public object was removed"),
        (drop(BACKEND, "Blob", "token"), "storage.backend.Blob.token: Public object was removed"),
        (drop("testing.storage", "StorageKit", "traces"), "StorageKit.traces: Public object was removed"),
        (add(NEEDED, BACKEND, "Blob", "__init__"), "Blob.__init__(new): Parameter was added as required"),
        (change(BACKEND, "Blob", "size", annotation="str"), "storage.backend.Blob.size: was int, is str"),
        (change(BACKEND, "Damaged", bases=["Exception"]), "Damaged: is no longer a StorageFault"),
        (change(*VERIFY, labels=[]), ": was async def(self, blob: Blob) -> None, is def("),
        (change(*VERIFY, returns="int"), "is async def(self, blob: Blob) -> int"),
        (add(OPTIONAL, *STAT), "is abstractmethod async def(self, name: str, *, new: str = ...) -> "),
        (also("new", STAT, "storage.native", "NativeBackend"), "NativeBackend.new: a new abstract method"),
        (
            lambda modules: member(modules, "hookspecs", "bleepstore_routes")["parameters"].pop(),
            "bleepstore.hookspecs.bleepstore_routes(services): Parameter was removed",
        ),
    ],
)  # fmt: skip
def test_incompatible_api_change_is_reported_in_one_line(api_snapshot, now, changed, told):
    new = copy_of(now)
    changed(new["modules"])
    (line,) = api_snapshot.incompatible(now, new)
    assert told in line


@pytest.mark.parametrize(
    "changed",
    [
        add(OPTIONAL, BACKEND, "Blob", "__init__"),
        add(NEEDED, "hookspecs", "bleepstore_commands"),
        also("new", VERIFY, "storage.native", "NativeBackend"),
        also("New", (BACKEND, "Blob"), "storage.backend"),
    ],
    ids=["a field with a default", "an argument of a hook", "a method with a default", "a class"],
)
def test_additions_to_the_api_are_compatible(api_snapshot, now, changed):
    new = copy_of(now)
    changed(new["modules"])
    assert new != now
    assert api_snapshot.incompatible(now, new) == []


def test_a_snapshot_that_breaks_plugins_is_written_with_another_major_version_only(
    api_snapshot, now, tmp_path, monkeypatch, capsys
):
    old = copy_of(now)
    old["modules"][BACKEND]["members"]["Gone"] = old["modules"][BACKEND]["members"]["Blob"]
    path = tmp_path / "snapshot.json"
    path.write_text(api_snapshot.dump(old))
    monkeypatch.setattr(api_snapshot, "SNAPSHOT", path)
    assert api_snapshot.main() == 1
    assert "bleepstore.storage.backend.Gone: Public object was removed\n" in capsys.readouterr().err
    assert json.loads(path.read_text()) == old
    monkeypatch.setattr(api_snapshot, "API_VERSION", (plugin.API_VERSION[0] + 1, 0))
    assert api_snapshot.main() == 0
    assert json.loads(path.read_text())["modules"] == now["modules"]
