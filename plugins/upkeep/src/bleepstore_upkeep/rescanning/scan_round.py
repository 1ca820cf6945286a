"""One round over all buckets of a watched backend: its counts, its findings, and the pause after it."""

from __future__ import annotations

import contextlib
from collections import Counter, defaultdict
from collections.abc import Iterator
from time import monotonic, process_time

from bleepstore.storage.watched import Seen, Skipped

from bleepstore_upkeep.rescanning.moved_files import NewKeys

MIN_PAUSE = 2.0
"""Seconds."""
PAUSE_FACTOR = 40
"""The pause is this multiple of the processor time for comparing, so an idle server uses 2.5 % for scans."""
FILE_COST = 25e-6
"""Estimated seconds of processor time for a file or a folder."""
FAILURE_COST = 250e-6
"""Estimated seconds of processor time for an adoption that always fails."""
BUCKET_COST = 1e-3
"""Estimated seconds of processor time to scan an empty bucket."""
SPARSE_FOLDERS = 10
"""A page is sparse if it has more than this many folders per file."""
SPARSE_SHARE = 1 / 8
"""Only this share of a sparse page's time lengthens the pause. Otherwise a few deep keys would delay the
scans of all buckets."""
MAX_READ = 10**9
"""Bytes that a round reads for ETags."""
STABLE_AGE = 1000
"""Milliseconds after its last change at which a file counts as written."""
MAX_UNSTABLE = 50_000
"""Files whose tokens a round keeps for the next one. Each takes about 70 bytes."""
MAX_SKIPPED = 20
"""Findings of each kind that a round keeps. It counts all."""
MAX_HIDDEN = 1000


class Round:
    def __init__(self, previous: Round | None = None) -> None:
        self.files = self.adopted = self.failures = 0
        self.buckets: list[str] = []
        """The names of the buckets that the walk has entered."""
        self.folders = Counter[int]()
        """The number of folders in each bucket, by bucket id."""
        self.new_keys: NewKeys = NewKeys() if previous is None else previous.new_keys
        self.hiding: set[int] = set()
        """The ids of the buckets that may have rows below excluded names."""
        self.excluded: list[str] = []
        """The first of these names, as paths."""
        self.bucket = ""
        """The name of the bucket that the round has reached."""
        self.budget: float = MAX_READ
        """Bytes that may still be read."""
        self.skipped: defaultdict[str, list[Skipped]] = defaultdict(list)
        """The first findings of each kind."""
        self.counts = Counter[str]()
        self.began = monotonic()
        self._unstable: set[int] = set()
        self._were_unstable: set[int] = set() if previous is None else previous._unstable
        self._hidden: tuple[str, ...] = ()
        self._were_hidden: tuple[str, ...] = () if previous is None else previous._hidden
        self._not_comparing = self._counted = 0.0
        self._processor_began = process_time()

    def walk_again(self) -> None:
        """Forget the counts and findings of the first walk. Only the last one lengthens the pause."""
        self.files = self.failures = 0
        for findings in (self.buckets, self.folders, self.skipped, self.counts):
            findings.clear()
        self._were_hidden = self._hidden
        self._hidden = ()
        self._not_comparing = 0.0
        self._counted = 0.0
        self._processor_began = process_time()

    def enter(self, bucket: str) -> None:
        self.bucket = bucket
        self.buckets.append(bucket)

    def count_page(self, bucket: int, files: int, folders: int) -> None:
        self.files += files
        self.folders[bucket] += folders
        elapsed = self._comparing() - self._counted
        saved = elapsed * (1 - SPARSE_SHARE) if folders > SPARSE_FOLDERS * files else 0
        self._not_comparing += saved
        self._counted += elapsed - saved

    def _comparing(self) -> float:
        return process_time() - self._processor_began - self._not_comparing

    def skip(self, skipped: Skipped) -> None:
        self.counts[skipped.kind] += 1
        kept = self.skipped[skipped.kind]
        if len(kept) < MAX_SKIPPED:
            kept.append(skipped)

        is_inaccessible_folder = skipped.kind != "unusable" and skipped.path.endswith("/")
        if is_inaccessible_folder and len(self._hidden) < MAX_HIDDEN:
            self._hidden += (skipped.path,)

    def is_hidden(self, path: str) -> bool:
        """Whether a path is in a folder that cannot be read or is not mounted. Its row stays.

        This only saves a question to the backend. A walk may report such a folder after the keys in it, so
        the folders of the previous round count too.
        """
        return any(map(path.startswith, (self._hidden, self._were_hidden)))

    def is_stable(self, path: str, seen: Seen, now: int) -> bool:
        """Whether no program seems to write a file. An unchanged token counts, as its date may be ahead."""
        state = hash((path, seen.token))
        if now - seen.changed >= STABLE_AGE or state in self._were_unstable:
            return True
        if len(self._unstable) < MAX_UNSTABLE:
            self._unstable.add(state)
        return False

    @contextlib.contextmanager
    def not_comparing(self) -> Iterator[None]:
        """Surrounds work that the next round does not repeat, and that does not lengthen the pause."""
        began = process_time()
        try:
            yield
        finally:
            self._not_comparing += process_time() - began

    def pause(self, *, was_idle: bool) -> float:
        """The seconds until the next round.

        If the process had other work, the comparing time is estimated.
        """
        comparing = self._comparing()
        if self.adopted or not was_idle:
            names = self.files + self.folders.total() + self.counts.total()
            estimate = names * FILE_COST + len(self.buckets) * BUCKET_COST
            comparing = min(comparing, estimate)
        return max(MIN_PAUSE, PAUSE_FACTOR * (comparing + self.failures * FAILURE_COST))
