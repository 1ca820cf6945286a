"""Commands use the run file only while its server runs."""

import os

import pytest
from bleepstore.config.server_records.run_file import VARIABLE, read_run_file, run_file
from bleepstore.settings import Settings


@pytest.fixture
def path(tmp_path, monkeypatch):
    monkeypatch.setenv(VARIABLE, str(tmp_path / "run.json"))
    return tmp_path / "run.json"


def port():
    return read_run_file(os.environ)[0].get("server.port")


def test_file_is_removed_at_the_end(path):
    with run_file(Settings(), 1234):
        assert port() == 1234
    assert list(path.parent.iterdir()) == []


def test_file_of_a_killed_server_is_ignored(path):
    with run_file(Settings(), 1234):
        content = path.read_bytes()
    path.write_bytes(content)
    assert port() is None


def test_file_of_another_user_is_ignored(path, monkeypatch):
    with run_file(Settings(), 1234):
        monkeypatch.setattr(os, "geteuid", lambda: path.stat().st_uid + 1)
        assert port() is None


def test_symbolic_link_is_replaced_and_not_followed(path):
    other = path.with_name("other")
    other.write_text("kept")
    path.symlink_to(other)
    with run_file(Settings(), 1234):
        assert other.read_text() == "kept"
        path.replace(other)
        path.symlink_to(other)
        assert port() is None
    assert path.is_symlink()


def test_failed_write_is_logged(path, monkeypatch, caplog):
    monkeypatch.setenv(VARIABLE, str(path / "missing"))
    with run_file(Settings(), 1234):
        assert "other commands may need --endpoint" in caplog.text
