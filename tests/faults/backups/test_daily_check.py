"""The daily check with the real commands and a folder. plugins/backup/tests/backups has all cases."""

from bleepstore._time_units import DAY
from bleepstore.backups.recorded_runs import recorded_runs

from tests.faults.backups.aging_store import blob_of


def next_day(store, status=0):
    store.now += DAY
    return store.back_up(status=status)


def findings(store):
    return recorded_runs(store.data)[-1].findings


def test_missing_and_shortened_blobs_of_an_unchanged_store_are_sent_again(aging):
    aging.put({"photos/old": blob_of(1)})
    aging.back_up()
    old = aging.files("blobs")
    aging.put({"photos/new": blob_of(2)})  # no check has seen its size
    aging.back_up()
    for path in {*aging.files("blobs")} - {old[0]}:
        path.write_bytes(path.read_bytes()[:-1])
    old[0].unlink()
    assert "Sent 3 bad files again" in next_day(aging)
    assert recorded_runs(aging.data)[-1].checked == aging.now
    assert findings(aging) == ""
    aging.run("backups", "check")
