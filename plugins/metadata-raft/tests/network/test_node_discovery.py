"""Identity of a node, and discovery of the others."""

from pathlib import Path
from typing import Any

import pytest
from bleepstore.settings import ConfigError
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.membership.node_identity import identity
from bleepstore_metadata_raft.network.node_discovery import Discovery
from bleepstore_metadata_raft.settings import ClusterSettings

pytestmark = pytest.mark.anyio

ME = Membership(Member("me", "10.0.0.1:9100"))


def discovery(**settings: Any) -> Discovery:
    return Discovery(ClusterSettings(**{"bind_addr": "10.0.0.1:9100", **settings}))


async def test_host_name_with_several_addresses_is_resolved() -> None:
    dns = discovery(discovery="dns", peers=("localhost:9100", "no.such.host.invalid:9100"))
    assert {"127.0.0.1:9100"} <= await dns.others(ME) <= {"127.0.0.1:9100", "[::1]:9100"}
    assert await discovery(peers=("localhost:9100",)).others(ME) == {"localhost:9100"}


async def test_node_without_configured_host_uses_address_of_connection_to_peers() -> None:
    assert await discovery().own_address() == "10.0.0.1:9100"
    assert await discovery(bind_addr=":9100", peers=("127.0.0.9:9100",)).own_address() == "127.0.0.1:9100"
    with pytest.raises(ConfigError, match="bind_addr"):
        await discovery(bind_addr=":9100", peers=()).own_address()


def test_each_disk_gets_one_permanent_id(tmp_path: Path) -> None:
    first = identity(tmp_path / "one", "")
    assert identity(tmp_path / "one", "changed later") == first
    assert identity(tmp_path / "two", "").disk != first.disk
    assert identity(tmp_path / "three", "named").id == "named"
    assert identity(tmp_path / "four", "named").full != identity(tmp_path / "three", "named").full
