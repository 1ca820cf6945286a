"""Key files as people save them, and the wrapping of data keys."""

import base64
import os

import pytest
from bleepstore.kms import KeyUnavailable
from bleepstore.objects.encryption.root_keys import LocalProvider, read_key_file
from bleepstore.secret import Secret
from bleepstore.settings import EncryptionSettings

KEY = bytes(range(32))
TEXT = base64.b64encode(KEY).decode()


def key_file(tmp_path, content, mode=0o600):
    path = tmp_path / "root.key"
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    path.chmod(mode)
    return path


@pytest.mark.parametrize(
    "content",
    [
        pytest.param(TEXT, id="base64"),
        pytest.param(f"{TEXT}\r\n", id="CRLF"),
        pytest.param(f"\n  {TEXT}\t\n\n", id="white space"),
        pytest.param(TEXT.rstrip("="), id="no padding"),
        pytest.param(f"# made in M\xe4rz\n{TEXT}\n".encode("latin-1"), id="comment in Latin-1"),
        pytest.param(f"{TEXT}\n".encode("utf-8-sig"), id="byte order mark"),
        pytest.param(f"{TEXT}\r\n".encode("utf-16"), id="UTF-16"),
        pytest.param(f"my-minio-key:{TEXT}\n", id="MinIO"),
        pytest.param(KEY.hex(), id="hex"),
        pytest.param(KEY.hex().upper(), id="upper-case hex"),
    ],
)
def test_key_file_is_read_as_editors_and_other_programs_save_it(tmp_path, content):
    assert read_key_file(key_file(tmp_path, content)) == [KEY]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        pytest.param("", "no key", id="empty"),
        pytest.param("# only a comment\n", "no key", id="only a comment"),
        pytest.param(TEXT[:-2], "line 1 ", id="truncated"),
        pytest.param(f"{TEXT}\n{TEXT[:20]}\n", "line 2 ", id="second key truncated"),
        pytest.param(KEY.hex()[:43], "line 1 ", id="hex cut to the length of base64"),
        pytest.param(f'"{TEXT}"', "line 1 ", id="quoted"),
        pytest.param(b"\xff" * 32, "line 1 ", id="raw bytes"),
        pytest.param("x" * 100_000, "not a key file", id="too large"),
    ],
)
def test_invalid_key_file_is_refused_without_showing_its_content(tmp_path, content, message):
    with pytest.raises(KeyUnavailable, match=message) as caught:
        read_key_file(key_file(tmp_path, content))
    assert TEXT[:8] not in str(caught.value)


@pytest.mark.parametrize("mode", [0o644, 0o640, 0o604, 0o620])
def test_key_file_that_others_can_use_is_refused(tmp_path, mode):
    with pytest.raises(KeyUnavailable, match="chmod 600"):
        read_key_file(key_file(tmp_path, TEXT, mode))


def test_key_file_of_another_user_may_be_read_through_its_group(tmp_path, monkeypatch):
    path = key_file(tmp_path, TEXT, 0o440)
    monkeypatch.setattr(os, "geteuid", lambda: path.stat().st_uid + 1)
    assert read_key_file(path) == [KEY]


def test_folder_or_pipe_is_refused_without_waiting(tmp_path):
    os.mkfifo(tmp_path / "pipe", 0o600)
    for path in (tmp_path, tmp_path / "pipe"):
        with pytest.raises(KeyUnavailable, match="is not a key file"):
            read_key_file(path)


@pytest.mark.anyio
async def test_data_key_that_this_release_wrapped_stays_readable():
    wrapped = bytes.fromhex(
        "dd630a267d515202d922548315361e36fbb4d9f911239e110311373043aaf6ae6594"
        "35c738a8e9eaddfa155a84b3cf511803c208688369a3e9d5560e36879d57e567543f"
    )
    provider = LocalProvider(EncryptionSettings(root_key=Secret(TEXT)))
    assert await provider.unwrap("", wrapped, {"bleepstore:data-key": "1"}) == bytes(32)
    with pytest.raises(KeyUnavailable, match="damaged"):
        await provider.unwrap("", wrapped, {"bleepstore:data-key": "2"})
