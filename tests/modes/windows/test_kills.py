"""A server on Windows loses nothing that it has acknowledged, and acknowledges nothing before its flush."""

import os
import random
import threading

import pytest
from botocore.exceptions import ClientError

from tests.modes.windows.store import run
from tests.support.waiting import wait_for

KILLS = 20
WRITERS = 4
KEYS = 5
SIZES = (None, 0, 300, 70_000, 1_500_000)
"""``None`` deletes the key. The two largest are files."""
FAILING_FLUSH = """
import os
flush = os.fsync
def fsync(file):
    if os.fstat(file).st_size > 100_000:
        raise OSError(5, "the flush has failed")
    flush(file)
os.fsync = fsync
"""


class Writer:
    """Changes its own keys, and knows what each of them may contain."""

    def __init__(self, number):
        self.chance = random.Random(number)
        self.possible = {f"{number}/{key}": [None] for key in range(KEYS)}
        self.acknowledged = 0
        self.lock = threading.Lock()

    def write(self, s3, ended, failures):
        """A reply that arrives after ``ended`` is set does not count."""
        while True:
            with self.lock:
                if ended.is_set():
                    return
                key = self.chance.choice([*self.possible])
                size = self.chance.choice(SIZES)
                body = None if size is None else self.chance.randbytes(size)
                self.possible[key].append(body)
            try:
                if body is None:
                    s3.delete_object(Bucket="kills", Key=key)
                else:
                    s3.put_object(Bucket="kills", Key=key, Body=body)
            except Exception as error:
                failures.append(error)
                return
            with self.lock:
                if not ended.is_set():
                    self.possible[key] = [body]
                    self.acknowledged += 1

    def check(self, s3):
        for key, bodies in self.possible.items():
            try:
                found = s3.get_object(Bucket="kills", Key=key)["Body"].read()
            except s3.exceptions.NoSuchKey:
                found = None
            is_possible = found in bodies
            assert is_possible, f"{key} has lost an acknowledged change"
            self.possible[key] = [found]


def kill_during_writes(store, writers, writes):
    """It does not wait for the threads: Wine can keep the sockets of a killed process open."""
    goal = sum(one.acknowledged for one in writers) + writes
    ended = threading.Event()
    failures = []
    for writer in writers:
        threading.Thread(target=writer.write, args=(store.s3, ended, failures), daemon=True).start()
    try:
        wait_for(lambda: sum(one.acknowledged for one in writers) >= goal or failures)
        assert not failures
        store.kill()
    finally:
        ended.set()


@pytest.mark.timeout(900)  # under Wine on a busy machine, each start takes over 10 s
def test_killed_server_keeps_what_it_has_acknowledged(store):
    chance = random.Random(0)
    writers = [Writer(number) for number in range(WRITERS)]
    store.start().s3.create_bucket(Bucket="kills")
    for _ in range(KILLS):
        kill_during_writes(store, writers, chance.randint(5, 40))
        store.start()
        for writer in writers:
            with writer.lock:
                writer.check(store.s3)
    store.stop()
    run("scrub", store.directory)


def test_upload_fails_if_its_flush_fails(store, tmp_path):
    (tmp_path / "sitecustomize.py").write_text(FAILING_FLUSH)
    folders = filter(None, (str(tmp_path), os.environ.get("PYTHONPATH")))
    store.start(env={**os.environ, "PYTHONPATH": os.pathsep.join(folders)}).s3.create_bucket(Bucket="notes")
    with pytest.raises(ClientError, match=r"InternalError|ServiceUnavailable"):
        store.s3.put_object(Bucket="notes", Key="large", Body=bytes(200_000))
    assert store.s3.list_objects_v2(Bucket="notes")["KeyCount"] == 0
