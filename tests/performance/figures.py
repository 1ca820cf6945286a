"""The results of a benchmark program: their JSON file, and their tables in Markdown."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from statistics import median

TITLES = {
    "bleepstore": "BleepStore",
    "garage": "Garage",
    "minio": "MinIO",
    "seaweedfs": "SeaweedFS",
    "bleepstore:1": "one server",
    "cluster:3": "3 nodes",
    "cluster:6": "6 nodes",
    "minio:4": "MinIO, 4 nodes",
}
"""The headings of columns, by the name of the server."""


@dataclass
class Figure:
    """One cell of a table."""

    table: str
    row: str
    column: str
    unit: str
    values: list[float] = field(default_factory=list)
    """The result of each round."""
    errors: int = 0
    """The number of requests that failed or timed out. They do not count for the values."""

    @property
    def value(self) -> float:
        """0 if all rounds have failed."""
        return median(self.values) if self.values else 0.0

    @property
    def deviation(self) -> float:
        """The largest distance of a round from the median, as a share of the median."""
        distance = max(abs(value - self.value) for value in self.values)
        return distance / self.value if self.value else 0.0

    def text(self) -> str:
        if self.errors and not self.value:
            return "failed"
        number = f"{self.value:,.0f}" if self.value >= 100 else f"{self.value:.3g}"
        space = "" if self.unit in ("/s", "%") else " "
        errors = f" ({self.errors:,} errors)" if self.errors else ""
        return f"{number}{space}{self.unit}{errors}"


@dataclass
class Results:
    """All that one program has measured."""

    command: str
    commit: str
    """The last commit that changed the server's code, with ``-dirty`` if it has further changes."""
    machine: dict[str, str]
    servers: dict[str, dict[str, str]] = field(default_factory=dict)
    """The ``version`` of each server, and what it ``syncs``."""
    figures: list[Figure] = field(default_factory=list)

    @classmethod
    def read(cls, path: Path) -> Results:
        content = json.loads(path.read_text(encoding="utf-8"))
        figures = [Figure(**figure) for figure in content.pop("figures")]
        return cls(**content, figures=figures)

    def write(self, path: Path) -> None:
        """Write JSON with one line for each figure."""
        content = asdict(self)
        figures = ",\n".join(f"  {json.dumps(figure)}" for figure in content.pop("figures"))
        facts = "".join(f' "{name}": {json.dumps(value)},\n' for name, value in content.items())
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f'{{\n{facts} "figures": [\n{figures}\n ]\n}}\n', encoding="utf-8")

    def of_table(self, name: str) -> list[Figure]:
        return [figure for figure in self.figures if figure.table == name]

    def all_tables(self) -> str:
        names = dict.fromkeys(figure.table for figure in self.figures)
        return "\n\n".join(f"### {name}\n\n{table_with_variation(self.of_table(name))}" for name in names)


def markdown(headings: Sequence[str], rows: Sequence[Sequence[str]], *, alignment: str = "--:") -> str:
    """A table. ``alignment`` applies to all columns except the first."""
    head, *body = ["| " + " | ".join(cells) + " |" for cells in (headings, *rows)]
    rule = "|---|" + f"{alignment}|" * (len(headings) - 1)
    return "\n".join([head, rule, *body])


def table(figures: Sequence[Figure]) -> str:
    """The medians. If BleepStore is one of several columns, the best of each row is bold."""
    columns = list(dict.fromkeys(figure.column for figure in figures))
    rows = []
    for row in dict.fromkeys(figure.row for figure in figures):
        of_row = [figure for figure in figures if figure.row == row]
        cells = {figure.column: figure.text() for figure in of_row}
        candidates = [figure for figure in of_row if figure.value]
        if "bleepstore" in cells and len(candidates) > 1:
            choose = max if candidates[0].unit.endswith("/s") else min
            best = choose(candidates, key=lambda figure: figure.value)
            cells[best.column] = f"**{best.text()}**"
        rows.append([row, *(cells.get(column, "-") for column in columns)])
    return markdown(["", *(TITLES.get(column, column) for column in columns)], rows)


def table_with_variation(figures: Sequence[Figure]) -> str:
    repeated = [figure for figure in figures if len(figure.values) > 1]
    if not repeated:
        return f"{table(figures)}\n\n*Each figure is from one run.*"
    rounds = max(len(figure.values) for figure in repeated)
    deviations = [figure.deviation for figure in repeated]
    note = (
        f"Medians of {rounds} rounds, which deviate by up to {median(deviations):.0%} in a typical cell "
        f"and {max(deviations):.0%} in the worst."
    )
    measured = [figure for figure in figures if figure.values]
    if len(repeated) < len(measured):
        note += f"\n{len(measured) - len(repeated)} of the {len(measured)} figures are from one run."
    return f"{table(figures)}\n\n*{note}*"
