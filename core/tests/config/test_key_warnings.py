"""Keys that are probably not what the operator meant keep their value, and get a warning."""

from argparse import Namespace
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.settings import ConfigError
from bleepstore_iam.commands.new_keys import _chosen_secret

AUTH = "auth:\n  access_key: team\n  secret_key: %s\n"
IN_FILE = {"BLEEPSTORE_AUTH_ACCESS_KEY": "team", "BLEEPSTORE_AUTH_SECRET_KEY_FILE": "secret"}
MISTAKES = [
    ("$HUSH_HUSH", "looks like a variable"),
    ("$hush_hush", "looks like a variable"),
    ("$(HUSH_HUSH)", "looks like a variable"),
    ("$env:HUSH_HUSH", "looks like a variable"),
    ("\u201chush-hush\u201d", "curly quotes"),
    ("\u2018hush-hush\u2019", "curly quotes"),
    ("hush\u200b-hush", "invisible character"),
    ("hush-hush\uff11", "full-width"),
]


def only_warning(loaded) -> str:
    (warning,) = loaded.warnings
    assert "hush" not in warning.lower()
    return warning


@pytest.mark.parametrize(("key", "cause"), MISTAKES)
def test_key_in_configuration_keeps_its_value_and_warning_has_its_line(load_text, key, cause):
    loaded = load_text(AUTH % key)
    assert loaded.settings.auth.secret_key.reveal() == key
    assert only_warning(loaded).startswith("c.yaml:3: auth.secret_key: ")
    assert cause in only_warning(loaded)


@pytest.mark.parametrize(
    ("key", "cause"),
    [
        *MISTAKES,
        ("${HUSH}", "looks like a variable"),
        ('"hush"', "contains quotes"),
        ("hush # old", "the # and"),
    ],
)
def test_key_in_variable_keeps_its_value_and_warning_has_the_variable(load_text, key, cause):
    loaded = load_text(environ={"MINIO_ROOT_USER": "team", "MINIO_ROOT_PASSWORD": key})
    assert loaded.settings.auth.secret_key.reveal() == key
    assert only_warning(loaded).startswith("MINIO_ROOT_PASSWORD: auth.secret_key: ")
    assert cause in only_warning(loaded)


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("auth:\n  access_key: \u201chush\u201d\n  secret_key: s", "c.yaml:2: auth.access_key"),
        ("users:\n- a:long-secret:admin\n- b:$HUSH_HUSH:admin", "c.yaml:3: users[1].secret_key"),
        ("metrics:\n  token: $HUSH", "c.yaml:2: metrics.token"),
        ("storage:\n  local:\n    root_dir: $HUSH/objects", "c.yaml:3: storage.local.root_dir"),
    ],
)
def test_other_settings_get_the_same_warnings(load_text, text, place):
    assert only_warning(load_text(text)).startswith(f"{place}: ")


@pytest.mark.parametrize(
    "key", ["$ecret1", "pa$$WORD", "'#hush'", "'hush # hush'", "'\"hush\"'", "$${HUSH}", "l\u2019été", "a b"]
)
def test_intended_key_has_no_warning(load_text, key):
    assert load_text(AUTH % key).warnings == ()


@pytest.mark.parametrize(
    ("content", "warning"),
    [
        ("# production\nhush-hush", "secret:1: a comment line"),
        ("hush-hush\n\n#production", "secret:3: a comment line"),
        ("# put the key here", "secret:1: a comment line"),
        ("team\nhush-hush", "secret:2: has several lines"),
        (" hush-hush", "secret:1: begins with whitespace"),
        ("h\0u\0s\0h\0", "secret:1: contains NUL characters"),
    ],
)
def test_secret_file_keeps_its_value_and_warning_has_its_line(load_text, content, warning):
    Path("secret").write_text(f"{content}\n")
    loaded = load_text(environ=IN_FILE)
    assert loaded.settings.auth.secret_key.reveal() == content
    assert only_warning(loaded).startswith(f"BLEEPSTORE_AUTH_SECRET_KEY_FILE: auth.secret_key: {warning}")


@pytest.mark.parametrize(
    "content",
    [
        "# users\na:long-secret:admin\nb:$HUSH_HUSH:admin",
        "- a:long-secret:admin\n- access_key: b\n  secret_key: $HUSH_HUSH",
        '["a:long-secret:admin",\n\t{"access_key": "b",\n\t"secret_key": "$HUSH_HUSH"}]',
    ],
)
def test_warning_about_file_of_users_has_its_line(load_text, content):
    Path("users").write_text(content)
    warning = only_warning(load_text(environ={"BLEEPSTORE_USERS_FILE": "users"}))
    assert warning.startswith("BLEEPSTORE_USERS_FILE: users[1].secret_key: users:3: looks like a variable")


@pytest.mark.parametrize(
    ("text", "environ", "cause"),
    [
        ("users: [{access_key: a, secret_key_file: secret}]", {}, "secret:1: a comment line"),
        ("users: [{access_key: a, secret_key: $HUSH}]", {}, "8 to 256 .*looks like a variable"),
        (None, {"MINIO_KMS_SECRET_KEY_FILE": "secret"}, "remove the comment on line 1"),
        (None, {"BLEEPSTORE_AUTH_ACCESS_KEY_FILE": "secret"}, "remove the comment on line 1"),
    ],
)
def test_error_about_invalid_key_has_the_cause(load_text, text, environ, cause):
    Path("secret").write_text("# production\nhush-hush\n")
    with pytest.raises(ConfigError, match=cause) as error:
        load_text(text, environ=environ)
    assert "hush" not in str(error.value).lower()


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ('MINIO_ROOT_PASSWORD="hush" # old', "MINIO_ROOT_PASSWORD: the # and"),
        ('MINIO_ROOT_PASSWORD="hush" # was "hush2"', "MINIO_ROOT_PASSWORD: the # and"),
        ("export MINIO_ROOT_PASSWORD=hush # old", "MINIO_ROOT_PASSWORD: the # and"),
        ("MINIO_ROOT_PASSWORD= # set it", "MINIO_ROOT_PASSWORD: the # and"),
        ("MINIO_ROOT_PASSWORD=\u201chush\u201d", "MINIO_ROOT_PASSWORD: contains curly quotes"),
        ('MINIO_ROOT_PASSWORD="${HUSH}"', "MINIO_ROOT_PASSWORD: looks like a variable"),
        ('MINIO_ROOT_PASSWORD="hush', "MINIO_ROOT_PASSWORD: the value has no matching closing"),
        ("aHVzaA_hush== # old", "the # and"),
        ('MINIO_ROOT_PASSWORD="hush # hush"', None),
        ("MINIO_ROOT_PASSWORD=#hush#hush", None),
    ],
)
def test_config_check_warns_about_env_file_of_minio(monkeypatch, capsys, line, warning):
    Path("minio.env").write_text(f"\n# MinIO\n{line}\n", encoding="utf-8")
    monkeypatch.setenv("MINIO_CONFIG_ENV_FILE", "minio.env")
    assert main(["config", "check"]) == 0
    *warnings, _ = capsys.readouterr().out.splitlines()
    assert len(warnings) == (1 if warning else 0)
    assert all(
        text.startswith(f"warning: minio.env:3: {warning}") and "hush" not in text for text in warnings
    )


def test_config_check_warns_once_about_key_file_of_minio(monkeypatch, capsys):
    Path("secret").write_text("\n# production\nhush-hush\n")
    Path("secret").chmod(0o600)
    monkeypatch.setenv("MINIO_ROOT_USER", "team")
    monkeypatch.setenv("MINIO_ROOT_PASSWORD_FILE", "secret")
    assert main(["config", "check"]) == 0
    warning, verdict = capsys.readouterr().out.splitlines()
    assert warning.startswith("warning: MINIO_ROOT_PASSWORD_FILE: secret:2: ")
    assert "comment line" in warning
    assert verdict == "no file: ok"


def test_secret_file_of_user_command_gets_the_same_warnings(capsys):
    Path("secret").write_text("\u201chush-hush\u201d\n", encoding="utf-8")
    options = Namespace(secret_file="secret", secret_key=None, secret_argument=None, secret_env=None)
    assert _chosen_secret(options) == "\u201chush-hush\u201d"
    assert capsys.readouterr().err.startswith("bleepstore: secret: contains curly quotes")
