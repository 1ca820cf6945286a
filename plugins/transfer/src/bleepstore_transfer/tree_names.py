"""The names of the files of an export. ``bleepstore.storage.file_names`` has the names of its objects.

::

    TREE/
      .bleepstore-export.jsonl        the index with the metadata (``tree_index``)
      .bleepstore-partial-...         a file that is being written
      BUCKET/                         the objects
"""

from __future__ import annotations

INDEX = ".bleepstore-export.jsonl"
PARTIAL = ".bleepstore-partial-"
