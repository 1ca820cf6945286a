"""Reads the users of the volumes that `record_identities.py` has recorded."""

import tarfile
from pathlib import Path

import pytest
from bleepstore_minio_compat.volume.format import Reason, Volume
from bleepstore_minio_compat.volume.format.identity_files import Group, IdentityFiles

RELEASES = ("2023-08-23", "2024-02-06", "2024-12-18", "2025-01-20")
KMS_KEY = b"k" * 32


@pytest.fixture(scope="module")
def volumes(tmp_path_factory):
    folder = tmp_path_factory.mktemp("identities")
    with tarfile.open(Path(__file__).parent / "volumes/identities.tar.xz") as tar:
        tar.extraction_filter = getattr(tarfile, "data_filter", None)  # since Python 3.11.4
        tar.extractall(folder)
    return folder


@pytest.mark.parametrize("release", RELEASES)
def test_reader_returns_keys_groups_and_the_policy_in_the_token(volumes, release):
    files = IdentityFiles(Volume.open(volumes / release))
    users = files.users()
    accounts = files.service_accounts()
    policies = files.policies()
    assert users["ann"].secret_key.matches("secret-of-616e6e")
    assert [name for name, key in (users | accounts).items() if not key.is_enabled] == ["off", "ann-off"]
    assert [name for name, key in (users | accounts).items() if key.expires] == ["ann-until"]
    assert not any(key.problem for key in accounts.values())
    assert accounts["ann-all"].name == "backup"
    assert accounts["ann-all"].description == "the nightly backup"
    assert accounts["ann-all"].policy == {}
    assert accounts["root-all"].parent == "minioadmin"
    assert accounts["ann-edited"].policy == accounts["ann-public"].policy == policies["public"]
    assert files.groups() == {"paused": Group(False, ["idle"]), "staff": Group(True, ["bob"])}
    assert files.attached("user", "ann") == ["home", "private", "public"]
    assert files.attached("user", "idle") == []


@pytest.mark.parametrize("release", RELEASES)
def test_encrypted_users_need_the_key_of_the_kms(volumes, release):
    volume = Volume.open(volumes / f"{release}-kms")
    assert IdentityFiles(volume, KMS_KEY).users()["ann"].secret_key.matches("secret-of-616e6e")
    assert IdentityFiles(volume, KMS_KEY).attached("user", "ann") == ["readonly"]
    for key in (None, b"x" * 32, b""):
        assert IdentityFiles(volume, key).users()["ann"].reason is Reason.ENCRYPTED
        assert IdentityFiles(volume, key).attached("user", "ann").reason is Reason.ENCRYPTED
