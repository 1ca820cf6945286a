"""The section ``backup`` in ``config check``, ``config show`` and ``config init``."""

import pickle
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.cli.options import configuration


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
        ("file://mnt/backups", "expected three slashes"),
        ("me@nas:backups", "expected a URL"),
        ("https://a:hush@s3.example/b", "The address of the service is a separate setting"),
    ],
)
def test_wrong_url_is_refused_with_the_right_form(capsys, url, message):
    configure(f"backup: {{to: '{url}', key_file: k}}")
    assert main(["config", "check"]) == 2
    error = capsys.readouterr().err
    assert "bleepstore.yaml:1: backup.to: " in error
    assert message in error
    assert "hush" not in error


def test_disabled_backend_fails_only_config_check(capsys):
    configure("backup: {to: 'file:///mnt/b', key_file: k}\nplugins: {disabled: [files]}")
    assert main(["config", "show"]) == 0
    assert main(["config", "check"]) == 2
    assert "file:// needs the backend files: remove it from plugins.disabled" in capsys.readouterr().err
