"""A plugin of release 0.4 may have its own section ``backup`` and its own command ``backups``."""

import pytest

from tests.faults.backups.saved_store import FILES
from tests.release.releases.test_plugins_with_built_in_names import VERSIONS, install, run
from tests.support.server import ServerProcess

pytestmark = pytest.mark.full


def test_plugin_keeps_its_section_and_its_command(store, tmp_path):
    environ = install(tmp_path, "saver", VERSIONS["bc53116"], sections=["backup"], commands=["backups"])
    settings = {"backup": {"word": "mine"}}
    server = ServerProcess(store.folder, settings=settings, environ=environ, forked=False).start()
    assert server.stop() == 0
    for name in ("configuration section backup", "command backups"):
        assert len(server.log_lines(f"plugin saver replaces the built-in {name},")) == 1
    assert not server.log_lines("Traceback")
    assert run(server, "backups") == ("the command of the plugin\n", "")
    assert 'word: "mine"' in run(server, "config", "show")[0]
    assert run(server, "config", "check")[1] == ""
    assert run(server, "backup", str(store.data), store.url, "--key-file", str(store.key))[1] == ""
    assert store.objects(store.restore()) == FILES
