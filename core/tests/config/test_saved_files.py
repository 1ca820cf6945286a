"""Configuration files and sizes as editors save them and people type them."""

from pathlib import Path

import pytest
from bleepstore.config.loader import load
from bleepstore.settings import ByteSize

TOML, YAML = "\ufeff[server]\r\nport = 9100\r\n", "\ufeffserver:\r\n  port: 9100\r\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize(("name", "text"), [("c.toml", TOML), ("C.TOML", TOML), ("c.YAML", YAML)])
def test_file_with_byte_order_mark_is_read(name, text, encoding):
    Path(name).write_bytes(text.encode(encoding))
    settings = load(Path(name), environ={}).settings
    assert (settings.server.port, settings.sources["server.port"]) == (9100, f"{name}:2")


def test_byte_order_mark_is_not_part_of_a_secret_in_a_file(load_text):
    Path("secret").write_bytes("\ufeffs3cr3t\r\n".encode())
    environ = {"BLEEPSTORE_AUTH_ACCESS_KEY": "a", "BLEEPSTORE_AUTH_SECRET_KEY_FILE": "secret"}
    assert load_text(environ=environ).settings.auth.secret_key.reveal() == "s3cr3t"


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("50 GB", 50 * 10**9),
        ("50gb", 50 * 10**9),
        ("50GiB", 50 * 2**30),
        ("50Gi", 50 * 2**30),
        ("1.1 TB", 1100 * 10**9),
        ("0.5\u00a0KiB", 512),
        ("1,000 MB", 10**9),
        (" 12 bytes ", 12),
        ("999999999999999999", 10**18 - 1),
    ],
)
def test_size_is_read_exactly(load_text, text, count):
    assert ByteSize.parse(text) == count
    assert load_text(f"buckets: [{{abc: {{quota: '{text}'}}}}]").settings.buckets[0].quota == count


@pytest.mark.parametrize("text", ["", "50G", "1,5 GB", "0,500 GB", "1.5", "-1", "1e3", "GB", "5 iB", "True"])
def test_ambiguous_size_is_refused(text):
    with pytest.raises(ValueError, match="such as 50GiB"):
        ByteSize.parse(text)
