"""The program of `make coverage` and `make mutants`. README.md describes their options."""

from __future__ import annotations

import argparse
import collections
import contextlib
import re
import sys
import tempfile
from pathlib import Path

from tests.faults.mutants.areas import ACCEPTED_SURVIVORS, AREAS, tests_of
from tests.faults.mutants.sampling import Mutant, mutants_of_area, shuffled
from tests.faults.mutants.working_copy import PytestError, WorkingCopy
from tests.support.repository import ROOT

LAST_SURVIVORS = ROOT / "build/surviving-mutants.txt"
HTML_REPORT = ROOT / "build/coverage"
ENTRY = """
[[survivor]]
module = "{0.module}"
function = "{0.function}"
diff = '''
{0.diff}'''
reason = ""
"""


def report_coverage(copy: WorkingCopy, modules: list[str]) -> None:
    with contextlib.chdir(copy.root):
        copy.coverage.report(modules, show_missing=True)
        copy.coverage.html_report(modules, directory=str(HTML_REPORT))
    print(f"open {HTML_REPORT / 'index.html'}")


def accepted_reason(mutant: Mutant) -> str | None:
    for entry in ACCEPTED_SURVIVORS:
        if (entry["module"], entry["function"], entry["diff"]) == (
            mutant.module,
            mutant.function,
            mutant.diff,
        ):
            return entry["reason"]
    return None


def try_mutant(copy: WorkingCopy, mutant: Mutant, paths: list[str]) -> tuple[str, str]:
    """Return the outcome and its details."""
    reason = accepted_reason(mutant)
    if reason:
        return "accepted", reason
    tests = copy.covering_tests(mutant, paths)
    try:
        failed_test = copy.first_failure(mutant, tests)
    except PytestError as error:
        return "untested", f"pytest could not run the tests\n{mutant.diff}{error}"
    if failed_test:
        return "killed", failed_test
    return "survived", f"{len(tests)} tests execute this line\n{ENTRY.format(mutant)}"


def try_mutants(copy: WorkingCopy, mutants: list[Mutant], paths: list[str] | None) -> int:
    """Return the exit status."""
    counts: collections.Counter[str] = collections.Counter()
    unexplained = []
    for number, mutant in enumerate(sorted(mutants, key=lambda mutant: (mutant.module, mutant.line)), 1):
        outcome, details = try_mutant(copy, mutant, paths or tests_of([mutant.module]))
        print(f"{number}/{len(mutants)} {outcome} {mutant.module}:{mutant.line}: {details}", flush=True)
        counts[outcome] += 1
        if outcome in ("survived", "untested"):
            unexplained.append(mutant.name)
    LAST_SURVIVORS.parent.mkdir(exist_ok=True)
    LAST_SURVIVORS.write_text("\n".join(unexplained))
    print(", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()))
    if unexplained:
        print("Give each survivor a test, or a reason in survivors.toml. Then repeat with AGAIN=1.")
        return 1
    return 0


def select_mutants(root: Path, options: argparse.Namespace) -> list[Mutant]:
    areas = [list(mutants_of_area(root, area, options.only)) for area in options.area or AREAS]
    mutants = shuffled(areas, options.seed)
    if options.again:
        names = LAST_SURVIVORS.read_text().splitlines() if LAST_SURVIVORS.exists() else []
        mutants = [mutant for mutant in mutants if mutant.name in names]
    sample = mutants[: options.count]
    if not sample:
        sys.exit("None of the code in areas.toml matches this selection.")
    if options.command == "mutants":
        print(f"{len(sample)} of {len(mutants)} mutants, with the seed {options.seed}")
    return sample


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["coverage", "mutants"])
    parser.add_argument("--area", choices=list(AREAS), action="append")
    parser.add_argument("--only", default="")
    parser.add_argument("--tests", nargs="+", type=lambda path: str(Path(path).resolve().relative_to(ROOT)))
    parser.add_argument("--seed", default="0")
    parser.add_argument("--count", type=int)
    parser.add_argument("--again", action="store_true")
    options = parser.parse_args()
    try:
        re.compile(options.only)
    except re.error as error:
        sys.exit(f"ONLY is not a regular expression: {error}")

    with tempfile.TemporaryDirectory() as folder:
        copy = WorkingCopy(Path(folder))
        mutants = select_mutants(copy.root, options)
        modules = sorted({mutant.module for mutant in mutants})
        print(f"measuring the coverage of {len(modules)} modules", flush=True)
        copy.measure(modules, options.tests or tests_of(modules))
        if options.command == "coverage":
            report_coverage(copy, modules)
            return 0
        return try_mutants(copy, mutants, options.tests)


if __name__ == "__main__":
    sys.exit(main())
