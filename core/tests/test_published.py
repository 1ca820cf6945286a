"""What plugins depend on: the page that is made from it, and the snapshot that it is compared with."""

import inspect
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from bleepstore_testing.kits.published import PUBLISHED, may_import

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


def test_api_snapshot_is_up_to_date(api_snapshot, recorded, now):
    assert recorded == now, "run make schemas"
    assert api_snapshot.dump(now) == api_snapshot.SNAPSHOT.read_text(encoding="utf-8"), "run make schemas"


def test_plugins_may_import_exactly_the_published_modules():
    files = (file.relative_to(SOURCES).with_suffix("") for file in SOURCES.rglob("*.py"))
    modules = {".".join(file.parts).removesuffix(".__init__") for file in files}
    assert set(filter(may_import, modules)) == {*PUBLISHED, "app"}


def test_published_names_have_docstrings(now):
    files = set()
    for name in PUBLISHED:
        module = import_module(f"bleepstore.{name}")
        members = [getattr(module, member) for member in now["modules"][name]["members"]]
        definitions = [member for member in members if inspect.isclass(member) or inspect.isfunction(member)]
        homes = [module, *map(inspect.getmodule, definitions)]
        files |= {home.__file__ for home in homes if home.__name__.startswith("bleepstore")}
    rules = "--select=D100,D101,D102,D103,D104,D106"
    command = [sys.executable, "-m", "ruff", "check", "--isolated", "--no-cache", rules, *files]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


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
BACKEND = "storage"
STAT = ("storage.native", "NativeBackend", "stat")
VERIFY = (BACKEND, "StorageBackend", "verify")


@pytest.mark.parametrize(
    ("changed", "told"),
    [
        (lambda modules: modules.pop("events"), "bleepstore.events is no longer published"),
        (drop(BACKEND, "Blob"), "storage.Blob: Public object was removed"),
        (drop(*VERIFY), "storage.StorageBackend.verify: Public object was removed"),
        (drop(BACKEND, "Blob", "token"), "storage.Blob.token: Public object was removed"),
        (drop("testing.storage", "StorageKit", "traces"), "StorageKit.traces: Public object was removed"),
        (add(NEEDED, BACKEND, "Blob", "__init__"), "Blob.__init__(new): Parameter was added as required"),
        (change(BACKEND, "Blob", "size", annotation="str"), "storage.Blob.size: was int, is str"),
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
        also("New", (BACKEND, "Blob"), BACKEND),
    ],
    ids=["a field with a default", "an argument of a hook", "a method with a default", "a class"],
)
def test_additions_to_the_api_are_compatible(api_snapshot, now, changed):
    new = copy_of(now)
    changed(new["modules"])
    assert new != now
    assert api_snapshot.incompatible(now, new) == []
