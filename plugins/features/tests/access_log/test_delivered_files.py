"""A file of the access log is deleted only when its lines are stored elsewhere."""

from unittest.mock import AsyncMock, Mock

import pytest
from bleepstore.storage import Unavailable
from bleepstore_features.access_log import task

pytestmark = pytest.mark.anyio


@pytest.fixture
def target(monkeypatch):
    """Each file has one line for this target."""
    target = Mock(put=AsyncMock())
    monkeypatch.setattr(task, "read", lambda _: ([Mock(target="ab", text="line")], {"ab": {}}))
    monkeypatch.setattr(task, "_target", lambda: target)
    monkeypatch.setattr(task.Delivery, "_report", AsyncMock())
    return target


@pytest.fixture
def path(tmp_path):
    (tmp_path / "1-AB").touch()
    return tmp_path / "1-AB"


async def test_file_stays_until_an_outage_has_ended(target, path):
    delivery = task.Delivery(Mock(), Mock())
    target.put.side_effect = [Unavailable("outage"), None]
    with pytest.raises(Unavailable):
        await delivery.deliver(path)
    assert path.exists()
    await delivery.deliver(path)
    assert target.put.await_count == 2
    assert not path.exists()


async def test_file_stays_if_its_refused_lines_cannot_be_saved(target, path, monkeypatch):
    monkeypatch.setattr(task.Delivery, "_write", AsyncMock(return_value=False))
    refused = Mock(add=Mock(side_effect=PermissionError))
    with pytest.raises(PermissionError):
        await task.Delivery(Mock(), refused).deliver(path)
    assert path.exists()
