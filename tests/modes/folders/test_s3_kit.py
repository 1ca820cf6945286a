"""The S3 kit passes on a served folder. ``tests/modes/gateways/pins.py`` has the exceptions."""

import sys
from pathlib import Path

import pytest

from tests.modes.folders import one_bucket_kit
from tests.modes.gateways.matrix import run
from tests.modes.gateways.pins import AS_BUCKET
from tests.modes.gateways.runs import conformance
from tests.modes.gateways.verdict import judge, reasons
from tests.support.accounts import FIRST

SAMPLE = "test_any_key_is_put or are_separate_objects or test_another_account_copies"


@pytest.mark.parametrize(
    "expression",
    [
        pytest.param(SAMPLE, id="sample", marks=pytest.mark.full),
        pytest.param(None, id="all", marks=[pytest.mark.full, pytest.mark.system]),
    ],
)
def test_s3_kit_fails_only_in_the_listed_tests(tmp_path: Path, expression: str | None) -> None:
    """The smoke test of the AWS CLI also runs if there is no expression."""
    verdict = run("files", tmp_path, expression)
    assert not verdict.red, "\n".join(reasons(verdict))
    assert len(verdict.results) > 10


@pytest.mark.full
def test_s3_kit_fails_only_in_the_listed_tests_with_as_bucket(own_server, tmp_path: Path) -> None:
    files = {"path": str(tmp_path / "share"), "as_bucket": one_bucket_kit.BUCKET}
    server = own_server(settings={"storage": {"files": files}}).start()
    report = conformance(server.url, first=FIRST, program=[sys.executable, "-P", one_bucket_kit.__file__])
    verdict = judge("as_bucket", report.results, AS_BUCKET)
    verdict.trouble = report.stopped
    assert not verdict.red, "\n".join(reasons(verdict))
    assert server.stop() == 0
    assert {path.name for path in (tmp_path / "share").iterdir()} <= {".bleepstore", ".bleepstore-tmp"}
