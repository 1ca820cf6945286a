"""The advice for unreadable files can be copied, ends the problem, and loses nothing."""

import re
import shlex

import pytest
import yaml
from bleepstore.monitoring.exclusion_advice import MAX_CHARACTERS, how_to_exclude

from tests.modes.folders.folder_server import share_of, write
from tests.modes.folders.scanned import QUICK_ROUNDS, listed
from tests.support.commands import run_command
from tests.support.status_client import problems, status_command, wait_for_problem
from tests.support.waiting import wait_for

PROTECTED = [
    *("Photos Library.photoslibrary", "a*", "b?", "[cd]", "!e", "-f", 'Zoe\u0308\'s "g"', "`h`"),
    *("i\nj", "k  l.", "${HOME}", "@here", "m,n\\"),
]
SIMILAR = ["ab", "bc", "c", "xe", "xhx", "i j", "k l"]
PRIVACY = """
import errno, os
def protect(original):
    def call(path, *arguments, **options):
        if path in {names!r}:
            raise OSError(errno.EPERM, os.strerror(errno.EPERM))
        return original(path, *arguments, **options)
    return call
os.open, os.stat = protect(os.open), protect(os.stat)
"""
"""A prelude that refuses some names as macOS does, whatever their modes are."""


def advised_patterns(output):
    options, entries = re.search(r"`(--exclude.*?)`, or add `(.*?)`", output).groups()
    patterns = [word.removeprefix("--exclude=") for word in shlex.split(options) if word != "--exclude"]
    assert patterns == yaml.safe_load(entries)
    return patterns


@pytest.mark.parametrize("as_bucket", [None, "pictures"])
def test_advice_of_status_hides_exactly_the_unreadable_names(own_server, as_bucket):
    server = own_server(prelude=QUICK_ROUNDS)
    files = server.settings["storage"]["files"]
    files["as_bucket"] = as_bucket
    bucket = share_of(server) / ("" if as_bucket else "pictures")
    hidden = ["ab/secret", *(f"{name}/k" for name in PROTECTED)]
    visible = sorted(f"{name}/k" for name in SIMILAR)
    for key in hidden + visible:
        write(bucket / key)
    write(share_of(server) / "closed/k")
    server.start()
    for key in hidden[:2]:
        tags = {"TagSet": [{"Key": "a", "Value": "b"}]}
        server.s3.put_object_tagging(Bucket="pictures", Key=key, Tagging=tags)

    server.prelude += PRIVACY.format(names=[*PROTECTED, "secret", "closed"])
    wait_for_problem(server.restart(), "files-unreadable")
    files["exclude"] = advised_patterns(status_command(server).stdout)
    # The log has the advice of an earlier round, which may have scanned the buckets in another order.
    assert sorted(advised_patterns(server.log.read_text())) == sorted(files["exclude"])
    server.restart()
    wait_for(lambda: list(listed(server, "pictures") or ()) == visible)
    assert not problems(server, "files-unreadable")

    server.prelude = QUICK_ROUNDS
    files["exclude"] = [f"!{pattern}" for pattern in files["exclude"]]
    server.restart()
    assert [server.tags("pictures", key) for key in hidden[:2]] == [{"a": "b"}] * 2


def test_commands_report_an_unreadable_folder_with_the_advice(own_server, tmp_path):
    privacy = PRIVACY.format(names=PROTECTED)
    server = own_server(prelude=privacy)
    write(share_of(server) / "pictures" / PROTECTED[0] / "k")
    server.start().stop()
    for words in (["rescan"], ["import"], ["export", tmp_path / "copy"]):
        result = run_command(words[0], server.data, *words[1:], prelude=privacy)
        assert result.returncode == 1
        assert advised_patterns(result.stdout) == PROTECTED[:1]


@pytest.mark.parametrize("path", ["", "pictures/", "pictures/.bleepstore-escaped/", "pictures/a//b"])
def test_path_that_no_pattern_hides_gets_no_advice(path):
    assert how_to_exclude([path], "pictures") == ""


def test_advice_for_many_long_names_is_not_cut():
    advice = how_to_exclude([f"pictures/{number:0255}" for number in range(20)], None)
    assert advised_patterns(advice)
    assert len(advice) <= MAX_CHARACTERS
    assert "only 2 of the 20" in advice


def test_advice_names_its_reach_its_undo_and_the_paths_that_it_omits():
    advice = how_to_exclude(["pictures/pictures/", "pictures/a/A"], "pictures", ["pictures"], total=40)
    assert advised_patterns(advice) == ["pictures"]
    for text in ("every file, folder and bucket", "`--exclude '!pictures'`", "only 1 of the 40"):
        assert text in advice


def test_advice_hides_no_readable_bucket(own_server):
    privacy = PRIVACY.format(names=["Photos", "secret"])
    server = own_server(prelude=privacy)
    for path in ("photos/k", "docs/Photos/k", "docs/secret/k"):
        write(share_of(server) / path)
    wait_for_problem(server.start(), "files-unreadable")
    assert advised_patterns(status_command(server).stdout) == ["secret"]
    assert advised_patterns(run_command("rescan", server.data, prelude=privacy).stdout) == ["secret"]
