"""The values of ``cluster.heal_after``."""

import pytest
from bleepstore.cli.options import configuration
from bleepstore.settings import ConfigError


def heal_after(folder, line):
    file = folder / "bleepstore.yaml"
    file.write_text(f"cluster:\n  {line}\n")
    return configuration(file, None, environ={}, store=False)[0].settings.sections["cluster"].heal_after


@pytest.mark.parametrize(
    ("line", "value"),
    [("", 1_800_000), ("heal_after: 5s", 5000), ("heal_after: off", "off"), ("heal_after: 'off'", "off")],
)
def test_heal_after_is_a_duration_or_off(tmp_path, line, value):
    assert heal_after(tmp_path, line) == value


@pytest.mark.parametrize("text", ["0", "0s", "30", "-1m", "never", "on", "null"])
def test_ambiguous_heal_after_is_refused(tmp_path, text):
    with pytest.raises(ConfigError, match=r'heal_after: expected a duration .* or "off"'):
        heal_after(tmp_path, f"heal_after: {text}")
