"""Rounds in which a server works, is killed at some moment, starts again, and is compared with the model."""

from __future__ import annotations

import os
import random
import signal
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from tests.faults.durability.blob_files import check_accounted, check_counted, check_whole, swept
from tests.faults.durability.disk_faults import DiskFaults
from tests.faults.durability.store_model import BUCKET, Model, survey
from tests.faults.durability.upload_styles import LOW_DIRECT_SIZE, PLAIN, STYLES, Style
from tests.faults.durability.workload import SIZES, prepare, put_in_each_style, workers_of
from tests.support.forking import Warm
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

WRITERS = 6
LIFE = 0.5
"""Seconds that a server works at most before it is killed."""


class Crashes:
    """One data directory, and all that was done to it."""

    def __init__(
        self,
        directory: Path,
        warm: Warm,
        *,
        workers: int,
        seed: str,
        settings: Mapping[str, object] | None = None,
        sizes: Sequence[int] = SIZES,
        styles: Sequence[Style] = (PLAIN,),
    ) -> None:
        """``settings``: more of the configuration. ``sizes``: of bodies."""
        self._random = random.Random(f"{seed} {workers}")
        settings = {"upkeep": {"interval": 1}, **(settings or {})}
        self._server = ServerProcess(directory, warm=warm, workers=workers, settings=settings)
        self._data = directory / "data"
        self._model = Model()
        self._workers = workers_of(WRITERS, self._model, seed, sizes, styles)
        self._pause = threading.Event()
        self.acknowledged = 0
        """Writes, in all rounds."""

    @property
    def done(self) -> str:
        """A summary of the work so far."""
        return f"{self.acknowledged} acknowledged writes"

    def begin(self) -> None:
        """The first start."""
        with S3Client(self._server.start().port) as client:
            prepare(client, self._model)

    def round(self) -> None:
        """Work, a kill, a start, and a check. Raises Violation."""
        self._work()
        if self._random.random() < 0.15:
            self._server.launch()
            self._pause.wait(self._random.uniform(0, 0.3))
            self._kill()
        self._start()
        self.check()

    def _work(self) -> None:
        ended = threading.Event()
        with ThreadPoolExecutor(WRITERS) as pool:
            running = [pool.submit(worker.run, self._server.port, ended) for worker in self._workers]
            try:
                life = self._random.uniform(0.01, LIFE)
                if self._server.workers > 1 and self._random.random() < 0.3:
                    self._pause.wait(life)
                    self._model.excused = True
                    self._kill_one()
                    life = self._random.uniform(0.0, LIFE)
                self._live(life)
            finally:
                self._model.excused = self._server.workers > 1  # they do not die in the same instant
                self._kill()
                ended.set()
        for one in running:
            one.result()

    def _live(self, seconds: float) -> None:
        """Let the server run until it is killed."""
        self._pause.wait(seconds)

    def _kill(self) -> None:
        """All processes at once."""
        self._server.kill()

    def _kill_one(self) -> None:
        assert self._server.process is not None
        pid = self._server.process.pid
        workers = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        with suppress(ProcessLookupError):
            os.kill(int(self._random.choice(workers)), signal.SIGKILL)

    def _start(self) -> None:
        """Again, on what was left."""
        self._server.start()

    def check(self) -> None:
        """Compare what the server holds with what it may hold. Raises Violation."""
        with S3Client(self._server.port) as client:
            found = survey(client)
            self._model.check(found)
            self.acknowledged += self._model.acknowledged()
            self._check_accounted()
            for item in [item for item in found if item[0] == "upload" and item not in self._model.writes]:
                # It began without that anybody heard of it: nobody will go on with it.
                answer = client.ask("DELETE", f"/{BUCKET}/{item[1]}?uploadId={item[2]}")
                assert answer.status == 204
                for gone in [other for other in found if other[1:3] == item[1:]]:
                    del found[gone]
        self._model.settle(found)

    def _check_accounted(self) -> None:
        """Each thing that is stored is somebody's. Raises Violation."""
        check_accounted(self._data)
        check_counted(self._data)

    def check_swept(self) -> None:
        """No orphan is left, and every blob that a row names is whole. Raises."""
        wait_for(lambda: swept(self._data))
        check_whole(self._data)

    def end(self) -> None:
        """The last look, and a stop in order."""
        self.check_swept()
        assert self._server.stop() == 0

    def kill(self) -> None:
        """Whatever still runs."""
        self._server.kill()


class LocalCrashes(Crashes):
    """The backend is ``local``. Uploads of all styles are written to the page cache and past it."""

    def __init__(self, directory: Path, warm: Warm, faults: DiskFaults, **options: Any) -> None:
        """``warm`` has the environment of ``faults``, which counts the direct writes."""
        super().__init__(directory, warm, settings=LOW_DIRECT_SIZE, styles=STYLES, **options)
        self._faults = faults
        self._before_rounds = 0

    def begin(self) -> None:
        super().begin()
        with S3Client(self._server.port) as client:
            put_in_each_style(client, self._model, self._faults.direct_writes)
        self._before_rounds = self._faults.direct_writes()

    def end(self) -> None:
        super().end()
        assert self._faults.direct_writes() > self._before_rounds, "the rounds had no direct write"
