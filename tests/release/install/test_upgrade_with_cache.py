"""``git pull`` and the same installation command replace every distribution, whatever the cache holds."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.release.install.installers import files_of, has_the_default_plugins, pull
from tests.release.install.installing import DEFAULT_PLUGINS, run, uv_or_pip
from tests.support.repository import OLDEST_PYTHON

pytestmark = [pytest.mark.system, pytest.mark.timeout(1800), pytest.mark.full]

CHANGE = "# changed by the second pull\n"
RELEASE_0_7 = "cca0934"
"""The last release whose wheels pip has cached."""


def old_pip(version: str, folder: Path) -> tuple[str, ...]:
    """The command of a pip that is not the one in ``constraints.txt``, for the environment in this folder."""
    python = str(folder / "bin/python")
    requirement = f"pip=={version}"
    uv_or_pip(
        ("pip", "install", "--python", python, requirement), ("--python", python, "install", requirement)
    )
    return (python, "-m", "pip")


def change_each_package(files: Path) -> None:
    for module in files.glob("plugins/*/src/*/__init__.py"):
        module.write_text(module.read_text() + CHANGE)


def unchanged_packages(programs: Path) -> list[str]:
    """Python finds the files, because pipx with uv installs the folders as editable."""
    python = (programs / "bleepstore").resolve().with_name("python")
    packages = [f"bleepstore_{name.replace('-', '_')}" for name in DEFAULT_PLUGINS]
    code = f"from importlib.util import find_spec\nfor name in {packages}: print(find_spec(name).origin)"
    modules = map(Path, run(str(python), "-c", code).splitlines())
    return [module.parent.name for module in modules if CHANGE not in module.read_text()]


@pytest.mark.parametrize("version", ["23.0.1", "24.0"])
def test_pip_upgrades_all_plugins_although_it_has_cached_an_earlier_release(version, checkout, tmp_path):
    programs = tmp_path / "environment/bin"
    run(str(OLDEST_PYTHON), "-m", "venv", "--without-pip", str(programs.parent))  # pip 23.0 needs Python 3.11
    clone = tmp_path / "bleepstore-main"  # pip also caches a wheel of this folder
    cache = tmp_path / "cache"
    pip = old_pip(version, programs.parent)

    def install(files: Path) -> None:
        pull(clone, files)
        # The option also overrides PIP_NO_CACHE_DIR and the configuration files.
        run(*pip, "install", "--cache-dir", str(cache), "--no-compile", ".[aws]", cwd=clone)

    install(files_of(RELEASE_0_7, tmp_path))
    assert list(cache.glob("wheels/**/bleepstore_backend_local-*.whl"))

    install(checkout)
    has_the_default_plugins(programs, "aws")

    change_each_package(checkout)
    install(checkout)
    assert unchanged_packages(programs) == []


def test_upgrade_without_a_new_version_replaces_all_plugins(installer, checkout, tmp_path):
    clone = tmp_path / "bleepstore-main"
    pull(clone, checkout)
    installer("install", str(clone))

    change_each_package(checkout)
    pull(clone, checkout)
    installer(*(installer.upgrade or ("install", str(clone))))
    assert unchanged_packages(installer.programs) == []
