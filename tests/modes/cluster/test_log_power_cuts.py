"""Some of the power cuts of ``log_power_cuts.py``, with the server of the log that is installed."""

from __future__ import annotations

from pathlib import Path

import pytest
from bleepstore_metadata_raft.log.nats import nats_server

from tests.modes.cluster.log_power_cuts import cut
from tests.support.runs.chance import rounds

pytestmark = [pytest.mark.system, pytest.mark.anyio]
PROGRAM = Path(nats_server._program())


@pytest.mark.parametrize(("members", "cuts"), [(1, rounds(4, 10)), (3, rounds(2, 3))])
async def test_acknowledged_entries_are_there_after_a_power_cut(
    tmp_path: Path, members: int, cuts: int
) -> None:
    faults = await cut(PROGRAM, tmp_path, members=members, cuts=cuts, seed="short", strict=False, messages=20)
    assert faults == []


@pytest.mark.full
async def test_entries_that_are_not_synced_are_lost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lazy = nats_server.KEEPING.replace("sync_interval: always", 'sync_interval: "2m"')
    monkeypatch.setattr(nats_server, "KEEPING", lazy)
    faults = await cut(PROGRAM, tmp_path, members=1, cuts=3, seed="lazy", strict=False, messages=20)
    assert faults != []
