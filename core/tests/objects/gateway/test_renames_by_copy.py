"""A rename between two mounts of a served folder copies the file. No failure loses both files."""

from unittest.mock import AsyncMock, MagicMock, Mock

import pytest
from bleepstore.objects.gateway import folder_renames
from bleepstore.storage import Blob, TokenMismatch, Unavailable
from bleepstore.storage.watched import WatchedBackend

pytestmark = pytest.mark.anyio


@pytest.fixture
def copy():
    return AsyncMock()


@pytest.fixture
def storage(copy):
    return Mock(WatchedBackend, stage_rename=AsyncMock(return_value=copy), delete=AsyncMock())


@pytest.fixture
def rename(storage, monkeypatch):
    """A function that renames by copying. The metadata accepts every command."""
    monkeypatch.setattr(folder_renames, "blob_of", lambda _: Blob(name="source", size=1, token="copied"))
    monkeypatch.setattr(folder_renames, "give_up", AsyncMock())
    monkeypatch.setattr(folder_renames, "commit_rename", AsyncMock())
    monkeypatch.setattr(folder_renames.Rename, "_resolve", AsyncMock())
    gateway = MagicMock(storage=storage, reserve=AsyncMock(return_value=Mock(token="replaced")))
    return folder_renames.Rename(gateway, Mock(), Mock(), Mock(source="source", key="target"))._copy


async def test_both_files_are_changed_only_in_their_expected_state(rename, storage, copy):
    await rename()
    copy.publish.assert_awaited_once_with(expect="replaced")
    storage.delete.assert_awaited_once_with("source", token="copied")
    copy.discard.assert_not_called()


@pytest.mark.parametrize("fault", [TokenMismatch, Unavailable])
async def test_source_stays_if_the_copy_is_not_published(rename, storage, copy, fault):
    copy.publish.side_effect = fault("target")
    with pytest.raises(fault):
        await rename()
    storage.delete.assert_not_called()


@pytest.mark.parametrize(("fault", "is_discarded"), [(TokenMismatch, True), (Unavailable, False)])
async def test_copy_is_discarded_only_if_the_source_certainly_remains(
    rename, storage, copy, fault, is_discarded
):
    storage.delete.side_effect = fault("source")
    with pytest.raises(fault):
        await rename()
    assert copy.discard.called == is_discarded
