"""``replication check`` exits with 0 only if every target has everything, because a cut-over follows it."""

from argparse import ArgumentParser
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from bleepstore_features.replication.commands import check

KINDS = ["missing", "differs", "not_latest", "wrong_order", "unreadable", "pending", "failed"]


def page(target, *kinds, error=None):
    findings = [{"kind": kind, "queued": False, "not_repairable": False} for kind in kinds]
    counts = {"checked": 1, "excluded": 0}
    return {
        "target": target,
        "counts": counts,
        "exclusions": {},
        "findings": findings,
        "error": error,
        "after": "next",
    }


@pytest.fixture
def run(monkeypatch):
    """Runs the command against a server that returns these pages. Returns the exit code."""

    def run(*pages):
        replies = iter([*pages[:-1], pages[-1] | {"after": None}])
        server = SimpleNamespace(wait=lambda seconds: None, call=lambda *path, **query: next(replies))
        monkeypatch.setattr(check, "admin_client", lambda options: nullcontext(server))
        parser = ArgumentParser()
        check.configure(parser)
        return check.run(parser.parse_args(["bucket", "--json"]))

    return run


def test_equal_targets_exit_with_0(run):
    assert run(page("first"), page("second")) == 0


@pytest.mark.parametrize("kind", KINDS)
def test_one_finding_on_any_page_of_any_target_exits_with_1(run, kind):
    assert run(page("first"), page("second", kind), page("second")) == 1


def test_one_target_that_cannot_be_compared_exits_with_2_and_is_not_equal(run, capsys):
    assert run(page("first"), page("second", error="no answer")) == 2
    assert '"equal": false' in capsys.readouterr().out.splitlines()[-1]
