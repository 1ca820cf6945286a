"""The import contract finds each way in which the rest of the core could use the SQLite engine."""

import pytest

pytestmark = pytest.mark.system

KERNEL = "bleepstore.app"
SHARED = "bleepstore.sqlite.claims"
ENGINE = "bleepstore.sqlite.new_module"


def is_kept(monkeypatch, importer=KERNEL, imported=SHARED, source=""):
    import engine_contract
    from grimp import ImportGraph  # only the packages for development have it

    graph = ImportGraph()
    for module in ("bleepstore", "bleepstore.sqlite", KERNEL, SHARED, ENGINE):
        graph.add_module(module)
    graph.add_import(importer=importer, imported=imported)
    monkeypatch.setattr(engine_contract, "_source", lambda module: source)
    options = {"shared_modules": [SHARED]}
    return engine_contract.HiddenEngine("engine", {}, options).check(graph, verbose=False).kept


def test_shared_modules_settings_and_the_logger_are_allowed(monkeypatch):
    assert is_kept(monkeypatch, source="names = 'sqlite', 'metadata.sqlite.path', 'bleepstore.sqlite'")


@pytest.mark.parametrize("importer", [KERNEL, SHARED, "bleepstore", "bleepstore.sqlite"])
def test_import_of_a_new_engine_module_breaks_the_contract(monkeypatch, importer):
    assert not is_kept(monkeypatch, importer, ENGINE)


@pytest.mark.parametrize(
    "source",
    [
        "import sqlite3",
        "from aiosqlite import connect",
        "import_module('sqlite3')",
        "preloaded = ['sqlite.engine']",
        "lazy('bleepstore.sqlite.schema.connect')",
        "import_module(f'bleepstore.sqlite.{name}')",
    ],
)
def test_driver_or_name_in_a_string_breaks_the_contract(monkeypatch, source):
    assert not is_kept(monkeypatch, source=source)
