"""Wheels and clean environments. Needs a package index."""

from __future__ import annotations

import email
import os
import re
import subprocess
import sys
import venv
import zipfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from email.message import Message
from pathlib import Path
from urllib.request import Request, urlopen

from tests.support.repository import OLDEST_PYTHON, ROOT
from tests.support.shell import installer_variables
from tests.support.waiting import PATIENCE, wait_for

CLOUDS = ("aws", "azure", "gcp")
DEFAULT_PLUGINS = ("backend-files", "backend-local", "console", "features", "minio-compat", "transfer")
OURS = (
    *(".", "core", *(f"plugins/{name}" for name in DEFAULT_PLUGINS)),
    *(f"plugins/backend-{cloud}" for cloud in CLOUDS),
    "plugins/metadata-raft",
    "plugins/select",
)
SERVER = ("bleepstore", *(f"bleepstore-{name}" for name in ("core", *DEFAULT_PLUGINS)))
"""The distributions that ``pip install bleepstore`` installs."""
EXAMPLE_FILES = "https://example.com/owner/name/blob/1.0"
"""A value for ``REPOSITORY_FILES``."""
PIP = (sys.executable, "-m", "pip", "--disable-pip-version-check", "--quiet")
UV = str(Path(sys.executable).with_name("uv"))
KEPT_OUT = ("BLEEPSTORE_", "MINIO_", "PYTHON", "PYTEST", "AWS_", "AZURE_", "GOOGLE_")


def environment() -> dict[str, str]:
    """The variables of an installer: the user's proxies and home, and nothing of this Python environment."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(KEPT_OUT)}
    return {**kept, **installer_variables()}


def run(*command: str, cwd: Path | None = None, **environ: str) -> str:
    """Standard output of a command that must succeed, in an environment with nothing of this one."""
    given = {**environment(), **environ}
    done = subprocess.run(command, capture_output=True, text=True, cwd=cwd, env=given, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def uv_or_pip(uv: Sequence[str], pip: Sequence[str]) -> None:
    """uv takes a tenth of pip's time; pip knows indexes that only its own configuration names."""
    try:
        subprocess.run([UV, *uv], capture_output=True, env=environment(), check=True)
    except (OSError, subprocess.CalledProcessError):  # some machines have no uv
        run(*PIP, *pip)


def build_wheels(folder: Path, projects: Iterable[Path]) -> dict[str, Path]:
    """Wheels of projects by distribution, each built in an environment of its own."""
    for project in map(str, projects):
        uv_or_pip(
            ("build", "--wheel", "--out-dir", str(folder), project),
            ("wheel", "--no-deps", "-w", str(folder), project),
        )
    return wheels_in(folder)


def build_distributions(folder: Path, *options: str) -> None:
    """Build source distributions of this repository, and wheels from them. pip can build only the wheels."""
    uv_or_pip(
        ("build", "--all-packages", *options, "--out-dir", str(folder), str(ROOT)),
        ("wheel", "--no-deps", "-w", str(folder), *(str(ROOT / project) for project in OURS)),
    )


def wheels_in(folder: Path) -> dict[str, Path]:
    """The wheels by distribution."""
    return _by_distribution(folder.glob("*.whl"))


def source_distributions_in(folder: Path) -> dict[str, Path]:
    """The archives by distribution."""
    return _by_distribution(folder.glob("*.tar.gz"))


def _by_distribution(files: Iterable[Path]) -> dict[str, Path]:
    return {path.name.partition("-")[0].replace("_", "-"): path for path in files}


def make_environment(folder: Path, *requirements: str, by_pip: bool = False) -> Path:
    """The folder of programs of a new venv with these in it, and nothing else: no pip."""
    venv.create(folder)
    programs = folder / "bin"
    python = str(programs / "python")
    what = ("-c", str(ROOT / "constraints.txt"), *requirements)
    pip = ("--python", python, "install", "--no-compile", *what)
    if by_pip:
        run(*PIP, *pip)
    else:
        uv_or_pip(("pip", "install", "--python", python, *what), pip)
    uv_or_pip(("pip", "check", "--python", python), ("--python", python, "check"))
    return programs


def install_lowest(folder: Path, *projects: str, tools: Sequence[str] = ()) -> Path:
    """Make a venv on the oldest Python, and return the folder of its programs.

    What the projects of this repository name has the lowest version that they allow. Everything else has
    the version in ``constraints.txt`` or an older one. pip cannot do this.
    """
    run(UV, "venv", "--python", str(OLDEST_PYTHON), str(folder))
    constraints = folder / "constraints.txt"
    versions = (ROOT / "constraints.txt").read_text()
    constraints.write_text(re.sub(r"^([\w.-]+)==", r"\1<=", versions, flags=re.MULTILINE))
    python = str(folder / "bin/python")
    install = (UV, "pip", "install", "--python", python, "-c", str(constraints))
    run(*install, "--resolution", "lowest-direct", *(str(ROOT / project) for project in projects))
    if tools:
        run(*install, *tools)
    run(UV, "pip", "check", "--python", python)
    return folder / "bin"


def metadata_of(wheel: Path) -> Message:
    """The core metadata of a wheel. The payload is the README."""
    with zipfile.ZipFile(wheel) as file:
        (name,) = (name for name in file.namelist() if name.endswith(".dist-info/METADATA"))
        return email.message_from_bytes(file.read(name))


def readme_of(wheel: Path) -> str:
    """The description of a wheel, in Markdown."""
    payload = metadata_of(wheel).get_payload(decode=True)
    assert isinstance(payload, bytes)
    return payload.decode()


@contextmanager
def serving(
    programs: Path, folder: Path, *options: str, environ: Mapping[str, str] | None = None
) -> Iterator[str]:
    """The endpoint of an installed server that runs in a folder; ``environ`` is beside what there is."""
    log = folder / "log"

    def endpoint() -> list[str]:
        return re.findall(r"endpoint +(\S+)\n", log.read_text())

    with log.open("w") as file:
        command = [str(programs / "bleepstore"), "serve", "--port", "0", *options]
        given = {**os.environ, **(environ or {})}
        process = subprocess.Popen(command, cwd=folder, stdout=file, stderr=subprocess.STDOUT, env=given)
    try:
        wait_for(lambda: endpoint() or process.poll() is not None, log.read_text)
        assert process.poll() is None, log.read_text()
        yield endpoint()[0]
        process.terminate()
        assert process.wait(PATIENCE) == 0, log.read_text()
    finally:
        process.kill()
        process.wait()


def stores_an_object(programs: Path, folder: Path) -> None:
    """Serve a new store in a folder, and write and read an object by presigned URLs."""

    def presigned(method: str) -> str:
        command = ("presign", method, "s3://bucket/key", "--endpoint", endpoint)
        return run(str(programs / "bleepstore"), *command, cwd=folder).strip()

    body = os.urandom(200_000)
    with serving(programs, folder, "data", "--bucket", "bucket") as endpoint:
        with urlopen(Request(presigned("put"), data=body, method="PUT"), timeout=60) as reply:
            assert reply.status == 200
        with urlopen(presigned("get"), timeout=60) as reply:
            assert reply.read() == body


if __name__ == "__main__":
    build_distributions(Path(sys.argv[1]))
