"""The location of the checkout."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OLDEST_PYTHON = ROOT / ".tools/pythons/3.11/venv/bin/python"
"""For old versions of libraries and installers. ``pythons.mk`` installs it with the packages of the tests."""
BUNDLED_FOLDERS = ("plugins/admin", "plugins/iam", "plugins/testing", "plugins/upkeep")
"""The distribution of the core ships the packages in these folders."""


def core_sources() -> list[Path]:
    """The source files of the core, and of the distributions that use its private modules."""
    folders = ("core", *BUNDLED_FOLDERS, "plugins/features", "plugins/transfer")
    return [path for folder in folders for path in sorted((ROOT / folder / "src").rglob("*.py"))]
