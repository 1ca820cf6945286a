"""The classes of the XML documents of the S3 API, which ``tools/xml_shapes.py`` generates.

A document has the name of its first element. Other classes have the names in the SDK's model. Times are
formatted text (``http.dates.iso_time``), and ETags include their quotes.

The classes take 0.4 MB, so each group is imported when one of its names is first used. A module that every
server imports therefore writes ``shapes.Tagging`` in its functions, and does not import the class.
"""

from importlib import import_module
from typing import TYPE_CHECKING

_GROUPS = ("object_shapes", "bucket_shapes", "feature_shapes")
"""The group that most servers need is first."""

if TYPE_CHECKING:
    from bleepstore.xml.shapes.bucket_shapes import *
    from bleepstore.xml.shapes.feature_shapes import *
    from bleepstore.xml.shapes.object_shapes import *
else:

    def __getattr__(name: str) -> type:
        for group in _GROUPS:
            shape = getattr(import_module(f"{__name__}.{group}"), name, None)
            if isinstance(shape, type):
                globals()[name] = shape  # so that Python finds it without this function
                return shape
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
