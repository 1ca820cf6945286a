"""URLs of storage backends, with the backend and the section of a third party."""

from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from bleepstore.app.plugins.discovery import discover
from bleepstore.config.loader import Choices
from bleepstore.config.storage_urls import backend_at, read_url
from bleepstore.plugin import SectionSpec, StorageSpec, StorageUrl
from bleepstore.secret import Secret
from bleepstore.settings import REQUIRED, ConfigError, setting


@dataclass(frozen=True, kw_only=True)
class Shelf:
    room: str = setting(REQUIRED, "The room.")
    row: str = setting("", "The row.")
    locked: bool = setting(False, "Refuse writes.")
    timeout: int = setting(5, "Seconds.")
    password: Secret | None = setting(None, "The password.")

    def __post_init__(self):
        if self.timeout < 1:
            raise ValueError("timeout: must be at least 1")


@dataclass(frozen=True, kw_only=True)
class Archive:
    to: str = setting("", "A URL.")


SHELF = StorageUrl(scheme="shelf", host="room", path="row", read_only="locked")
SPECS = [
    StorageSpec(name="shelves", build=lambda context: context.section, section=Shelf, url=SHELF),
    StorageSpec(name="disk", build=None, section=Shelf, url=StorageUrl(scheme="file", path="row")),
    StorageSpec(name="other", build=None, section=Shelf),
]
HOOK = SimpleNamespace(
    bleepstore_storage_backends=lambda: [SPECS],
    bleepstore_sections=lambda: [[SectionSpec(name="archive", section=Archive, url_setting="to")]],
    bleepstore_metadata_engines=list,
    bleepstore_key_providers=list,
    bleepstore_notification_targets=list,
)


@pytest.fixture
def archive(load_text):
    choices = replace(Choices.of(HOOK), backends=None, engines=None)
    return lambda text, **more: load_text(f"archive: {text}", more=choices, **more).settings


def test_backend_gets_its_url_and_the_settings_next_to_it(archive):
    environ = {"BLEEPSTORE_ARCHIVE_SHELVES_PASSWORD": "hush"}
    settings = archive("{to: 'shelf://cellar/a/b/', shelves: {timeout: 9}}", environ=environ)
    built = backend_at(HOOK, settings, settings.sections["archive"].to, "archive", writes=False)
    assert built.room == "cellar"
    assert built.row == "a/b"
    assert built.timeout == 9
    assert built.locked is True
    assert built.password.reveal() == "hush"
    assert not backend_at(HOOK, settings, "shelf://attic", "archive", writes=True).locked


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("{shelves: {room: attic}}", "archive.shelves.room"),
        ("{other: {timeout: 1}}", "archive.other"),
        ("{to: 'shelf://a', shelves: {timeout: 0}}", "archive.shelves: timeout: must be at least 1"),
        ("{to: 'tape://a'}", "the installed ones support file://, shelf://"),
    ],
)
def test_wrong_setting_is_named(archive, text, message):
    with pytest.raises(ConfigError, match=message):
        archive(text)


def test_urls_are_read():
    for url, row in {
        "shelf://a": "",
        "shelf://a/my store/": "my store",
        "file:///mnt/my disk/": Path("/mnt/my disk"),
        "file://localhost/mnt/my%20disk%25%C3%A4": Path("/mnt/my disk%ä"),
        "file:////mnt/b": Path("/mnt/b"),
    }.items():
        assert read_url(url, SPECS)[1]["row"] == row


def test_ambiguous_urls_are_refused_and_not_quoted():
    prefixes = ("a%20b", "a#b", "a//b", "a/../b", ".", "a\\b", "a\n", "a?hush")
    paths = ("", "/", "nas/b", "/100%", "/a?hush", "/a#b", "/a%00", "/a%FF")
    others = ("shelf://", "shelf://me:hush@a/b", "shelf://a:9000/b", "shelf:/a")
    for url in (*(f"shelf://a/{one}" for one in prefixes), *(f"file://{one}" for one in paths), *others):
        with pytest.raises(ValueError, match=r"^(?!.*hush)"):
            read_url(url, SPECS)


def test_section_backup_is_ignored_without_the_local_backend(load_text):
    choices = Choices.of(discover(disabled=["local"]).manager.hook)
    text = "plugins: {disabled: [local]}\nstorage: {backend: aws, aws: {bucket: b}}\n"
    text += "backup: {to: 's3://a/b', key_file: k, aws: {region: x}}"
    loaded = load_text(text, more=choices, environ={"BLEEPSTORE_BACKUP_EVERY": "1h"})
    assert not any(name.startswith("backup") for name in loaded.settings.sections)


@dataclass(frozen=True, kw_only=True)
class Vault:
    path: str = setting(REQUIRED, "The folder.")
    user: str = setting(REQUIRED, "The user.")
    password: Secret = setting(REQUIRED, "The password.")


def test_url_names_the_required_setting_that_is_missing(load_text):
    spec = StorageSpec(name="vault", build=None, section=Vault, url=StorageUrl(scheme="vault", path="path"))
    hook = SimpleNamespace(**{**vars(HOOK), "bleepstore_storage_backends": lambda: [[spec]]})
    choices = replace(Choices.of(hook), backends=None, engines=None)
    with pytest.raises(ConfigError, match=r"archive\.vault\.password: must be set"):
        load_text("archive: {to: 'vault:///a', vault: {user: me}}", more=choices)
