"""The section ``backup`` in ``config check`` and ``config show``."""

import pickle
import re
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.cli.options import configuration
from bleepstore.objects.encryption.root_keys import new_key


def configure(text):
    Path("bleepstore.yaml").write_text(text)


def test_settings_of_a_target_reach_a_worker():
    environ = {"BLEEPSTORE_BACKUP_AWS_REGION": "eu-west-1"}
    settings = configuration(None, environ=environ)[0].settings
    received = pickle.loads(pickle.dumps(settings))
    assert received.sections == settings.sections


@pytest.mark.parametrize(
    ("url", "message"),
    [
        ("/mnt/backups", "for this folder, write file:///mnt/backups"),
        ("D:\\backups", "for this folder, write file:///D:/backups"),
        ("file://mnt/backups", "expected three slashes"),
        ("me@nas:backups", "expected a URL"),
        ("https://a:hush@s3.example/b", "separate setting"),
    ],
)
def test_wrong_url_is_refused_with_the_right_form(capsys, url, message):
    configure(f"backup: {{to: '{url}', key_file: k}}")
    assert main(["config", "check"]) == 2
    error = capsys.readouterr().err
    assert "bleepstore.yaml:1: backup.to: " in error
    assert message in error
    assert "hush" not in error


def test_target_in_the_data_directory_fails_config_check(capsys):
    configure(f"data_dir: data\nbackup: {{to: 'file://{Path.cwd()}/data/saved', key_file: k}}")
    assert main(["config", "check"]) == 2
    assert "is inside the data directory" in capsys.readouterr().err


def test_disabled_backend_fails_only_config_check(capsys):
    configure("backup: {to: 'file:///mnt/b', key_file: k}\nplugins: {disabled: [files]}")
    assert main(["config", "show"]) == 0
    assert main(["config", "check"]) == 2
    error = capsys.readouterr().err
    assert "backend files" in error
    assert "plugins.disabled" in error


def write_key(name, text=None, mode=0o600):
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(new_key() if text is None else text)
    Path(name).chmod(mode)


def test_variables_alone_configure_backups(capsys, monkeypatch):
    write_key("k")
    monkeypatch.setenv("BLEEPSTORE_BACKUP_TO", "file:///mnt/b")
    monkeypatch.setenv("BLEEPSTORE_BACKUP_KEY_FILE", "k")
    monkeypatch.setenv("BLEEPSTORE_BACKUP_EVERY", "15m")
    assert main(["config", "check", "--strict"]) == 0
    assert main(["config", "show"]) == 0
    assert '\nbackup:\n  to: "file:///mnt/b"\n  key_file: "k"\n  every: "15m"\n' in capsys.readouterr().out


@pytest.mark.parametrize(
    ("name", "text", "mode", "message"),
    [
        ("k", "a password", 0o600, "line 1 is not a key"),
        ("k", "", 0o600, "contains no key"),
        ("k", None, 0o444, "others can read or change it (mode 444)"),  # as Docker mounts a secret
        ("folder/k", None, 0o600, "Is a directory"),
        ("data/k", None, 0o600, "is in the data directory"),
        ("target/k", None, 0o600, "is inside the target"),
    ],
)
def test_unusable_key_fails_config_check_but_can_be_loaded(capsys, name, text, mode, message):
    write_key(name, text, mode)
    Path("link").symlink_to(name.removesuffix("/k") if name == "folder/k" else name)
    configure(f"data_dir: data\nbackup: {{to: 'file://{Path.cwd()}/target', key_file: link}}")
    assert main(["config", "check"]) == 2
    error = capsys.readouterr().err
    assert "bleepstore.yaml:2: backup" in error
    assert message in error
    assert configuration(None)[0].warnings == ()


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ("backup: {to: 'file:///b', key_file: lost}", "cannot make backups"),
        ("backup: {key_file: k, every: 1h}", "backup.every: the server makes no backups, because backup.to"),
        ("backup: {to: 'file:///b', key_file: k, aws: {region: a}}", "backup.aws.region: is not used"),
        (
            "backup: {to: 'file:///b', key_file: k}\nencryption: {root_key_file: k}",
            "root keys",
        ),
    ],
)
def test_doubtful_setting_gets_one_warning(capsys, text, warning):
    write_key("k")
    configure(text)
    assert main(["config", "check"]) == 0
    first, last = capsys.readouterr().out.splitlines()
    assert warning in first
    assert last.endswith(": ok")


@pytest.mark.parametrize("at", ["03:00", "'03:00'", "3:00", "23:30"])
def test_time_of_day_needs_no_quotes_and_means_daily(at):
    configure(f"backup:\n  to: file:///mnt/b\n  key_file: k\n  at: {at}\n")
    section = pickle.loads(pickle.dumps(configuration(None, environ={})[0].settings)).sections["backup"]
    assert str(section.every) == "1d"
    assert section.at == at.strip("'")


@pytest.mark.parametrize(
    ("text", "pattern"),
    [
        ("at: 24:00", "at: expected .* 00:00 to 23:59"),
        ("at: 3am", "at: expected one time of day"),
        ("at: 3:00:00", "at: expected one time of day"),
        ("at: 03:00\n  every: 1h", "every: .* whole days .*`at`.* remove it"),
        ("at: 03:00\n  every: 36h", "every: must be whole days"),
    ],
)
def test_wrong_time_of_day_is_refused(capsys, text, pattern):
    configure(f"backup:\n  to: file:///mnt/b\n  key_file: k\n  {text}\n")
    assert main(["config", "check"]) == 2
    assert re.search(pattern, capsys.readouterr().err)
