"""Durations in words."""

import pytest
from bleepstore_console.durations import duration, interval, spell_out_durations


def test_duration_has_full_units():
    texts = [duration(seconds) for seconds in (0, 61, 86_400, 273_600)]
    assert texts == ["0 seconds", "1 minute 1 second", "1 day", "3 days 4 hours"]


def test_interval_of_one_unit_has_no_number():
    assert [interval(seconds) for seconds in (3600, 5400, 900)] == ["hour", "1 hour 30 minutes", "15 minutes"]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("next backup in 59 min 1 s", "next backup in 59 minutes 1 second"),
        ("It is due every 3 d, but", "It is due every 3 days, but"),
        ("no answer within 2.5 s.", "no answer within 2.5 seconds."),
    ],
)
def test_sentence_of_the_server_gets_full_units(text, expected):
    assert spell_out_durations(text) == expected


@pytest.mark.parametrize("name", ["models/3 d", "models/made in 3 d.stl", "films/world in 80 d"])
def test_name_in_a_sentence_is_unchanged(name):
    assert spell_out_durations(f"{name} is damaged", name) == f"{name} is damaged"
