"""The commands in remedies and refusals get the arguments with which they find the store."""

from __future__ import annotations

import sys
from dataclasses import replace

import pytest
from bleepstore.cli.options import configuration
from bleepstore.monitoring.printed_commands import PrintedCommands
from bleepstore.problems import BackupRun

COMMANDS = PrintedCommands(directory="/my data", config="/etc/b.yaml", endpoint="http://127.0.0.1:1")
CONFIG = "--config /etc/b.yaml"


@pytest.mark.parametrize(
    ("written", "printed"),
    [
        ("scrub", f"scrub '/my data' {CONFIG}"),
        ("key rotate DIR --force", f"key rotate '/my data' --force {CONFIG}"),
        ("status --acknowledge all", f"status --acknowledge all '/my data' {CONFIG}"),
        ("disks forget '/a b'", f"disks forget '/my data' '/a b' {CONFIG}"),
        ("disks add DIR DISK", f"disks add '/my data' DISK {CONFIG}"),
        ("salvage /other NEW", f"salvage /other NEW {CONFIG}"),
        ("user list", f"user list {CONFIG} --endpoint http://127.0.0.1:1"),
        # With the directory as its only argument, it would give up the first disk.
        ("disks forget", "disks forget"),
        ("cluster leave --help", "cluster leave --help"),
        ("key create FILE", "key create FILE"),
        ("greet DIR", "greet DIR"),
        ("scrub 'open", "scrub 'open"),
    ],
)
def test_command_is_completed_once(written, printed):
    text = COMMANDS.complete(f"Run `bleepstore {written}`, then `ls`.")
    assert text == f"Run `bleepstore {printed}`, then `ls`." == COMMANDS.complete(text)


def test_cluster_commands_on_another_machine_get_no_directory():
    elsewhere = replace(COMMANDS, has_directory=False)
    assert elsewhere.complete("`bleepstore cluster remove a`") == f"`bleepstore cluster remove a {CONFIG}`"
    assert elsewhere.complete("`bleepstore cluster join`") == f"`bleepstore cluster join '/my data' {CONFIG}`"


def test_store_in_two_places_is_found_by_its_configuration(tmp_path):
    file = tmp_path / "b.yaml"
    file.write_text("data_dir: data\nstorage: {local: {root_dir: /big/objects}}")
    settings = configuration(file, environ={})[0].settings
    assert settings.sections["metadata.sqlite"].path == tmp_path / "data" / "metadata.db"
    text = PrintedCommands.of(settings).complete("`bleepstore backup DIR DEST`")
    assert text == f"`bleepstore backup DEST --config {file}`"


@pytest.mark.parametrize(("given", "used"), [(None, "etc/data"), ("other", "other")])
def test_data_directory_of_the_file_applies_unless_one_is_given(tmp_path, monkeypatch, given, used):
    monkeypatch.chdir(tmp_path)
    (file := tmp_path / "etc" / "b.yaml").parent.mkdir()
    file.write_text("data_dir: data")
    commands = PrintedCommands.of(configuration(file.relative_to(tmp_path), given, environ={})[0].settings)
    assert commands == PrintedCommands(directory=str(tmp_path / used), config=str(file))


def test_backup_is_the_last_complete_one_that_has_not_ended(tmp_path):
    settings = configuration(None, tmp_path, environ={})[0].settings
    outcomes = [
        ("/a", "complete"),
        ("/b c", "complete"),
        ("/d", "complete"),
        ("/d", "ended"),
        ("/e", "failed"),
    ]
    runs = [BackupRun(place=place, began=n, outcome=outcome) for n, (place, outcome) in enumerate(outcomes)]
    text = "`bleepstore restore DIR BACKUP --missing`"
    assert f"{tmp_path} '/b c' --missing" in PrintedCommands.of(settings, runs).complete(text)
    assert f"{tmp_path} BACKUP --missing" in PrintedCommands.of(settings).complete(text)


def test_program_outside_of_the_path_is_printed_with_its_folder(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["/opt/my store/bin/bleepstore"])
    monkeypatch.setenv("PATH", "/nowhere")
    assert COMMANDS.complete("`bleepstore plugins`") == "`'/opt/my store/bin/bleepstore' plugins`"
