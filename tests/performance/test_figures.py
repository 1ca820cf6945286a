"""The tables that the benchmarks print."""

from tests.performance.figures import Figure, table_with_variation


def test_note_does_not_count_a_failed_cell_as_a_figure():
    figures = [
        Figure("rate", "upload", "healthy", "MB/s", values=[100, 110]),
        Figure("rate", "upload", "unsteady", "MB/s", values=[90], errors=1),
        Figure("rate", "upload", "full", "MB/s", errors=2),
    ]
    assert "1 of the 2 figures are from one run" in table_with_variation(figures)
