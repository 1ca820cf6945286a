"""The ``mc`` of the image without a server. ``test_image_mc.py`` compares it with the real one."""

import json

import pytest
from bleepstore_minio_compat.mc.__main__ import main
from bleepstore_minio_compat.mc.aliases import Aliases
from bleepstore_minio_compat.mc.anonymous_policy import AnonymousPolicy

URL = "http://s3.test:1"
OBJECTS = {"Action": "s3:GetObject", "Resource": "arn:aws:s3:::images/*"}
OPEN = {"Effect": "Allow", "Principal": "*", **OBJECTS}


@pytest.fixture(autouse=True)
def own_folders(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("", "not MinIO's client"),
        ("admin user add local shop a-secret", "`mc admin` is not supported"),
        ("anonymous set-json a-secret local/images", "`mc anonymous set-json` is not supported"),
        ("ls --versions local", "--versions of `mc ls` is not supported"),
        ("ls -p local", "-p of `mc ls` is not supported"),
        ("--resolve=a-secret ls local", "--resolve with a value is not supported"),
        ("ready --maintenance local", "--maintenance of `mc ready` is not supported"),
        ("mb local/images --region", "--region needs a value"),
        ("mb --with-lock images", "a directory does not support --with-lock"),
        ("anonymous set public other/images", "does not start with an alias"),
        ("ready", "Expected `mc ready ALIAS`"),
        ("ready other", "The alias 'other' is unknown"),
        (f"alias set ../other {URL}", "Invalid alias"),
        ("alias set other a-secret", "Invalid URL"),
        ("alias set other http://team:a-secret@s3.test", "Invalid URL"),
        (f"alias set other {URL} team", "Invalid secret key"),
    ],
)
def test_unknown_command_or_option_is_refused_by_name(capsys, command, message):
    assert main(command.split()) == 1
    output, errors = capsys.readouterr()
    assert output == "", errors
    assert message in errors, errors
    assert "a-secret" not in errors, errors


def test_options_that_change_no_result_are_named_and_ignored(capsys):
    assert main(f"--debug alias set other {URL} team a-secret --api S3v2 --path off".split()) == 0
    output, errors = capsys.readouterr()
    assert output == "Added `other` successfully.\n"
    assert all(f"--{name} is ignored" in errors for name in ("debug", "api", "path")), errors


def test_alias_set_keeps_other_entries_of_the_configuration(tmp_path):
    other = {"url": "https://other.test", "accessKey": "other", "api": "S3v2"}
    (tmp_path / "config.json").write_text(json.dumps({"version": "10", "aliases": {"other": other}}))
    assert main(f"-C {tmp_path} config host add s3 {URL} team --api=s3v4 -- -a-secret".split()) == 0
    assert json.loads((tmp_path / "config.json").read_text())["aliases"]["other"] == other
    assert Aliases({"config-dir": str(tmp_path)}).get("s3").secret_key.matches("-a-secret")
    assert Aliases({}).get("s3") is None


@pytest.mark.parametrize("content", ["", "[]", '{"aliases": {"s3": 1}}', '{"aliases": {"s3": {}}}'])
def test_damaged_configuration_is_named(tmp_path, capsys, content):
    (tmp_path / "config.json").write_text(content)
    assert main(["-C", str(tmp_path), "ready", "s3"]) == 1
    assert "config.json" in capsys.readouterr().err


def test_variable_has_keys_and_token_without_encoding(monkeypatch):
    monkeypatch.setenv("MC_HOST_s3", "http://team:a@b/c%41:token@s3.test:1")
    url, access_key, secret_key, token = Aliases({}).get("s3")
    assert url == URL
    assert access_key == "team"
    assert secret_key.reveal() == "a@b/c%41"
    assert token.reveal() == "token"


@pytest.mark.parametrize(
    "statement",
    [
        OPEN | {"Effect": "Deny"},
        OPEN | {"Principal": {"AWS": "arn:aws:iam::123456789012:root"}},
        OPEN | {"Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}},
        OPEN | {"Condition": {"StringEquals": {"s3:prefix": ""}}},
        OPEN | {"Condition": {"StringEquals": {"s3:prefix": "a", "s3:delimiter": "/"}}},
        {"Effect": "Allow", "Principal": "*", "NotAction": "s3:PutObject", "Resource": OBJECTS["Resource"]},
    ],
)
def test_anonymous_set_keeps_other_statements(statement):
    policy = AnonymousPolicy("images", {"Id": "mine", "Statement": [statement, OPEN]})
    policy.set("", "private")
    assert policy.document() == {"Version": "2012-10-17", "Id": "mine", "Statement": [statement]}
    assert policy.permission("") == "custom"


def test_bucket_that_stays_open_is_not_called_private():
    policy = AnonymousPolicy("images", {"Statement": OPEN | {"Action": "s3:*"}})
    policy.set("", "private")
    assert policy.permission("") == "custom"
