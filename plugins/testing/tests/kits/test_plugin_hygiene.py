"""What the kit says of a plugin without manners."""

import pytest
from bleepstore.optional.own_packages import BUNDLED
from bleepstore.testing.plugin_hygiene import PluginHygiene
from importlib_metadata import EntryPoint


class Kit(PluginHygiene):
    __test__ = False
    name = "shop"


def imports(distribution, monkeypatch, text: str) -> None:
    """Look at the imports of a plugin of this text, which need not work."""
    monkeypatch.syspath_prepend(distribution("shop-odd", module=text))
    Kit().test_plugin_imports_published_modules_only(EntryPoint("shop", "shop_odd:plugin", "bleepstore"))


def test_private_modules_of_the_core_are_named_with_their_place(distribution, monkeypatch):
    text = "import os, bleepstore.s3.listing.paging\n\ndef build(context):\n    from bleepstore import http\n"
    with pytest.raises(AssertionError) as caught:
        imports(distribution, monkeypatch, text)
    said = "not published: shop_odd.py:1 bleepstore.s3.listing.paging, shop_odd.py:4 bleepstore.http"
    assert str(caught.value).startswith(said)


def test_published_modules_may_be_imported(distribution, monkeypatch):
    text = "from bleepstore import __version__, storage\nfrom bleepstore.plugin import hookimpl\n"
    imports(distribution, monkeypatch, text + "import bleepstore.testing.storage\nfrom . import http\n")


def test_create_app_is_the_only_published_name_of_its_package(distribution, monkeypatch):
    text = "from bleepstore.app import create_app\nfrom bleepstore.app import routing\n"
    with pytest.raises(AssertionError, match=r"^not published: shop_odd.py:2 bleepstore.app.routing\n"):
        imports(distribution, monkeypatch, text)


@pytest.mark.parametrize(
    ("statement", "private"),
    [
        ("from bleepstore.objects.encryption.keyring import Keyring", "objects.encryption.keyring.Keyring"),
        ("from bleepstore.objects import checksums", "objects.checksums"),
        ("from bleepstore.sqlite.engine import SqliteEngine", "sqlite.engine.SqliteEngine"),
        ("from bleepstore.storage.backend import Blob", "storage.backend.Blob"),
        ("from bleepstore.testing.s3.target import Target", "testing.s3.target.Target"),
        ("from bleepstore.settings.definitions import *", r"settings.definitions.\*"),
        ("from bleepstore import _new", "_new"),
        ("import bleepstore.storage._new", "storage._new"),
        ("from bleepstore.storage.later import Name", "storage.later.Name"),
        ("from bleepstore.storage.native import _helper", "storage.native._helper"),
    ],
)
def test_private_part_of_a_published_package_is_named(distribution, monkeypatch, statement, private):
    with pytest.raises(AssertionError, match=rf"^not published: shop_odd.py:1 bleepstore.{private}\n"):
        imports(distribution, monkeypatch, statement)


@pytest.mark.parametrize("package", sorted(BUNDLED))
@pytest.mark.parametrize("statement", ["import {}", "from {}.plugin import plugin"])
def test_packages_of_bundled_plugins_are_private(distribution, monkeypatch, package, statement):
    with pytest.raises(AssertionError, match=rf"^not published: shop_odd.py:1 {package}\n"):
        imports(distribution, monkeypatch, statement.format(package))


def test_names_of_published_packages_may_be_imported(distribution, monkeypatch):
    statements = (
        "from bleepstore.storage import Blob, disks",
        "from bleepstore.testing import Server",
        "from bleepstore.objects import store",
        "from bleepstore.metadata.commands import *",
    )
    imports(distribution, monkeypatch, "\n".join(statements))


PLUGIN = """
class plugin:
    requires_api = {version}

def build():
    import bleepstore.objects.encryption.keyring
"""


@pytest.mark.parametrize("version", [(2, 5), (2, 9)])
def test_private_import_fails_for_each_api_version(distribution, monkeypatch, version):
    with pytest.raises(AssertionError, match="keyring"):
        imports(distribution, monkeypatch, PLUGIN.format(version=version))
