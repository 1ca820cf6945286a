"""The code can be imported on Windows, and few modules ask for the system. ``make test-windows`` runs it."""

import json
import re
import subprocess
import sys

from bleepstore.optional.own_packages import BUNDLED

from tests.release.install.installing import DEFAULT_PLUGINS
from tests.support.repository import ROOT

PACKAGES = [
    "bleepstore",
    *sorted(BUNDLED),
    *(f"bleepstore_{name.replace('-', '_')}" for name in DEFAULT_PLUGINS),
]
LEFT_OUT = ("bleepstore_backend_files.", "bleepstore_minio_compat.volume.")
"""Windows has no served folders, and does not read the volumes of MinIO. Their plugins must still load."""
ASKS = re.compile(
    rb"\bsys\.platform\b|\bos\.name\b|\bplatform\.(system|platform|uname|win32)|\b(msvcrt|_winapi|winreg|WinDLL)\b"
    rb"|from (sys|os|platform) import .*\b(platform|name|system)\b"
)
TWO_PLACES = {
    "bleepstore/interprocess/system.py",
    "bleepstore/storage/_windows_calls.py",
    "bleepstore/storage/_windows_files.py",
    "bleepstore/storage/_windows_pipes.py",
    "bleepstore/storage/disk_files.py",
}
LINUX_OR_MACOS = {
    "bleepstore/cli/server_child.py",
    "bleepstore/config/served_folders/served_folder.py",
    "bleepstore/interprocess/shared_memory.py",
    "bleepstore/server/supervisor.py",
    "bleepstore/sqlite/scan.py",
    "bleepstore/storage/_stalls.py",
    "bleepstore_backend_files/single_files/attributes.py",
    "bleepstore_backend_files/lookups/cached_files.py",
    "bleepstore_backend_files/changes/exclusive_rename.py",
    "bleepstore_backend_files/single_files/permissions.py",
    "bleepstore_backend_local/blobs/file_removal.py",
    "bleepstore_backend_local/blobs/label_attribute.py",
    "bleepstore_backend_local/blobs/system_calls.py",
    "bleepstore_metadata_raft/log/nats/child_process.py",
    "bleepstore_select/query_process.py",
    "bleepstore_upkeep/rescanning/scan_problems.py",
}
"""These use a function that only some kinds of Unix have. The list must not get longer."""


def test_default_distributions_are_imported_without_the_names_of_unix():
    command = [sys.executable, "-m", "tests.modes.windows.without_unix", *PACKAGES]
    result = json.loads(subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout)
    assert {name: error for name, error in result["failures"].items() if not name.startswith(LEFT_OUT)} == {}
    assert result["problems"] == []
    assert result["modules"] > 1000
    assert result["plugins"] > len(DEFAULT_PLUGINS)


def test_no_further_module_asks_for_the_system():
    """Put a call that differs into ``storage.disk_files`` or ``interprocess.system``."""
    asking = {
        path.relative_to(folder).as_posix()
        for folder in (ROOT / "core/src", *ROOT.glob("plugins/*/src"))
        for path in folder.rglob("*.py")
        if ASKS.search(path.read_bytes())
    }
    assert asking - TWO_PLACES - LINUX_OR_MACOS == set()
