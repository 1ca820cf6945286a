"""Configuration files and sizes as editors save them and people type them."""

from pathlib import Path

import pytest
from bleepstore.config.loader import load
from bleepstore.settings import ByteSize, ConfigError

TOML = "\ufeff[server]\r\nport = 9100\r\n"
YAML = "\ufeffserver:\r\n  port: 9100\r\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize(("name", "text"), [("c.toml", TOML), ("C.TOML", TOML), ("c.YAML", YAML)])
def test_file_with_byte_order_mark_is_read(name, text, encoding):
    Path(name).write_bytes(text.encode(encoding))
    settings = load(Path(name), environ={}).settings
    assert settings.server.port == 9100
    assert settings.sources["server.port"] == f"{name}:2"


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


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("c.yaml", "# Größe\nserver:\n  port: 9100  # für Tests \u2013 nur hier\n"),
        ("c.toml", "# Größe\n[server]\nport = 9100  # für Tests\n"),
    ],
)
def test_comment_in_windows_1252_is_skipped(name, text):
    Path(name).write_bytes(text.encode("cp1252"))
    settings = load(Path(name), environ={}).settings
    assert settings.server.port == 9100
    assert settings.sources["server.port"] == f"{name}:3"


def test_comments_in_windows_1252_are_skipped_in_files_of_users_and_policies(load_text):
    Path("users").write_bytes("# Büro\napp:hush-hush:p\n".encode("cp1252"))
    Path("p.yaml").write_bytes(
        "Statement: {Effect: Deny, Action: '*', Resource: '*'} # Büro".encode("cp1252")
    )
    settings = load_text("policies: {p: p.yaml}", environ={"BLEEPSTORE_USERS_FILE": "users"}).settings
    assert settings.users[0].rights == ("p",)
    assert "Deny" in settings.policies["p"]


@pytest.mark.parametrize(
    ("name", "content", "cause"),
    [
        ("c.yaml", "auth:\n  secret_key: hush-ü".encode("cp1252"), "is not UTF-8 text in line 2"),
        ("c.yaml", "auth:\n  secret_key: 'hush #ü'".encode("cp1252"), "is not UTF-8 text in line 2"),
        ("c.yaml", "auth:\n  secret_key: |\n    #hush-ü".encode("cp1252"), "is not UTF-8 text in line 2"),
        ("c.toml", "[auth]\nsecret_key = 'hush#ü'".encode("cp1252"), "is not UTF-8 text in line 2"),
        ("c.yaml", "server: {}".encode("utf-16-le"), "UTF-16 without a byte order mark"),
        ("c.yaml", "server: {}".encode("utf-16")[:-1], "not valid UTF-16"),
        ("c.yaml", "server:\n  port:\u00a01\n  host: a\n".encode(), "line 2 contains a no-break space"),
        ("c.toml", "[auth]\nsecret_key = \u201chush\u201d".encode(), "c.toml:2: .*curly quotes"),
        ("c.yaml", b"```yaml\nserver: {}\n```", "c.yaml:1: .*code fence"),
        ("c.yaml", b"groups:\n  a:\n    rights: read-write: lake", "c.yaml:3: .*without a space"),
        ("c.yaml", b"groups:\n  a:\n    rights:\n    - read-write:", "c.yaml:4: .*colon before a space"),
        ("c.yaml", b"groups: {a: {rights: [read-write: [a, b]]}}", "one for each permission"),
        ("c.yaml", b"groups: {a: {rights: [read-write: '']}}", "one for each permission"),
        ("c.yaml", b"groups: {a: {rights: [read-write: ' ']}}", "expected a bucket or a folder"),
    ],
)
def test_unreadable_file_is_refused_with_the_cause(name, content, cause):
    Path(name).write_bytes(content)
    with pytest.raises(ConfigError, match=cause) as error:
        load(Path(name), environ={})
    assert "hush" not in str(error.value)


@pytest.mark.parametrize(
    "rights",
    ["\n    - read-write: lake", "\n      read-write: lake", "[read-write: lake]", "'read-write: lake'"],
)
def test_right_with_space_after_the_colon_is_read(load_text, rights):
    loaded = load_text(f"groups:\n  team:\n    rights: {rights}")
    assert loaded.settings.groups["team"].rights == ("read-write:lake",)
    assert loaded.warnings == ()


def test_short_forms_with_space_after_the_colon_are_read(load_text):
    environ = {"BLEEPSTORE_USERS": "app:hush-hush:read-only: lake"}
    settings = load_text("buckets:\n- images: public-read", environ=environ).settings
    assert settings.buckets[0].public == "read"
    assert settings.users[0].rights == ("read-only:lake",)
