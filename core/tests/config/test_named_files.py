"""``config check`` opens the files that settings name."""

from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.config.named_files import check_files

TARGET = "replication: {targets: {b: {endpoint: 'https://s3.example', access_key: a, secret_key: s, %s}}}"


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("encryption: {root_key_file: f}", "encryption.root_key_file"),
        (
            "encryption: {kms: transit, transit: {url: 'https://v.example', token_file: f}}",
            "transit.token_file",
        ),
        (TARGET % "ca_file: f", "replication.targets.b.ca_file"),
    ],
)
def test_config_check_fails_until_the_file_can_be_read(capsys, text, name):
    Path("c.yaml").write_text(text)
    file = Path("f").absolute()
    assert main(["config", "check", "c.yaml"]) == 2
    error = capsys.readouterr().err
    assert error.startswith("bleepstore: c.yaml:1: ")
    assert f"{name}: {file}: No such file or directory" in error
    file.mkdir()  # Docker creates a folder if the file of a volume is missing
    assert main(["config", "check", "c.yaml"]) == 2
    assert f"{name}: {file}: Is a directory" in capsys.readouterr().err
    file.rmdir()
    file.write_text("content")
    assert main(["config", "check", "c.yaml"]) == 0


def test_files_that_the_server_creates_can_be_missing(load_text):
    text = "auth: {key_file: k}\nmetadata: {sqlite: {path: a/m.db}}\nstorage: {local: {root_dir: a/o}}"
    assert check_files(load_text(text).settings) == []


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditSettings:
    folder: Path = Path("audit")
    log_file: Path | None = None


def test_missing_file_of_a_plugin_is_a_warning(load_text, choices):
    more = replace(choices, sections={**choices.sections, "audit": AuditSettings})
    (warning,) = check_files(load_text("audit: {log_file: a.log}", more=more).settings)
    assert warning.startswith("c.yaml:1: audit.log_file: ")
