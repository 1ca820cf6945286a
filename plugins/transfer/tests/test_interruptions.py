"""Commands that a signal interrupts at any point, and that run again, also while a server uses the store."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from bleepstore_transfer.tree_names import INDEX, PARTIAL

from tests.support.waiting import wait_for

pytestmark = pytest.mark.system  # for minutes

FILES = 40
SIZE = 1_500_000


def begin(*arguments: object) -> subprocess.Popen:
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_", "MINIO_"))}
    return subprocess.Popen(
        [sys.executable, "-m", "bleepstore", *map(str, arguments)],
        env=kept,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def command(*arguments: object) -> tuple[int, str, str]:
    process = begin(*arguments)
    out, err = process.communicate(timeout=120)
    return process.returncode, out, err


def end_when(process: subprocess.Popen, number: int, condition) -> tuple[int, str, str]:
    """Send a signal when ``condition`` holds, unless the process ended before."""
    wait_for(lambda: process.poll() is not None or condition())
    process.send_signal(number)
    out, err = process.communicate(timeout=120)
    return process.returncode, out, err


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    folder = tmp_path / "tree/photos"
    folder.mkdir(parents=True)
    for n in range(FILES):
        (folder / f"{n:03}").write_bytes(bytes([n]) * (SIZE if n % 2 else 100))
    return folder.parent


def files(folder: Path) -> dict[str, bytes]:
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()
    }


@pytest.mark.full
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT, signal.SIGTERM])
def test_import_interrupted_many_times_completes(make_place, tree, number):
    place = make_place(backend="local")
    blobs = place.folder / "objects/blobs"
    for more in (1, 12):
        enough = sum(1 for _ in blobs.rglob("*/*")) + more

        def reached(enough=enough) -> bool:
            return sum(1 for _ in blobs.rglob("*/*")) >= enough

        code, out, err = end_when(begin("import", place.folder, tree), number, reached)
        assert code in (-number, 128 + number, 0), err
        assert "Traceback" not in err
        if code > 0 and f"{FILES} objects" not in out:  # else it was complete before the signal
            last_line = err.splitlines()[-1]
            assert last_line.startswith("bleepstore: interrupted")
            assert "same command" in last_line
            assert ":" not in out  # it has no findings, and does not claim to be clean
        if place.folder.joinpath("metadata.db").exists():
            there = {f"photos/{key}": data for key, (_, data) in place.contents("photos").items()}
            assert there.items() <= files(tree).items()  # no file is incomplete
    code, out, err = command("import", place.folder, tree, "--verify")
    assert code == 0
    assert err == ""
    assert f"{FILES} objects" in out
    assert "here already" in out
    assert {f"photos/{key}": data for key, (_, data) in place.contents("photos").items()} == files(tree)


@pytest.mark.full
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_export_interrupted_many_times_completes(make_place, tree, tmp_path, number):
    place = make_place(backend="local")
    assert place.run("import", tree).code == 0
    out = tmp_path / "out"
    for more in (1, 12):
        enough = sum(1 for _ in out.rglob("photos/*")) + more

        def reached(enough=enough) -> bool:
            return sum(1 for _ in out.rglob("photos/*")) >= enough

        code, _, err = end_when(begin("export", place.folder, out), number, reached)
        assert code in (-number, 128 + number, 0), err
        assert "Traceback" not in err
        whole = {name: data for name, data in files(out).items() if "/" in name}
        assert whole.items() <= files(tree).items()
    code, said, err = command("export", place.folder, out, "--verify")
    assert code == 0
    assert err == ""
    assert "there already" in said
    assert files(out).keys() == {*files(tree), INDEX}
    assert {name: data for name, data in files(out).items() if name != INDEX} == files(tree)


def test_partial_files_are_not_imported_and_removed_by_the_next_export(make_place, tree, tmp_path):
    place = make_place(backend="local")
    place.run("import", tree)
    out = tmp_path / "out"
    out.mkdir()
    (out / f"{PARTIAL}0123").write_bytes(b"half")
    other = make_place("other", backend="local")
    assert other.run("import", out).lines == ["0 objects: clean"]
    assert place.run("export", out).code == 0
    assert not list(out.glob(f"{PARTIAL}*"))


def test_two_exports_into_one_tree_do_not_disturb_each_other(make_place, tree, tmp_path):
    import fcntl

    place = make_place(backend="local")
    place.run("import", tree)
    out = tmp_path / "out"
    out.mkdir()
    with (out / INDEX).open("a") as index:
        fcntl.flock(index, fcntl.LOCK_EX)
        ran = place.run("export", out)
    assert ran.code == 2
    (line,) = ran.err.splitlines()
    assert line.startswith(f"bleepstore: {out}: ")
    assert "another export" in line


@pytest.mark.full
def test_rescan_refuses_the_store_of_a_running_server(launch):
    server = launch("data").ready()
    code, out, err = command("rescan", server.folder / "data")
    assert code == 2
    assert out == ""
    assert err.count("\n") == 1
    assert "another BleepStore server" in err


def test_interrupted_import_reports_what_it_has_done(cloud, upstream):
    for n in range(40):
        upstream.put("photos", f"{n:02}", b"x")
    upstream.when("stat", lambda: None, times=9)
    upstream.when("stat", lambda: signal.raise_signal(signal.SIGINT))
    ran = cloud.run("import")
    assert ran.code == 130
    (line,) = ran.err.splitlines()
    assert line.startswith("bleepstore: interrupted")
    assert "same command" in line
    assert ran.lines[-1].split()[1].startswith("object")
    assert "clean" not in ran.out
    assert signal.getsignal(signal.SIGINT) in (signal.SIG_DFL, signal.default_int_handler)
    assert cloud.run("import").code == 0
    assert len(cloud.keys("photos")) == 40
