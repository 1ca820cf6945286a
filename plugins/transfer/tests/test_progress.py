"""The progress line and the summary of a command."""

import io

from bleepstore.terminal import Line
from bleepstore_transfer.progress import MIB, Progress
from bleepstore_transfer.run_report import Report


class Clock:
    now = 100.0

    def __call__(self) -> float:
        return self.now


def test_progress_bar_shows_share_speed_and_time_left():
    clock = Clock()
    progress = Progress(clock)
    for size in (30 * MIB, 10 * MIB):
        progress.expect(size)
    assert str(progress) == "0 objects"  # they are not all counted yet
    progress.counted = True
    assert str(progress) == "[....................]   0%  0 of 2"
    clock.now += 10
    progress.objects = 1
    progress.moved = 10 * MIB
    assert str(progress) == "[#####...............]  25%  1 of 2, 10.0 MiB, 1.0 MiB/s, 29 s left"
    progress.spared = 30 * MIB
    progress.objects = 2
    assert str(progress) == "[####################] 100%  2 of 2, 10.0 MiB, 1.0 MiB/s"


def test_progress_counts_objects_if_no_data_is_read():
    progress = Progress(Clock())
    for _ in range(1000):
        progress.expect(0)
    # upstream has more than there are rows
    progress.counted = True
    progress.objects = 1500
    assert str(progress) == "[####################] 100%  1,500 of 1,000"
    progress.objects = 500
    assert progress.fraction == 0.5


def test_progress_bar_shows_hours():
    clock = Clock()
    progress = Progress(clock, objects=1, objects_of=100, counted=True)
    clock.now += 100
    assert str(progress).endswith("1 of 100, 2 h 45 min left")


def test_findings_are_counted_behind_the_progress_bar():
    report = Report.silent()
    report.add_finding("changed", "b", "k", "why")
    assert report.progress_line() == "0 objects: 1 changed"


def test_transfer_shows_progress_on_terminals_only(cloud, upstream, monkeypatch):
    monkeypatch.setattr("bleepstore.terminal.PROGRESS_INTERVAL", 0.001)
    for n in range(300):
        upstream.put("photos", f"{n}", b"x")
    shown = cloud.run("import", terminal=True).err
    assert "of 300" in shown
    ran = cloud.run("import")
    assert ran.err == ""
    assert "\x1b" not in ran.out
    assert "\r" not in ran.out


def test_line_is_no_longer_than_the_terminal_is_wide(monkeypatch):
    """A second line could not be replaced later."""
    shown = io.StringIO()
    shown.isatty = lambda: True
    monkeypatch.setattr("sys.stderr", shown)
    monkeypatch.setenv("COLUMNS", "40")
    Line().show("x" * 100)
    assert shown.getvalue() == "\r" + "x" * 39 + "\x1b[K"


def test_objects_are_not_counted_ahead_without_a_terminal(cloud, upstream):
    upstream.put("photos", "a", b"x")
    upstream.calls.clear()
    cloud.run("import")
    assert len([1 for point, _ in upstream.calls if point == "buckets"]) == 1


def test_one_finding_makes_the_exit_code_1_and_a_note_does_not():
    report = Report.silent()
    report.add_note("skipped", "bucket", "key", "")
    assert report.finish() == 0
    report.add_finding("failed", "bucket", "key", "")
    assert report.finish() == 1


def test_setting_that_should_have_been_copied_makes_the_exit_code_1():
    report = Report.silent()
    report.add_omission("first", ["website"], "")
    assert report.finish() == 0
    report.add_omission("second", ["policy"], "", is_fault=True)
    report.add_omission("third", ["website"], "")
    assert report.finish() == 1
