"""The S3 kit passes on a served folder. ``tests/modes/gateways/pins.py`` has the exceptions."""

from pathlib import Path

import pytest

from tests.modes.gateways.matrix import run
from tests.modes.gateways.verdict import reasons

SAMPLE = "test_any_key_is_put or are_separate_objects or test_another_account_copies"


@pytest.mark.parametrize(
    "expression",
    [
        pytest.param(SAMPLE, id="sample"),
        pytest.param(None, id="all", marks=[pytest.mark.full, pytest.mark.system]),
    ],
)
def test_s3_kit_fails_only_in_the_listed_tests(tmp_path: Path, expression: str | None) -> None:
    """Without an expression, the smoke test of the AWS CLI also runs."""
    verdict = run("files", tmp_path, expression)
    assert not verdict.red, "\n".join(reasons(verdict))
    assert len(verdict.results) > 10
