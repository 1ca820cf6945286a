"""``config check`` opens the files that settings name."""

import json
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.config.named_files import check_files
from bleepstore.objects.encryption.root_keys import new_key

from tests.support.dated_certificates import write_certificate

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
def test_config_check_warns_of_missing_file_and_fails_for_unreadable_one(capsys, text, name):
    Path("c.yaml").write_text(text)
    file = Path("f").absolute()
    assert main(["config", "check", "c.yaml"]) == 0
    output = capsys.readouterr().out
    assert output.startswith("warning: c.yaml:1: ")
    assert f"{name}: {file}: No such file or directory" in output
    file.mkdir()  # Docker creates a folder if the file of a volume is missing
    assert main(["config", "check", "c.yaml"]) == 2
    assert f"{name}: {file}: Is a directory" in capsys.readouterr().err
    file.rmdir()
    file.touch(0o600)
    file.write_text(new_key())
    assert main(["config", "check", "c.yaml", "--strict"]) == 0


def test_config_check_warns_of_a_key_that_the_server_cannot_load(capsys, tmp_path):
    certificate, key = write_certificate(tmp_path, 100, 50)
    Path("c.yaml").write_text(f"server:\n  tls:\n    certificate: {certificate}\n    key: {key}")
    assert main(["config", "check", "c.yaml", "--strict"]) == 0
    key.write_bytes(certificate.read_bytes())
    assert main(["config", "check", "c.yaml", "--strict"]) == 2
    assert f"c.yaml:4: server.tls.key: {key}: contains no private key" in capsys.readouterr().out


def test_strict_config_check_with_warning_prints_it_and_fails(capsys):
    Path("c.yaml").write_text("encryption: {root_key_file: f}")
    assert main(["config", "check", "c.yaml", "--strict"]) == 2
    output, error = capsys.readouterr()
    assert [line.split(": ")[:2] for line in output.splitlines()] == [["warning", "c.yaml:1"]]
    (line,) = error.splitlines()
    assert line.startswith("bleepstore: c.yaml: --strict ")
    assert line.endswith("found 1")
    assert main(["config", "check", "c.yaml", "--strict", "--json"]) == 2
    assert len(json.loads(capsys.readouterr().out)["warnings"]) == 1


@pytest.mark.parametrize(
    ("content", "mode", "cause"),
    [
        ("", 0o600, "contains no key"),
        ("hunter2", 0o600, "line 1 is not a key"),
        ("ab" * 32, 0o644, "chmod 600"),
    ],
)
def test_config_check_with_unusable_root_key_fails(capsys, content, mode, cause):
    Path("c.yaml").write_text("encryption: {root_key_file: f}")
    Path("f").write_text(content)
    Path("f").chmod(mode)
    assert main(["config", "check", "c.yaml"]) == 2
    error = capsys.readouterr().err
    assert cause in error
    assert "hunter2" not in error


def test_files_that_the_server_creates_can_be_missing(load_text):
    text = "auth: {key_file: k}\nmetadata: {sqlite: {path: a/m.db}}\nstorage: {local: {root_dir: a/o}}"
    assert check_files(load_text(text).settings) == []


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditSettings:
    folder: Path = Path("audit")
    log_file: Path | None = None


def test_missing_file_of_a_plugin_is_a_warning(load_text, choices):
    more = replace(choices, sections={**choices.sections, "audit": AuditSettings})
    loaded = load_text("audit: {log_file: a.log}", more=more)
    (warning,) = check_files(loaded.settings, with_source=loaded.with_source)
    assert warning.startswith("c.yaml:1: audit.log_file: ")
