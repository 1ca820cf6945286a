"""Runs tests in a temporary copy of the checkout, with or without a mutant."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import coverage
import pytest

from tests.faults.mutants import ordering
from tests.faults.mutants.sampling import Mutant
from tests.support.repository import ROOT


class PytestError(Exception):
    """pytest could not run the tests, which says nothing about their quality."""


class WorkingCopy:
    def __init__(self, folder: Path) -> None:
        self.root = folder.resolve() / "checkout"
        self.coverage = coverage.Coverage(data_file=self.root / ".coverage", config_file=False)
        self._output = folder / "output.txt"
        self._durations: dict[str, float] = {}
        listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
            if (ROOT / name).is_file():
                (self.root / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(ROOT / name, self.root / name)

    def measure(self, modules: list[str], paths: list[str]) -> None:
        """Run the tests without a mutant, and record the lines that each executes."""
        settings = f"[run]\nbranch = true\ncore = ctrace\ninclude = {','.join(modules)}\n"
        (self.root / ".coveragerc").write_text(settings)
        options = ["--cov", "--cov-context=test", "--cov-report=", "--levels=quick,ci", "-m", "not system"]
        if self._pytest([*options, *paths], timeout=3600) != pytest.ExitCode.OK:
            sys.exit(f"{self._output.read_text()}\nThe tests must pass without a mutant.")
        self._durations = ordering.started_tests(self.root)
        self.coverage.load()
        # Only files of the copy are measured, so this also proves that the tests do not import the checkout.
        if not self.coverage.get_data().measured_files():
            sys.exit(f"The tests imported none of the modules from {self.root}.")

    def covering_tests(self, mutant: Mutant, paths: list[str]) -> list[str]:
        """The tests in ``paths`` that execute the mutated line, with the fastest one first."""
        by_line = self.coverage.get_data().contexts_by_lineno(str(self.root / mutant.module))
        if mutant.function:
            contexts = by_line.get(mutant.line)
            if not contexts:
                # Python reports no execution for some lines of a long statement, such as `if (`.
                contexts = [context for line in mutant.statement_lines for context in by_line.get(line, [])]
            tests = {context.rpartition("|")[0] for context in contexts}
        else:
            # Any module may use a constant.
            tests = set(self._durations)
        return sorted((test for test in tests if test.startswith(tuple(paths))), key=self._durations.get)

    def first_failure(self, mutant: Mutant, tests: list[str]) -> str | None:
        """The first of the tests that fails or hangs with the mutant."""
        if not tests:
            return None
        (self.root / ordering.ORDER).write_text("\n".join(tests))
        files = sorted({test.partition("::")[0] for test in tests})
        durations = [self._durations[test] for test in tests]
        options = ["-x", "--tb=no", "--timeout-method=thread", f"--timeout={10 + 3 * max(durations)}"]
        module = self.root / mutant.module
        # The original keeps its time of modification, so its bytecode stays valid.
        original = module.rename(module.with_suffix(".original"))
        try:
            module.write_text(mutant.mutated_source, encoding="utf-8")
            status = self._pytest([*options, *files], timeout=60 + 3 * sum(durations), is_mutated=True)
        finally:
            original.replace(module)
        if status == pytest.ExitCode.OK:
            return None
        started = list(ordering.started_tests(self.root))
        if not started or status > pytest.ExitCode.TESTS_FAILED:
            raise PytestError(self._output.read_text())
        return started[-1]

    def _pytest(self, arguments: list[str], *, timeout: float, is_mutated: bool = False) -> int:
        (self.root / ordering.STARTS).write_text("")
        sources = [self.root / "core/src", *self.root.glob("plugins/*/src")]
        environment = {
            **os.environ,
            # It has precedence over the installed packages, which point to the checkout.
            "PYTHONPATH": os.pathsep.join(map(str, sources)),
            # Python would use one bytecode file for two mutants with the same size and second.
            "PYTHONDONTWRITEBYTECODE": "1" if is_mutated else "",
        }
        command = [sys.executable, "-m", "pytest", "-p", ordering.__name__]
        command += [f"--basetemp={self.root.parent / 'tmp'}", *arguments]
        with self._output.open("w") as output:
            process = subprocess.Popen(
                command, cwd=self.root, env=environment, stdout=output, stderr=output, start_new_session=True
            )
        try:
            with suppress(subprocess.TimeoutExpired):
                process.wait(timeout)
        finally:
            # A test that was interrupted has not stopped its processes.
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        return process.wait()
