"""Real clients on a served folder: their uploads are ordinary files, and they accept those of others."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import pytest

from tests.modes.folders.folder_server import new_folder, write
from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import AWKWARD_NAMES, LARGE, MIB, SMALL, Tool, read_tree
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.warm_program import warm_program

pytestmark = pytest.mark.system

ODD_NAMES = [
    *AWKWARD_NAMES,
    *(".hidden", "-dash", " both ends ", "dot.", "~$Report.docx", "back\\slash", 'a<b>&"c"', "x" * 200),
    *("caf\u00e9", "cafe\u0301", "Case", "case", "a.b/c", "a/b", "a-b"),
]
FILES = {
    **{name: name.encode() for name in ODD_NAMES},
    "deep/er/empty": b"",
    "deep/small.gz": SMALL,
    "deep/large.bin": LARGE[: 8 * MIB + 1],
}
"""The AWS CLI uploads the large file in parts. If another program writes it, its ETag ends in ``-1``."""
LONG_AGO = (1_700_000_000, 1_700_000_000)


def write_tree(folder: Path, files: Mapping[str, bytes] = FILES) -> Path:
    for name, content in files.items():
        os.utime(write(folder / name, content), LONG_AGO)
    return folder


def wait_for_keys(server: ServerProcess, bucket: str, keys: list[str]) -> None:
    def is_listed() -> bool:
        buckets = [entry["Name"] for entry in server.s3.list_buckets()["Buckets"]]
        return bucket in buckets and sorted(server.keys(bucket)) == sorted(keys)

    wait_for(is_listed, f"the files of {bucket} in its listing")


def assert_no_difference(first: Path, second: Path) -> None:
    done = subprocess.run(["diff", "-r", "-x", ".bleepstore*", first, second], capture_output=True, text=True)
    assert done.returncode == 0
    assert done.stdout == ""
    assert done.stderr == ""


@pytest.fixture
def foreign(server: ServerProcess) -> Path:
    """A bucket whose files another program has written."""
    folder = write_tree(new_folder(server))
    wait_for_keys(server, folder.name, list(FILES))
    assert server.s3.head_object(Bucket=folder.name, Key="deep/large.bin")["ETag"].endswith('-1"')
    return folder


@pytest.fixture
def environment(server: ServerProcess, tmp_path: Path) -> dict[str, str]:
    endpoint = Endpoint("http", server.port, FIRST.access_key, FIRST.secret_key, server.region, None)
    return {
        **endpoint.environment(tmp_path, "unused"),
        "RCLONE_CONFIG_S3_TYPE": "s3",
        "RCLONE_CONFIG_S3_PROVIDER": "Other",
        "RCLONE_CONFIG_S3_ENV_AUTH": "true",
        "RCLONE_CONFIG_S3_ENDPOINT": server.url,
        "MC_HOST_s3": server.url.replace("://", f"://{FIRST.access_key}:{FIRST.secret_key}@"),
    }


@pytest.fixture(scope="module")
def aws_program() -> Iterator[Path]:
    with warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers") as program:
        yield program


@pytest.fixture
def aws(aws_program: Path, environment: dict[str, str], tmp_path: Path) -> Tool:
    return Tool([str(aws_program), "s3"], environment, tmp_path)


def test_aws_sync_uploads_equal_files(aws: Tool, folder: Path, tmp_path: Path) -> None:
    source = write_tree(tmp_path / "source")
    aws("sync", "source", f"s3://{folder.name}")
    assert_no_difference(source, folder)
    assert aws("sync", "source", f"s3://{folder.name}") == ""


@pytest.mark.full
def test_aws_sync_downloads_equal_files(aws: Tool, foreign: Path, tmp_path: Path) -> None:
    aws("sync", f"s3://{foreign.name}", "copy")
    assert_no_difference(foreign, tmp_path / "copy")
    assert aws("sync", f"s3://{foreign.name}", "copy") == ""
    assert aws("sync", "copy", f"s3://{foreign.name}", "--delete") == ""


@pytest.mark.full
def test_aws_deletes_and_moves_files_of_others(
    aws: Tool, foreign: Path, folder: Path, tmp_path: Path
) -> None:
    (foreign / "empty/inside").mkdir(parents=True)
    kept = {name: content for name, content in FILES.items() if name.startswith("deep/")}
    source = write_tree(tmp_path / "source", kept)
    aws("sync", "source", f"s3://{foreign.name}", "--delete")
    assert read_tree(foreign) == kept
    assert (foreign / "empty/inside").is_dir()
    aws("mv", "--recursive", f"s3://{foreign.name}", f"s3://{folder.name}")
    assert_no_difference(source, folder)
    assert read_tree(foreign) == {}
    for bucket in (foreign, folder):
        aws("rb", "--force", f"s3://{bucket.name}")
        assert not bucket.exists()


@pytest.mark.full
def test_rclone_checks_and_synchronizes_files_of_others(
    foreign: Path, folder: Path, environment: dict[str, str], tmp_path: Path
) -> None:
    options = ["--retries=1", "--no-unicode-normalization"]  # otherwise it takes two of the names for one
    rclone = Tool([str(TOOLS / "programs/bin/rclone"), *options], environment, tmp_path)
    rclone("check", str(foreign), f"s3:{foreign.name}")
    rclone("sync", f"s3:{foreign.name}", "copy")
    assert_no_difference(foreign, tmp_path / "copy")
    rclone("sync", f"s3:{foreign.name}", f"s3:{folder.name}")
    assert_no_difference(foreign, folder)
    write(tmp_path / "copy/Case", b"CASE")
    assert rclone.attempt("check", "copy", f"s3:{foreign.name}").returncode == 1
    (tmp_path / "copy/-dash").unlink()
    rclone("sync", "copy", f"s3:{foreign.name}")
    assert_no_difference(foreign, tmp_path / "copy")


@pytest.mark.full
def test_mc_mirrors_files_of_others(
    foreign: Path, folder: Path, environment: dict[str, str], tmp_path: Path
) -> None:
    mc = Tool([str(TOOLS / "programs/bin/mc")], environment, tmp_path)
    mc("mirror", f"s3/{foreign.name}", "copy")
    assert_no_difference(foreign, tmp_path / "copy")
    mc("mirror", "copy", f"s3/{folder.name}")
    assert_no_difference(foreign, folder)
    assert mc("diff", f"s3/{foreign.name}", f"s3/{folder.name}") == ""


S3FS = """
import s3fs, sys
fs, (source, target) = s3fs.S3FileSystem(), sys.argv[1:]
fs.get(f"{source}/deep", "copy", recursive=True)
fs.copy(f"{source}/deep", f"{target}/deep", recursive=True)
with fs.open(f"{source}/deep/large.bin", block_size=1024) as file:  # it sends the ETag in If-Match
    file.seek(-4, 2)
    sys.stdout.write(file.read().hex())
with fs.open(f"{source}/deep/large.bin", "ab") as file:  # it copies the file into a part
    file.write(b"more")
"""


@pytest.mark.full
def test_s3fs_reads_copies_and_appends_to_files_of_others(
    foreign: Path, folder: Path, environment: dict[str, str], tmp_path: Path
) -> None:
    python = Tool([str(TOOLS / "aio/bin/python")], environment, tmp_path)
    large = FILES["deep/large.bin"]
    assert python("-c", S3FS, foreign.name, folder.name) == large[-4:].hex()
    assert read_tree(tmp_path / "copy")["large.bin"] == large
    assert_no_difference(tmp_path / "copy", folder / "deep")
    assert (foreign / "deep/large.bin").read_bytes() == large + b"more"


@pytest.mark.full
def test_served_export_has_the_objects_of_its_store(
    own_server: Callable[..., ServerProcess], tmp_path: Path
) -> None:
    """An export escapes ``marker/`` and ``both``, which a folder keeps in another way or not at all."""
    keys = [*ODD_NAMES, "a//b", "../up", "y" * 300, "both/below"]
    escaped = ["marker/", "both"]
    store = ServerProcess(tmp_path / "store")
    try:
        bucket = store.start().bucket(*keys, *escaped)
    finally:
        store.stop()
    store.run("export", then=[tmp_path / "share"])
    server = own_server(read_only=True).start()
    wait_for_keys(server, bucket, keys)
    assert [server.read(bucket, key).decode() for key in keys] == keys
    wait_for(lambda: len(server.log_lines("not served: ")) == len(escaped), "the names that are not served")
