"""Writes the report of a benchmark: a Markdown page, a JSON file with all results, and a plot."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Callable, Sequence
from statistics import median

from bench import Bench
from figures import Figure
from introductions import INTRODUCTIONS
from plot import number_text, svg, value_text

MIN_REQUESTS = 20
"""A result from fewer requests is marked."""
SPREAD_NOTE = (
    "Each cell shows the throughput and the server's CPU time per request or object. Both are "
    "medians, with the lowest and the highest round in parentheses. *From disk* is the bytes that the server "
    "read from the disk, as a share of the bytes that it sent. The bold ratio is the throughput of the first "
    "server divided by this one."
)


def cell(figure: Figure | None, first: Figure | None) -> str:
    """Value, CPU time per request, and the result of the first server divided by this one."""
    if figure is None:
        return ""
    if not figure.value:
        if not figure.errors:
            return "timeout"
        return f"failed: {figure.told.splitlines()[0] if figure.told else f'{figure.errors} errors'}"
    words = [value_text(figure)]
    if figure.cpu is not None:
        words.append(f"{figure.cpu:,.0f} µs" if figure.cpu < 1e5 else f"{figure.cpu / 1e6:.2g} s CPU")
    ratio = first.ahead(figure) if first is not None and first is not figure else None
    if ratio is not None and first is not None and first.value:
        words.append(f"**{ratio:.2f}x**")
    if figure.errors:
        words.append(f"{figure.errors} errors")
    return " · ".join(words)


def cell_with_count(figure: Figure | None, _first: Figure | None) -> str:
    """Value, CPU time per request, and the number of requests."""
    text = cell(figure, None)
    return f"{text} · {figure.requests:,} requests" if figure and figure.requests else text


def cell_with_warning(figure: Figure | None, first: Figure | None) -> str:
    """The usual cell, and the number of requests if it is too low for a reliable result."""
    text = cell(figure, first)
    if figure and figure.requests and figure.requests < MIN_REQUESTS:
        text += f" · only {figure.requests} requests"
    return text


def cell_with_spread(figure: Figure | None, first: Figure | None) -> str:
    """Value and CPU time with their lowest and highest rounds, the share from disk, and the ratio."""
    if figure is None or not figure.value or not figure.spread:
        return cell(figure, first)
    words = [f"{value_text(figure)} ({' to '.join(map(number_text, figure.spread))})"]
    if figure.cpu and figure.cpu_spread:
        costs = " to ".join(number_text(cost / 1e3) for cost in figure.cpu_spread)
        words.append(f"{number_text(figure.cpu / 1e3)} ms ({costs})")
    if figure.from_disk is not None:
        words.append(f"{figure.from_disk:.0%} from disk")
    if first and first is not figure and first.value:
        words.append(f"**{first.ahead(figure):.2f}x**")
    if figure.errors:
        words.append(f"{figure.errors} errors")
    return " · ".join(words)


def latency_cell(figure: Figure | None, first: Figure | None) -> str:
    """Percentiles in milliseconds, and the p99 ratio to the first server's."""
    if figure is None or not figure.latency:
        return ""
    if not figure.value:
        return cell(figure, first)  # without a response, wrk reports a latency of zero
    words = [" / ".join(number_text(figure.latency[name]) for name in ("50", "95", "99", "99.9"))]
    if first is not None and first is not figure and first.latency.get("99"):
        words.append(f"**{figure.latency['99'] / first.latency['99']:.2f}x**")
    if figure.errors:
        words.append(f"{figure.errors} errors")
    return " · ".join(words)


def extremes_cell(figure: Figure | None, first: Figure | None) -> str:
    """The longest latency, and the maximum resident memory."""
    if figure is None or not figure.latency:
        return ""
    memory = f" · {figure.peak:,.0f} MiB" if figure.peak else ""
    return f"{figure.latency['max']:,.0f} ms{memory}"


def as_latency(figures: Sequence[Figure], percentile: str) -> list[Figure]:
    """Return the same cases with one percentile as their value."""
    return [
        dataclasses.replace(
            figure, case=f"{figure.case}, p{percentile}", value=figure.latency[percentile], unit="ms"
        )
        for figure in figures
        if percentile in figure.latency
    ]


def ceilings(limits: Sequence[dict[str, float]]) -> list[Figure]:
    """Convert several results of ``ceiling.measure`` to figures."""
    found = []
    for name in limits[0]:
        unit = "/s" if name.endswith("a second") else "MB/s"
        values = [limit[name] * (1.0 if unit == "/s" else 1.048576) for limit in limits]
        spread = (min(values), max(values))
        found.append(Figure(f"ceiling: {name}", "ceiling", median(values), unit, spread=spread))
    return found


def table(
    figures: Sequence[Figure],
    servers: Sequence[str],
    fill: Callable[[Figure | None, Figure | None], str] = cell,
    *,
    generator: bool = True,
    column: tuple[str, Callable[[str], str]] | None = None,
) -> str:
    """A table with a row per case and a column per server, and the processor share of the load generator.

    ``column``: the title of another column, and a function that returns its cell for a case.
    """
    found = {(figure.case, figure.server): figure for figure in figures}
    titles = [*servers, *([column[0]] if column else []), *(["generator"] if generator else [])]
    lines = [f"| | {' | '.join(titles)} |", "|---|" + "---|" * len(titles)]
    for case in dict.fromkeys(figure.case for figure in figures):
        first = found.get((case, servers[0]))
        cells = [fill(found.get((case, server)), first) for server in servers]
        if column:
            cells.append(column[1](case))
        row = f"| {case} | {' | '.join(cells)} |"
        if generator:
            shares = [f.generator for f in figures if f.case == case and f.generator is not None]
            row += f" {min(shares):.0%}-{max(shares):.0%} |" if shares else " |"
        lines.append(row)
    return "\n".join(lines)


def facts(bench: Bench) -> str:
    """The command, the machine, and the version, command line and durability of each server."""
    lines = [f"    {bench.command()}", ""]
    lines += [f"- {name}: {value}" for name, value in bench.facts().items()]
    lines += ["", "| server | version | command | synced before a PUT returns |", "|---|---|---|---|"]
    lines += [
        f"| {server.name} | {server.version()} | `{server.command_line()}` | {server.durability} |"
        for server in bench.servers
    ]
    return "\n".join(lines)


def write(bench: Bench, name: str, title: str, text: str, plotted: Sequence[Figure]) -> None:
    """Write ``name.md``, ``name.json`` and ``name.svg`` to the directory of the report."""
    folder = bench.options.output
    folder.mkdir(parents=True, exist_ok=True)
    notes = "".join(f"\n{note}\n" for note in bench.notes)
    page = (
        f"# {title}\n\n{INTRODUCTIONS[name]}\n\n{facts(bench)}\n{notes}\n{text}\n\n![{title}]({name}.svg)\n"
    )
    (folder / f"{name}.md").write_text(page)
    (folder / f"{name}.svg").write_text(svg(title, plotted))
    everything = {
        "title": title,
        "command": bench.command(),
        "machine": bench.facts(),
        "servers": [
            {
                "name": server.name,
                "version": server.version(),
                "command": server.command_line(),
                "durability": server.durability,
            }
            for server in bench.servers
        ],
        "figures": [dataclasses.asdict(figure) for figure in bench.found()],
        "runs": [dataclasses.asdict(run) for run in bench.runs],
    }
    (folder / f"{name}.json").write_text(json.dumps(everything, indent=1) + "\n")
    print(page)
