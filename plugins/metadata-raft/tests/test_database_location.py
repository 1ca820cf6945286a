"""The database of a node: the configured one, then that of an earlier node, then the sqlite path."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from bleepstore.cli.options import configuration
from bleepstore.config.data_directory import database_path, local_objects
from bleepstore.settings import ConfigError

SQLITE = {"BLEEPSTORE_METADATA_SQLITE_PATH": "data/metadata.db"}
RAFT = {"BLEEPSTORE_METADATA_RAFT_PATH": "raft/metadata.db"}
ROOT_DIR = {"BLEEPSTORE_STORAGE_LOCAL_ROOT_DIR": "disk/objects"}
DATA_DIR = {"BLEEPSTORE_DATA_DIR": "volume"}


@pytest.fixture(autouse=True)
def _current_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def node(folder: str) -> list[str]:
    return [f"{folder}/metadata.db", f"{folder}/metadata.db-node"]


def create(files: list[str]) -> None:
    for file in map(Path, files):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()


def settings_of(variables: dict[str, str], directory: str | None = None, *, store: bool = True):
    environ = {"BLEEPSTORE_METADATA_ENGINE": "raft", **variables}
    return configuration(None, directory, environ=environ, store=store)[0].settings


CASES = {
    "nothing": ({}, [], "bleepstore-data", "bleepstore-data/objects"),
    "sqlite path": (SQLITE, [], "data", "data/objects"),
    "sqlite path and root_dir": (SQLITE | ROOT_DIR, [], "data", "disk/objects"),
    "sqlite path and data_dir": (SQLITE | DATA_DIR, [], "data", "volume/objects"),
    "data_dir": (DATA_DIR, node("bleepstore-data"), "volume", "volume/objects"),
    "raft path": (SQLITE | RAFT, node("bleepstore-data"), "raft", "raft/objects"),
    "raft path and data_dir": (SQLITE | RAFT | DATA_DIR, node("volume"), "raft", "volume/objects"),
    "earlier node": (SQLITE, node("bleepstore-data"), "bleepstore-data", "bleepstore-data/objects"),
    "earlier node and a single server at the sqlite path": (
        SQLITE,
        [*node("bleepstore-data"), "data/metadata.db", "data/objects/store-id"],
        "bleepstore-data",
        "bleepstore-data/objects",
    ),
    "earlier node in root_dir": (SQLITE | ROOT_DIR, node("disk/objects"), "disk/objects", "disk/objects"),
    "earlier node next to root_dir": (SQLITE | ROOT_DIR, node("disk"), "disk", "disk/objects"),
    "earlier node apart from root_dir": (
        SQLITE | ROOT_DIR,
        node("bleepstore-data"),
        "bleepstore-data",
        "disk/objects",
    ),
    "earlier node in data_dir": (SQLITE | DATA_DIR, node("volume"), "volume", "volume/objects"),
    "unrelated node with data_dir": (SQLITE | DATA_DIR, node("bleepstore-data"), "data", "volume/objects"),
    "earlier node that lost its database": (
        SQLITE | ROOT_DIR,
        ["disk/objects/metadata.db-node"],
        "disk/objects",
        "disk/objects",
    ),
    "identity of a refused start": (
        SQLITE | ROOT_DIR,
        ["disk/objects/metadata.db-node", "data/metadata.db"],
        "data",
        "disk/objects",
    ),
    "single server at the default": (
        SQLITE | ROOT_DIR,
        ["bleepstore-data/metadata.db"],
        "data",
        "disk/objects",
    ),
}


@pytest.mark.parametrize("store", [True, False], ids=["command on the store", "client"])
@pytest.mark.parametrize(("variables", "files", "folder", "objects"), CASES.values(), ids=CASES)
def test_node_chooses_database_and_objects(variables, files, folder, objects, store):
    create(files)
    settings = settings_of(variables, store=store)
    assert database_path(settings) == Path(folder, "metadata.db")
    assert local_objects(settings) == Path(objects)


def test_directory_of_the_command_line_wins_over_all_others():
    create(node("bleepstore-data"))
    assert database_path(settings_of(SQLITE | RAFT | ROOT_DIR, "given")) == Path("given/metadata.db")


def test_gateway_node_uses_the_sqlite_path_unless_it_has_an_earlier_database():
    gateway = {"storage": {"backend": "aws", "aws": {"bucket": "upstream"}}}
    Path("bleepstore.yaml").write_text(json.dumps(gateway))
    assert database_path(settings_of(SQLITE)) == Path("data/metadata.db")
    create(node("bleepstore-data"))
    assert database_path(settings_of(SQLITE)) == Path("bleepstore-data/metadata.db")


def test_two_earlier_nodes_are_refused():
    create([*node("disk"), *node("bleepstore-data")])
    with pytest.raises(ConfigError, match=r"metadata\.raft\.path: found .*/disk/metadata\.db and .*: set it"):
        settings_of(SQLITE | ROOT_DIR)
