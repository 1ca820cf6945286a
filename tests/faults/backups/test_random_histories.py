"""Random writes, deletes, runs, jumps of the clock and removals. Every listed backup must then restore."""

import random

import pytest
from bleepstore_backend_local.backup.settings import DAY

from tests.faults.backups.aging_store import HOUR, AgingStore, blob_of
from tests.faults.backups.saved_store import FILES
from tests.support.runs.chance import SEED, rounds
from tests.support.server import ServerProcess

pytestmark = pytest.mark.full


class History:
    def __init__(self, store: AgingStore, server: ServerProcess, seed: str) -> None:
        self.store, self.s3, self.chance = store, server.s3, random.Random(seed)
        self.objects, self.states, self.times = dict(FILES), {}, {}
        self.has_jumped = False

    def write(self):
        key, content = str(self.chance.randrange(8)), blob_of(self.chance.random())
        content = content[: self.chance.choice((10, len(content), len(content)))]
        self.s3.put_object(Bucket="photos", Key=key, Body=content)
        self.objects[f"photos/{key}"] = content

    def copy(self):
        for source in self._some(1):
            key = f"copy-{self.chance.random()}"
            self.s3.copy_object(Bucket="photos", Key=key, CopySource=source)
            self.objects[f"photos/{key}"] = self.objects[source]

    def delete(self):
        for name in self._some(self.chance.choice((1, 1, 2, 100))):
            self.s3.delete_object(Bucket="photos", Key=name.partition("/")[2])
            del self.objects[name]

    def _some(self, count):
        return self.chance.sample(sorted(self.objects), min(count, len(self.objects)))

    def wait(self):
        self.store.now += self.chance.choice((1, 7, 24, 24, 100)) * HOUR

    def jump(self):
        self.store.skew, self.has_jumped = self.chance.choice((0, -3, 2, 300, -300)) * DAY, True

    def remove(self):
        if numbers := self.store.numbers():
            self.store.run("backups", "remove", self.chance.choice(numbers), "--yes")

    def back_up(self):
        store, before = self.store, self.store.numbers()
        result = store.json("backup", store.data, store.url)
        if result["unchanged"]:
            assert self.states[result["number"]] == self.objects
        else:
            self.states[result["number"]], self.times[result["number"]] = dict(self.objects), store.now
        gone = {*before} - {*store.numbers()}
        assert not gone & {*before[-1:]}
        assert self.has_jumped or all(store.now - self.times[number] >= DAY for number in gone)
        if gone:
            self.check()

    def check(self):
        for number in self.store.numbers():
            self.store.run("backups", "check", "--number", number)


@pytest.mark.parametrize("number", range(rounds(2, 10)))
def test_every_listed_backup_restores_and_the_space_is_freed_at_last(aging, number):
    steps = {"write": 6, "copy": 1, "delete": 2, "wait": 5, "back_up": 6, "remove": 1, "jump": number % 2}
    with aging.served() as server:
        history = History(aging, server, f"{SEED} {number}")
        for step in history.chance.choices([*steps], [*steps.values()], k=rounds(80, 150)):
            getattr(history, step)()
        history.back_up()
        for row in aging.json("backups")["backups"]:
            assert aging.saved(row["number"]) == history.states[row["number"]]
    aging.delete(*history.objects)
    for _ in range(7):
        aging.later()
    assert (len(aging.numbers()), aging.files("blobs")) == (3, [])
    assert len(aging.files("bases")) <= 3
