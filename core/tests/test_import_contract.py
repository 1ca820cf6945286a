"""Our plugins share one list of the private modules that they may import, and it has a maximum."""

from configparser import ConfigParser

import pytest
from bleepstore.optional.own_packages import BUNDLED, PACKAGES

from tests.support.repository import ROOT

MAX_PRIVATE_MODULES = 89
"""Lower it when the list gets shorter. To import a further module, remove another import first."""


def test_all_our_plugins_share_one_list_of_private_modules_within_the_maximum():
    rules = ConfigParser()
    rules.read(ROOT / ".importlinter")
    contracts = [section for section in rules.values() if section.get("type") == "published_imports"]

    importers = {name for contract in contracts for name in contract["importers"].split()}
    assert importers == PACKAGES - BUNDLED - {"bleepstore"}
    (listed,) = (contract["private_modules"] for contract in contracts if "private_modules" in contract)
    assert len(listed.split()) <= MAX_PRIVATE_MODULES, "remove another private import first"


@pytest.mark.system
@pytest.mark.parametrize(
    ("imported", "mistakes"),
    [
        (["bleepstore.errors", "bleepstore.s3.router"], []),
        (["bleepstore.errors"], ["bleepstore.s3.router is no longer imported"]),
        (
            ["bleepstore.s3.router", "bleepstore.s3.table"],
            ["shop.task imports the private module bleepstore.s3.table"],
        ),
    ],
)
def test_new_private_import_and_unused_entry_break_the_contract(imported, mistakes):
    from grimp import ImportGraph  # only the packages for development have it
    from import_contract import PublishedImports

    graph = ImportGraph()
    graph.add_module("shop")
    for module in imported:
        graph.add_import(importer="shop.task", imported=module)
    options = {"importers": ["shop"], "private_modules": ["bleepstore.s3.router"]}
    check = PublishedImports("shop", {}, options).check(graph, verbose=False)
    assert [line.partition(":")[0] for line in check.metadata["mistakes"]] == mistakes
    assert check.kept == (not mistakes)
