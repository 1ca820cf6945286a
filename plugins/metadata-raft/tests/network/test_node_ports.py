"""The console and the S3 API leave the ports of the cluster free."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from bleepstore.cli import console_port
from bleepstore.cli.options import configuration
from bleepstore.cli.start_checks import check_configuration
from bleepstore.server.sockets import BindFailed
from bleepstore.settings import ConfigError

ELSEWHERE = "192.0.2.7"
"""An address for documentation (RFC 5737), which no machine has. Nothing is sent to it."""


def load(tmp_path: Path, cluster: dict, **sections: dict):
    document = {
        "auth": {"access_key": "team", "secret_key": "a-secret-of-yours"},
        "metadata": {"engine": "raft"},
        "cluster": {"secret": "shared", "peers": [f"{ELSEWHERE}:9100"], **cluster},
        **sections,
    }
    (tmp_path / "node.yaml").write_text(json.dumps(document))
    return configuration(tmp_path / "node.yaml")


POSTGRES = {"log": "postgres", "dsn": "postgresql://database/log"}


@pytest.mark.parametrize(
    ("host", "cluster", "gives_way"),
    [
        ("0.0.0.0", {"bind_addr": "0.0.0.0:9001"}, True),
        ("127.0.0.1", {"bind_addr": ":9001"}, True),
        ("127.0.0.1", {"bind_addr": "[::]:9001"}, True),
        ("0.0.0.0", {"bind_addr": f"{ELSEWHERE}:9001"}, True),
        ("127.0.0.1", {"bind_addr": "node-1.invalid:9001"}, True),
        ("127.0.0.1", {"bind_addr": "127.0.0.1:9000"}, True),
        ("127.0.0.1", {"bind_addr": "127.0.0.1:8999"}, True),
        ("127.0.0.1", {"bind_addr": "127.0.0.1:9011", "peers": ["127.0.0.1:9001"]}, True),
        ("127.0.0.1", {"bind_addr": "0.0.0.0:9011", "peers": ["127.0.0.2:8999"]}, True),
        ("127.0.0.1", {"bind_addr": "127.0.0.1:8998"}, False),
        ("127.0.0.1", {"bind_addr": "127.0.0.1:9002"}, False),
        ("127.0.0.1", {"bind_addr": "127.0.0.1:8999", **POSTGRES}, False),
        ("127.0.0.1", {"bind_addr": f"{ELSEWHERE}:9001"}, False),
        ("0.0.0.0", {"bind_addr": "0.0.0.0:9011", "peers": [f"{ELSEWHERE}:9001"]}, False),
    ],
)
def test_default_console_gives_way_to_the_cluster(tmp_path, monkeypatch, host, cluster, gives_way):
    def bind(host: str, port: int, option: str) -> None:
        raise BindFailed(f"tried {port}")  # a test must not take a fixed port

    monkeypatch.setattr(console_port, "bind", bind)
    loaded, plugins = load(tmp_path, cluster, server={"host": host, "port": 7000})
    problem = console_port.bind_console(loaded.settings, plugins).problem
    assert problem.startswith("off, because the cluster needs port 9001" if gives_way else "tried 9001")


@pytest.mark.parametrize("port", [9100, 9101, 9102])
def test_s3_api_on_a_port_of_the_cluster_is_refused(tmp_path, port):
    with pytest.raises(ConfigError, match=rf"server.port: the cluster needs port {port} \(cluster.bind_addr"):
        check_configuration(*load(tmp_path, {"bind_addr": ":9100"}, server={"port": port}))


@pytest.mark.parametrize("port", [9100, 9101, 9102])
def test_configured_console_on_a_port_of_the_cluster_is_turned_off(tmp_path, port):
    loaded, plugins = load(tmp_path, {"bind_addr": ":9100"}, console={"address": f":{port}"})
    reason = f"the cluster needs port {port}"
    assert any(reason in warning for warning in check_configuration(loaded, plugins))
    assert reason in console_port.bind_console(loaded.settings, plugins).problem


def test_same_port_on_another_address_is_accepted(tmp_path):
    sections = {"server": {"port": 9100}, "console": {"address": "127.0.0.1:9101"}}
    assert check_configuration(*load(tmp_path, {"bind_addr": "127.0.0.2:9100"}, **sections)) == []
