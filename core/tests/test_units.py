"""Durations and sizes as users write and read them, and the progress bar."""

import pytest
from bleepstore._time_units import seconds_in_words
from bleepstore.settings import Duration
from bleepstore.terminal import format_bar, format_bytes, format_duration


def test_duration_accepts_every_unit() -> None:
    texts = ("7ms", " 7 s ", "7m", "7 min", "7h", "7d")
    assert [*map(Duration.parse, texts)] == [7, 7000, 420_000, 420_000, 25_200_000, 604_800_000]


@pytest.mark.parametrize(
    "text", ["", "7", "s", "-7s", "1.5h", "7 days", "7M", "7in", "1h30m", "9" * 13 + "s"]
)
def test_duration_refuses_other_texts(text: str) -> None:
    with pytest.raises(ValueError, match="expected a duration with a unit"):
        Duration.parse(text)


def test_formatted_duration_has_the_two_largest_units() -> None:
    texts = [*map(format_duration, (0, 59.9, 60, 3725, 86_400, 86_460, 90_061))]
    assert texts == ["0 s", "59 s", "1 min", "1 h 2 min", "1 d", "1 d", "1 d 1 h"]


def test_duration_in_words_has_its_two_largest_units():
    texts = [seconds_in_words(seconds) for seconds in (-1, 0.9, 61, 86_460, 273_601)]
    assert texts == ["0 seconds", "0 seconds", "1 minute 1 second", "1 day", "3 days 4 hours"]


def test_formatted_size_is_rounded_before_its_unit_is_chosen() -> None:
    texts = [*map(format_bytes, (1023, 1536, 102_399, 2**20 - 1, 2**50))]
    assert texts == ["1023 B", "1.5 KiB", "100 KiB", "1.0 MiB", "1.0 PiB"]


def test_bar_is_full_only_at_the_end() -> None:
    assert format_bar(0, 0) == "[....................]   0%"
    assert format_bar(999, 1000) == "[###################.]  99%"
    assert format_bar(3, 2) == format_bar(1, 0) == "[####################] 100%"
