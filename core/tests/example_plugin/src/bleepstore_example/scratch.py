"""The metadata engine ``scratch``: the built-in one on a database that is thrown away."""

from __future__ import annotations

import shutil
import tempfile
import weakref
from dataclasses import replace
from importlib.metadata import entry_points
from pathlib import Path

from bleepstore.metadata import MetadataEngine
from bleepstore.plugin import Context


def scratch_engine(context: Context) -> MetadataEngine:
    """The class of the built-in engine is private, so this builds it from the spec of its plugin."""
    (point,) = entry_points(group="bleepstore", name="sqlite")
    (spec,) = point.load().bleepstore_metadata_engines()
    folder = Path(tempfile.mkdtemp(prefix="bleepstore-scratch-"))
    section = spec.section(path=folder / "metadata.db")
    engine: MetadataEngine = spec.build(replace(context, section=section))
    weakref.finalize(engine, shutil.rmtree, folder)
    return engine
