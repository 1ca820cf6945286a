"""Draws a plot as SVG. Each case has a group of bars, one per server, relative to the best server.

This needs no library for plots, and the output can be compared with ``diff``.
"""

from __future__ import annotations

from collections.abc import Sequence
from xml.sax.saxutils import escape

from figures import Figure

COLOURS = ("#2563eb", "#f97316", "#16a34a", "#a855f7", "#64748b", "#eab308", "#dc2626", "#0891b2")
MIN_LABELS = 190
WIDTH = 520
VALUES = 150
LETTER = 7
"""Width of an average letter of a label."""
BAR = 13
GAP = 11
TOP = 64


def number_text(number: float) -> str:
    """A number with at least three digits."""
    return f"{number:,.0f}" if number >= 100 else f"{number:.3g}"


def value_text(figure: Figure) -> str:
    """A value with its unit and at least three digits."""
    return f"{number_text(figure.value)}{'' if figure.unit.startswith('/') else ' '}{figure.unit}"


def svg(title: str, figures: Sequence[Figure]) -> str:
    """Return the document. A longer bar is a better result: a higher rate, a shorter time, less memory."""
    cases = list(dict.fromkeys(figure.case for figure in figures))
    servers = list(dict.fromkeys(figure.server for figure in figures))
    colour = dict(zip(servers, (COLOURS * (1 + len(servers) // len(COLOURS))), strict=False))
    labels = max([MIN_LABELS, *(LETTER * len(case) for case in cases)])
    parts = []
    y = TOP
    for case in cases:
        group = [figure for figure in figures if figure.case == case]
        parts.append(_text(labels - 8, y + BAR * len(group) / 2 + 4, case, anchor="end"))
        for figure in group:
            length = WIDTH * _goodness(figure, group)
            hover = f"{escape(figure.server)}: {value_text(figure)}"
            parts.append(
                f'<rect x="{labels}" y="{y}" width="{max(length, 1):.1f}" height="{BAR - 2}" '
                f'fill="{colour[figure.server]}"><title>{hover}</title></rect>'
            )
            words = value_text(figure) if figure.value else "failed"
            if figure.cpu is not None and figure.value and figure.unit == "/s":
                words += f", {figure.cpu:,.0f} µs"
            parts.append(_text(labels + length + 5, y + BAR - 4, words, size=10))
            y += BAR
        y += GAP
    legend = []
    x = labels
    for server in servers:
        legend.append(f'<rect x="{x}" y="36" width="11" height="11" fill="{colour[server]}"/>')
        legend.append(_text(x + 16, 46, server))
        x += 34 + LETTER * len(server)
    width = max(labels + WIDTH + VALUES, x)
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {y + 8}" width="{width}" '
            f'height="{y + 8}" font-family="system-ui, sans-serif" font-size="12">',
            f'<rect width="{width}" height="{y + 8}" fill="#ffffff"/>',
            _text(labels, 22, title, size=15),
            *legend,
            *parts,
            "</svg>\n",
        ]
    )


def _goodness(figure: Figure, group: Sequence[Figure]) -> float:
    """The result relative to the best of the group, from 0 to 1."""
    good = [other.value for other in group if other.value]
    if not figure.value or not good:
        return 0.0
    return figure.value / max(good) if figure.more_is_better else min(good) / figure.value


def _text(x: float, y: float, words: str, *, anchor: str = "start", size: int = 12) -> str:
    return (
        f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" font-size="{size}" fill="#111827">'
        f"{escape(words)}</text>"
    )
