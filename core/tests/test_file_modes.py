"""Nobody but their owner reads the files that BleepStore makes, whatever the umask."""

import stat
import subprocess
import sys
from pathlib import Path
from urllib.request import Request, urlopen

import pytest
from bleepstore.auth.signatures.presign import presign
from bleepstore.settings import DEFAULT_ACCESS_KEY, DEFAULT_SECRET_KEY

UMASKS = pytest.mark.parametrize(
    "umask", [pytest.param(0o022, marks=pytest.mark.full), 0o000], ids=["022", "000"]
)


def modes(top: Path) -> dict[str, int]:
    """The permissions of a path and of all below it, folders with a slash at the end."""
    found = {}
    for path in (top, *top.rglob("*")):
        try:
            mode = path.lstat().st_mode
        except FileNotFoundError:  # a temporary file of the running server
            continue
        name = str(path.relative_to(top.parent)) + "/" * stat.S_ISDIR(mode)
        found[name] = stat.S_IMODE(mode)
    return found


def others(found: dict[str, int]) -> dict[str, str]:
    """The entries whose mode is not 0700 for a folder, or 0600 for anything else."""
    return {
        name: oct(mode) for name, mode in found.items() if mode != (0o700 if name.endswith("/") else 0o600)
    }


def put(port: int, key: str, body: bytes) -> None:
    url = presign(
        "PUT",
        "bucket",
        key,
        access_key=DEFAULT_ACCESS_KEY,
        secret_key=DEFAULT_SECRET_KEY,
        endpoint=f"http://127.0.0.1:{port}",
    )
    with urlopen(Request(url, data=body, method="PUT"), timeout=120) as reply:
        assert reply.status == 200


def bleepstore(*arguments: str, umask: int, folder: Path) -> None:
    command = [sys.executable, "-m", "bleepstore", *arguments]
    subprocess.run(command, cwd=folder, umask=umask, check=True, capture_output=True, timeout=120)


@UMASKS
def test_served_store_is_private_and_its_export_as_the_umask_says_below_a_private_folder(launch, umask):
    under = ("sh", "-c", f'umask {umask:03o}; exec "$@"', "sh")
    server = launch("new/data", "--bucket", "bucket", "--workers", "2", through=under).ready()
    put(server.port, "folder/small", bytes(1_000))
    put(server.port, "large", bytes(200_000))
    served = modes(server.folder / "new")
    assert {"new/", "new/data/metadata.db-wal", "new/data/metadata.db-socket"} <= served.keys()
    assert others(served) == {}
    assert server.end() == 0
    assert others(modes(server.folder / "new")) == {}

    bleepstore("export", "new/data", "tree", umask=umask, folder=server.folder)
    exported = modes(server.folder / "tree")
    assert exported.pop("tree/") == 0o700
    assert {"tree/bucket/folder/small", "tree/bucket/large"} <= exported.keys()
    for name, mode in exported.items():
        assert mode == (0o777 if name.endswith("/") else 0o666) & ~umask, name
    assert others(modes(server.folder / "new")) == {}


@UMASKS
def test_sample_configuration_is_private(tmp_path, umask):
    bleepstore("config", "init", umask=umask, folder=tmp_path)
    assert modes(tmp_path / "bleepstore.yaml") == {"bleepstore.yaml": 0o600}
