"""What the kit says of a plugin without manners."""

import os
import subprocess
import sys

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
    said = "not published: shop_odd.py:1 bleepstore.s3, shop_odd.py:4 bleepstore.http"
    assert str(caught.value).startswith(said)


def test_published_modules_may_be_imported(distribution, monkeypatch):
    text = "from bleepstore import __version__, storage\nfrom bleepstore.plugin import hookimpl\n"
    imports(distribution, monkeypatch, text + "import bleepstore.testing.storage\nfrom . import http\n")


def test_create_app_is_the_only_published_name_of_its_package(distribution, monkeypatch):
    text = "from bleepstore.app import create_app\nfrom bleepstore.app import routing\n"
    with pytest.raises(AssertionError, match=r"^not published: shop_odd.py:2 bleepstore.app\n"):
        imports(distribution, monkeypatch, text)


@pytest.mark.parametrize(
    ("statement", "private"),
    [
        ("from bleepstore.objects.encryption.keyring import Keyring", "objects.encryption.keyring"),
        ("from bleepstore.objects import checksums", "objects.checksums"),
        ("import bleepstore.objects.names", "objects.names"),
        ("from bleepstore.testing import s3", "testing.s3"),
        ("from bleepstore.settings.definitions import *", "settings.definitions"),
        ("from bleepstore import _new", "_new"),
        ("import bleepstore.storage._new", "storage._new"),
        ("from bleepstore.storage.later import Name", "storage.later.Name"),
        ("from bleepstore.storage.backend import _helper", "storage.backend._helper"),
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


def test_packages_sqlite_and_old_names_may_be_imported(distribution, monkeypatch):
    statements = (
        "from bleepstore.storage import Blob, disks",
        "from bleepstore.testing import Server",
        "from bleepstore.objects import store",
        "from bleepstore.metadata.commands import *",
        "from bleepstore.sqlite.apply.machine import Machine",
        "from bleepstore.native import NativeBackend",
        "from bleepstore.metadata.locks import *",
    )
    imports(distribution, monkeypatch, "\n".join(statements))


PLUGIN = """
class plugin:
    requires_api = {version}

def build():
    import bleepstore.objects.encryption.keyring
"""


def test_plugin_for_api_2_7_fails_with_a_private_import(distribution, monkeypatch):
    with pytest.raises(AssertionError, match="keyring"):
        imports(distribution, monkeypatch, PLUGIN.format(version=(2, 7)))


def test_plugin_for_api_2_6_gets_a_warning_also_if_warnings_are_errors(distribution, tmp_path):
    folder = distribution("shop-odd", module=PLUGIN.format(version=(2, 6)), plugin="shop")
    test = (
        "from bleepstore.testing import plugin_hygiene as kit\nclass Test(kit.PluginHygiene): name = 'shop'"
    )
    (tmp_path / "test_shop.py").write_text(test)
    command = [sys.executable, "-m", "pytest", "-W", "error", "-k", "published", "test_shop.py"]
    variables = {**os.environ, "PYTHONPATH": str(folder), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    output = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True).stdout
    assert "1 passed" in output, output
    assert "not published: shop_odd.py:6 bleepstore.objects.encryption.keyring; a later release" in output
