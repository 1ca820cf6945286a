"""The limit of the lines that a target's policy has refused."""

from bleepstore_features.access_log.files import BLOCK, Line, LogFiles, RefusedLogs, full_name, read


def add(refused, owner, number):
    return refused.add(f"{number:013}-A", [Line(number, owner, "text")] * 2, {"owner": owner})


def names(refused):
    return {
        target: [int(full_name(path)[:13]) for path in paths] for target, paths in refused.by_target().items()
    }


def test_account_with_the_most_refused_lines_loses_its_oldest(tmp_path):
    files = LogFiles(tmp_path, file_bytes=BLOCK, max_bytes=8 * BLOCK)
    refused = RefusedLogs(files)
    dropped = [add(refused, owner, number) for number, owner in enumerate(["quiet", *["busy"] * 5])]
    assert dropped == [0, 0, 0, 0, 2, 2]
    assert names(refused) == names(RefusedLogs(files)) == {"quiet": [0], "busy": [3, 4, 5]}
    assert read(refused.by_target()["quiet"][0]) == (
        [Line(0, "quiet", "text")] * 2,
        {"quiet": {"owner": "quiet"}},
    )


def test_refused_lines_reserve_half_of_the_backlog_until_they_are_written(tmp_path):
    files = LogFiles(tmp_path, file_bytes=100 * BLOCK, max_bytes=8 * BLOCK)
    refused = RefusedLogs(files)
    add(refused, "owner", 1)
    lines = [Line(2, "a", "x" * 3 * BLOCK)]
    targets = {"a": {}}
    assert [files.append(lines, targets, 2) for _ in range(2)] == [False, True]
    refused.remove(refused.by_target()["owner"][0])
    assert files.append(lines, targets, 2) is False


def test_desktop_files_are_not_logs_and_do_not_keep_the_folder(tmp_path):
    files = LogFiles(tmp_path, file_bytes=BLOCK, max_bytes=8 * BLOCK)
    add(RefusedLogs(files), "owner", 1)
    (log,) = tmp_path.glob("refused/*")
    log.with_name(f"._{log.name}").touch()
    refused = RefusedLogs(files)
    assert refused.by_target() == {"owner": [log]}
    refused.remove(log)
    assert not log.parent.exists()
