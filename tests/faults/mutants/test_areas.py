"""CI does not run `make mutants`, so these tests notice when its tables name code that has moved."""

import pytest

from tests.faults.mutants.areas import ACCEPTED_SURVIVORS, AREAS, modules_of
from tests.support.repository import ROOT


@pytest.mark.parametrize("area", AREAS)
def test_area_names_existing_modules_functions_and_tests(area: str) -> None:
    for module, functions in modules_of(area).items():
        source = (ROOT / module).read_text(encoding="utf-8")
        assert [name for name in functions if f"def {name}(" not in source] == [], module
    for test in AREAS[area]["tests"]:
        assert (ROOT / test.partition("::")[0]).exists()


def test_accepted_survivors_have_a_reason_and_quote_existing_code() -> None:
    for survivor in ACCEPTED_SURVIVORS:
        source = (ROOT / survivor["module"]).read_text(encoding="utf-8")
        quoted = [line[2:] for line in survivor["diff"].splitlines() if line.startswith("-")]
        assert survivor["reason"], survivor
        assert all(line in source for line in quoted), f"remove this entry from survivors.toml: {survivor}"
