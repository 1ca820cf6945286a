"""When a scan adopts a file, and how long it pauses."""

from bleepstore.storage.watched import Seen, Skipped
from bleepstore_upkeep.rescanning import moved_files, quick_rounds, scan_round
from bleepstore_upkeep.rescanning.scan_round import MAX_SKIPPED, MIN_PAUSE, STABLE_AGE, Round

NOW = 10**12


def test_file_is_stable_if_it_is_old_or_has_the_token_of_the_last_round():
    old = Seen("old", size=1, token="token", changed=NOW - STABLE_AGE)
    from_the_future = Seen("key", size=1, token="token", changed=NOW + 3600_000)

    first = Round()
    assert first.is_stable("b/old", old, NOW)
    assert not first.is_stable("b/key", from_the_future, NOW)

    assert Round(first).is_stable("b/key", from_the_future, NOW)
    assert not Round(first).is_stable("b/key", from_the_future._replace(token="other"), NOW)


def test_pause_grows_with_comparing_but_not_with_hashing_or_requests(monkeypatch):
    times = iter([0, 0.5, 1000.5, 1001, 1001])
    monkeypatch.setattr(scan_round, "process_time", lambda: next(times))
    current = Round()
    with current.not_comparing():
        current.files = 1000
    assert current.pause(was_idle=True) == 40
    assert current.pause(was_idle=False) == MIN_PAUSE


def test_findings_are_counted_and_only_the_first_are_kept():
    current = Round()
    for number in range(100):
        current.skip(Skipped("unusable", str(number), "cause"))
    assert current.counts["unusable"] == 100
    assert len(current.skipped["unusable"]) == MAX_SKIPPED


def test_folders_lengthen_the_pause_as_files_do(monkeypatch):
    times = iter([0, 1000])
    monkeypatch.setattr(scan_round, "process_time", lambda: next(times))
    current = Round()
    current.folders[1] = 100_000
    assert round(current.pause(was_idle=False)) == 100


def test_pages_of_deep_keys_lengthen_the_pause_less_than_pages_of_files(monkeypatch):
    times = iter([0, 0.25, 1.25, 1.5, 1.5])
    monkeypatch.setattr(scan_round, "process_time", lambda: next(times))
    current = Round()

    current.count_page(bucket=1, files=5000, folders=5000)
    current.count_page(bucket=1, files=20, folders=20 * 510)
    current.count_page(bucket=1, files=10_000, folders=0)

    assert current.pause(was_idle=True) == 10 + 5 + 10


def test_row_waits_only_for_a_limited_time_for_a_key_that_is_never_adopted(monkeypatch):
    new_keys = moved_files.NewKeys()
    for now, is_kept in ((1, True), (2, True), (2 + moved_files.MAX_WAIT, False)):
        monkeypatch.setattr(moved_files, "monotonic", lambda now=now: now)
        new_keys.note_unlisted("new/name", size=1)
        assert new_keys.keeps("old/name", size=2, oldest_listing=now) is is_kept
        assert new_keys.keeps("old/other", size=2, oldest_listing=now) is False
        new_keys.end_round(now)


def test_all_rows_wait_if_there_are_too_many_new_keys(monkeypatch):
    monkeypatch.setattr(moved_files, "MAX_TRAITS", 2)
    new_keys = moved_files.NewKeys()
    for size in range(3):
        new_keys.note_unlisted(f"new/{size}", size)
    assert new_keys.keeps("old/2", size=2, oldest_listing=0)


def test_cheap_quick_rounds_save_a_limited_pause_for_expensive_ones():
    rounds = quick_rounds.QuickRounds(None, None, None)
    limit = quick_rounds.MAX_CREDIT
    for _ in range(2):
        cheap_pauses = {rounds._pause(0) for _ in range(1000)}
        pause_with_credit = rounds._pause(limit + 10)
        pause_without_credit = rounds._pause(limit + 10)

        assert cheap_pauses == {quick_rounds.MIN_PAUSE}
        assert pause_with_credit == 10
        assert pause_without_credit == limit + 10
