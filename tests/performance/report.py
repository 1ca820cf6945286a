#!/usr/bin/env python3
"""Writes the tables of the manual and the README from the results in ``docs/benchmarks``.

    python tests/performance/report.py [--check] [DIRECTORY]

A page marks the place of a table with the lines ``<!-- table: PROGRAM.TABLE -->`` and ``<!-- end -->``.
For any other directory, all tables are written to its file ``report.md`` instead.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from figures import TITLES, Results, markdown, table, table_with_variation

ROOT = Path(__file__).resolve().parents[2]
PUBLISHED = ROOT / "docs/benchmarks"
PAGES = (ROOT / "README.md", PUBLISHED / "README.md", PUBLISHED / "features.md")
UNPUBLISHED = {"cluster_tls", "latency", "migration", "multipart"}
"""The manual has no tables of these programs."""
PLACE = re.compile(r"(<!-- table: (\S+) -->\n).*?(<!-- end -->)", re.DOTALL)
SUMMARY = {
    "GET 1 KB, presigned": ("throughput", "rate", "GET 1 KB"),
    "PUT 1 KB, presigned": ("throughput", "rate", "PUT 1 KB"),
    "DELETE, presigned": ("throughput", "rate", "DELETE 1 KB"),
    "LIST 1,000 keys, presigned": ("throughput", "rate", "LIST 1,000 keys"),
    "GET 10 MiB, not in the page cache": ("sdk", "rate", "GET 10 MiB, cold"),
    "PUT 10 MiB, signed chunks": ("sdk", "rate", "PUT 10 MiB, signed chunks"),
    "memory after startup": ("startup", "startup", "memory after startup"),
    "peak memory under load": ("startup", "startup", "memory under load, at its peak"),
}
"""The rows of the README's table: the program, the table and the row that each one repeats."""


def check_origin(results: Mapping[str, Results]) -> None:
    """Exit unless all results are from one commit without changes, and from one kind of machine."""
    origins = {name: f"{result.commit} on {result.machine['CPU']}" for name, result in results.items()}
    is_dirty = any(result.commit.endswith("-dirty") for result in results.values())
    if is_dirty or len(set(origins.values())) > 1:
        lines = "".join(f"\n  {name}: {origin}" for name, origin in origins.items())
        raise SystemExit(
            "The results are not from one clean commit on one machine. Commit the server's code, and repeat "
            f'the outdated programs with `make bench ONLY="NAME ..."`:{lines}'
        )


def summary(results: Mapping[str, Results]) -> str:
    figures = []
    for title, (program, name, row) in SUMMARY.items():
        of_row = [figure for figure in results[program].of_table(name) if figure.row == row]
        if not of_row:
            raise SystemExit(f"{program}.json has no row {row!r}: run `make bench ONLY={program}`")
        figures += [replace(figure, row=title) for figure in of_row]
    return table(figures)


def setup(results: Mapping[str, Results]) -> str:
    """The commit, the machine and the servers."""
    first = results["throughput"]
    facts = [f"- commit: `{first.commit}`", *(f"- {name}: {text}" for name, text in first.machine.items())]
    servers = {name: server for result in results.values() for name, server in result.servers.items()}
    rows = [
        [TITLES.get(name, name), servers[name]["version"], servers[name]["syncs"]]
        for name in (*first.servers, "rclone")
        if name in servers
    ]
    headings = ["server", "version", "synced before a PUT returns"]
    return "\n".join([*facts, "", markdown(headings, rows, alignment="---")])


def filled(page: Path, results: Mapping[str, Results]) -> str:
    """The text of a page with new tables."""

    def fill(place: re.Match[str]) -> str:
        start, name, end = place.groups()
        if name == "summary":
            text = summary(results)
        elif name == "setup":
            text = setup(results)
        else:
            program, _, table_name = name.partition(".")
            text = table_with_variation(results[program].of_table(table_name))
        return f"{start}\n{text}\n\n{end}"

    return PLACE.sub(fill, page.read_text(encoding="utf-8"))


def publish(results: Mapping[str, Results], *, only_check: bool) -> None:
    check_origin(results)
    programs = {path.stem.removeprefix("bench_") for path in Path(__file__).parent.glob("bench_*.py")}
    if missing := " ".join(sorted(programs - UNPUBLISHED - results.keys())):
        raise SystemExit(f'Results are missing: run `make bench ONLY="{missing}"`')
    for page in PAGES:
        text = filled(page, results)
        if not only_check:
            page.write_text(text, encoding="utf-8")
        elif text != page.read_text(encoding="utf-8"):
            raise SystemExit(f"{page} differs from the results: run `python tests/performance/report.py`")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("directory", type=Path, nargs="?", default=PUBLISHED)
    parser.add_argument("--check", action="store_true", help="fail if a page would change")
    options = parser.parse_args()
    results = {path.stem: Results.read(path) for path in sorted(options.directory.glob("*.json"))}
    if options.directory.resolve() == PUBLISHED:
        publish(results, only_check=options.check)
        return
    sections = [
        f"## {name}\n\nCommit `{result.commit}`: `{result.command}`\n\n{result.all_tables()}\n"
        for name, result in results.items()
    ]
    if "throughput" in results:
        sections.insert(0, f"{setup(results)}\n")
    report = options.directory / "report.md"
    report.write_text("\n".join(["# Benchmarks\n", *sections]), encoding="utf-8")
    print(f"The report is in {report}")


if __name__ == "__main__":
    main()
