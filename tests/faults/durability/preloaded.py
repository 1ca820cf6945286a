"""Libraries in C that are loaded into a server before all others, built when a test needs one."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path


def compiled(source: Path, folder: Path) -> Path:
    """The library that a source gives, in a folder."""
    compiler = os.environ.get("CC") or shutil.which("cc") or shutil.which("gcc")
    assert compiler, "a compiler for C23 is needed, such as GCC 16"
    library = folder / f"{source.stem}.so"
    command = [
        compiler,
        "-std=c23",
        "-shared",
        "-fPIC",
        "-O2",
        "-Wall",
        "-Werror",
        "-o",
        str(library),
        str(source),
        "-ldl",
    ]
    subprocess.run(command, check=True)
    return library
