"""The served folder with its layout and its excluded names. Nothing here touches the disk."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from bleepstore.storage import Unsupported
from bleepstore.storage.file_names import OURS
from bleepstore.storage.native import RESERVED

from bleepstore_backend_files.exclusion import Exclusion
from bleepstore_backend_files.names import Segments, readable


class Root:
    """A path of segments begins with the bucket in both layouts."""

    def __init__(
        self,
        path: Path,
        bucket: str | None = None,
        exclude: Sequence[str] = (),
        data_directory: Path | None = None,
    ) -> None:
        self.path = path
        self.data_directory = data_directory
        self.bucket = bucket
        """The bucket that the folder itself is. ``None``: each folder in it is a bucket."""
        self.exclude = exclude
        self._exclusion = Exclusion(exclude)

    def __str__(self) -> str:
        return str(self.path)

    def __truediv__(self, name: str) -> Path:
        """The place of a path whose segments are joined by slashes, for messages."""
        return self.path / (name if self.bucket is None else name.partition("/")[2])

    def hides(self, parents: Segments, name: str, *, caseless: bool = False) -> bool:
        """Whether a name in a folder is out of reach. ``caseless``: if the file system ignores case."""
        if self.bucket is not None and not parents:
            return name != self.bucket
        if self._exclusion.is_ordinary(name):
            return False
        is_at_top = self.bucket is not None and len(parents) == 1
        spelling = name.lower().rstrip(". ") if caseless else name
        if is_at_top and spelling == RESERVED:
            return True  # the folder of the mark is inside the bucket

        is_excluded = self._exclusion.may_match(name) if caseless else self._exclusion.matches(name)
        if not is_excluded:
            return False

        # A pattern such as `.*` must not hide the server's own files.
        is_mark = not parents and name == RESERVED
        is_ours = is_mark or any(segment.startswith(OURS) for segment in (*parents, name))
        return not is_ours

    def hides_any(self, path: Segments, *, caseless: bool = False) -> bool:
        """Whether a path has a name that is out of reach."""
        is_in_served_bucket = path and self.bucket in (None, path[0])
        if is_in_served_bucket and all(map(self._exclusion.is_ordinary, path)):
            return False
        parents: list[str] = []
        for name in path:
            if self.hides(parents, name, caseless=caseless):
                return True
            parents.append(name)
        return False

    def refusal(self, parents: Segments, name: str) -> Unsupported:
        """The error for a write to a name that is out of reach."""
        if self.bucket is not None and not parents:
            return Unsupported(
                f"this server serves one folder as the bucket {self.bucket}, and has no others"
            )
        path = readable("/".join((*parents, name)))
        if self.bucket is not None and len(parents) == 1 and name.lower().startswith(RESERVED):
            return Unsupported(f"{path} is reserved for the server")
        return Unsupported(f"{path} is an excluded name: see the server's setting storage.files.exclude")
