"""The certificates that a node refuses for the log, and the name under which it is verified."""

import asyncio
import socket
from pathlib import Path

import pytest
from bleepstore.secret import Secret
from bleepstore.settings import ConfigError
from bleepstore_metadata_raft.network import ip_addresses, node_hosts
from bleepstore_metadata_raft.network.internal_http.tls import check_tls
from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings
from bleepstore_metadata_raft.startup.node_tls import load_tls
from cryptography import x509

from tests.support.cluster.node_certificates import issue, run_remedy

NAMES = ("node-1", "node-2", "node-3")
ADDRESSES = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
REFERENCE = {"node_id": "node-1", "bind_addr": "0.0.0.0:9001", "peers": ("node-2:9001", "node-3:9001")}
NO_ID = {**REFERENCE, "node_id": ""}
BY_ADDRESS = {"bind_addr": "10.0.0.1:9100", "peers": tuple(f"{host}:9100" for host in ADDRESSES)}
HELM = {"bind_addr": "10.0.0.1:9100", "discovery": "dns", "peers": ("store-nodes:9100",)}


@pytest.fixture(autouse=True)
def hosts(monkeypatch):
    """The hosts file of the machine store-0 at 10.0.0.1. tests/modes/cluster has real machines."""
    table = {name: [address] for name, address in zip(NAMES, ADDRESSES, strict=True)}
    table |= {"localhost": ["127.0.0.1"], "store-nodes": ["10.0.0.1"], "s3.example.com": list(ADDRESSES)}

    def getaddrinfo(host, port, **_):
        return [
            (0, 0, 0, "", (one, 0))
            for one in ([host] if ip_addresses.is_address(host) else table.get(host, []))
        ]

    def source_for(address):
        return "127.0.0.1" if address.startswith("127.") else "10.0.0.1"

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    monkeypatch.setattr(socket, "gethostname", lambda: "store-0")
    for module in (ip_addresses, node_hosts):
        monkeypatch.setattr(module, "source_ip", source_for)
    return table


def settings(section, node):
    tls = TlsSettings(certificate=Path(section["certificate"]), key=Path(section["key"]), log=True)
    return ClusterSettings(tls=tls, **node)


def load(cluster, *, is_encrypted=True):
    return asyncio.run(load_tls(cluster, Path("unused.db"), cluster.bind_addr, is_encrypted=is_encrypted))


@pytest.mark.parametrize(
    ("node", "names", "changed_hosts", "expected"),
    [
        (REFERENCE, NAMES, {}, "node-1"),
        (REFERENCE, NAMES, {"node-1": []}, "node-1"),
        (REFERENCE, NAMES, {"node-2": [], "node-3": []}, "node-1"),
        (REFERENCE, ADDRESSES, {}, "10.0.0.1"),
        (NO_ID, ("localhost", "127.0.0.1", "s3.example.com", "node-3", "node-2", "NODE-1"), {}, "node-1"),
        (NO_ID, NAMES, {"node-1": ["127.0.1.1"]}, "node-1"),
        (BY_ADDRESS, (*NAMES, *ADDRESSES), {}, "10.0.0.1"),
        (BY_ADDRESS, NAMES, {}, "node-1"),
        ({"bind_addr": "node-1:9100"}, ("10.0.0.1",), {}, "10.0.0.1"),
        ({"bind_addr": "[fd00:0::1]:9100"}, ("fd00::1",), {}, "fd00::1"),
        ({"bind_addr": "127.0.0.1:9100"}, ("localhost",), {}, "localhost"),
        (HELM, ("store-nodes", "*.store-nodes"), {}, "store-0.store-nodes"),
    ],
)
def test_node_is_verified_under_a_host_that_leads_to_it(
    tmp_path, hosts, node, names, changed_hosts, expected
):
    hosts.update(changed_hosts)
    cluster = settings(issue(names).write(tmp_path), node)
    check_tls(cluster)
    assert load(cluster).nats.own_host == expected


@pytest.mark.parametrize("addresses", [[], ["127.0.1.1"]])
def test_name_that_may_not_resolve_is_refused_if_the_peers_are_addresses(tmp_path, hosts, addresses):
    hosts["node-1"] = addresses
    cluster = settings(issue(NAMES).write(tmp_path), {**BY_ADDRESS, "node_id": "node-1"})
    with pytest.raises(ConfigError, match=r"does not name this node \(10.0.0.1\)"):
        check_tls(cluster)


def test_certificate_without_usages_of_an_authority_needs_only_the_name_of_its_node(tmp_path):
    expired = issue(is_authority=True, days=(-9, -1))
    authority = issue(is_authority=True, usages=())
    section = issue(["node-1"], issuer=authority, usages=()).write(tmp_path, expired, authority)
    assert load(settings(section, REFERENCE)).nats.own_host == "node-1"


def issued_by(**options):
    authority = issue(**{"is_authority": True, **options})
    return issue(NAMES, issuer=authority), authority


UNFIT = {
    "no names": (REFERENCE, lambda: [issue()], r"not name this node \(node-1 or 10.0.0.1\).* has no host"),
    "localhost": (REFERENCE, lambda: [issue(["localhost", "127.0.0.1"])], "not name this node"),
    "other nodes": (BY_ADDRESS, lambda: [issue([*NAMES[1:], *ADDRESSES[1:]])], "not name this node"),
    "all nodes by one name": (NO_ID, lambda: [issue(["s3.example.com"])], "not name this node"),
    "the service": (HELM, lambda: [issue(["store-nodes"])], "not name this node"),
    "another loopback": (
        {"bind_addr": "127.0.0.2:9100"},
        lambda: [issue(["localhost"])],
        "not name this node",
    ),
    "a peer is missing": (REFERENCE, lambda: [issue(NAMES[:2])], "share it.* not name node-3"),
    "server only": (REFERENCE, lambda: [issue(NAMES, usages=[x509.OID_SERVER_AUTH])], "Usage clientAuth"),
    "client only": (REFERENCE, lambda: [issue(NAMES, usages=[x509.OID_CLIENT_AUTH])], "Usage serverAuth"),
    "expired": (REFERENCE, lambda: [issue(NAMES, days=(-9, -1))], "it expired at"),
    "future": (REFERENCE, lambda: [issue(NAMES, days=(1, 9))], "it is not valid before"),
    "no issuer": (REFERENCE, lambda: issued_by()[:1], "lacks the certificate of its issuer"),
    "issuer first": (REFERENCE, lambda: issued_by()[::-1], "not name this node"),
    "expired issuer": (REFERENCE, lambda: issued_by(days=(-9, -1)), r"its issuer \S+ expired at"),
    "issuer for servers": (REFERENCE, lambda: issued_by(usages=[x509.OID_SERVER_AUTH]), "issuer.*clientAuth"),
    "issuer is no authority": (REFERENCE, lambda: issued_by(is_authority=False), "CA:TRUE"),
}


@pytest.mark.system
@pytest.mark.parametrize("case", UNFIT)
def test_unfit_certificate_is_refused_with_a_command_that_replaces_it(tmp_path, case):
    node, make, reason = UNFIT[case]
    own, *trusted = make()
    cluster = settings(own.write(tmp_path / "it's a folder", *trusted), node)
    with pytest.raises(ConfigError, match=f"^cluster.tls.certificate: .*{reason}") as refusal:
        check_tls(cluster)
    run_remedy(str(refusal.value))
    check_tls(cluster)


@pytest.mark.parametrize("files", [{"certificate": Path("cluster.pem")}, {"key": Path("cluster.key")}])
def test_one_file_without_the_other_is_refused(files):
    cluster = ClusterSettings(tls=TlsSettings(log=True, **files))
    for use in (check_tls, load):
        with pytest.raises(ConfigError, match=r"^cluster.tls.\w+: must be set"):
            use(cluster)


def test_missing_files_pass_the_check_and_stop_the_node():
    cluster = settings({"certificate": "cluster.pem", "key": "cluster.key"}, REFERENCE)
    check_tls(cluster)
    with pytest.raises(ConfigError, match="No such file"):
        load(cluster)


def test_log_in_postgres_needs_tls_in_the_dsn_and_no_names(tmp_path):
    section = issue().write(tmp_path)
    dsn = "postgresql://user:password@host/database"
    with pytest.raises(ConfigError, match="add sslmode=verify-full"):
        check_tls(settings(section, {"log": "postgres", "dsn": Secret(f"{dsn}?sslmode=prefer")}))
    check_tls(settings(section, {"log": "postgres", "dsn": Secret(f"{dsn}?sslmode=verify-full")}))


def test_unfit_certificate_serves_an_unencrypted_member_and_stops_a_new_node(tmp_path):
    section = issue(usages=[x509.OID_SERVER_AUTH]).write(tmp_path)
    tls = TlsSettings(certificate=Path(section["certificate"]), key=Path(section["key"]))
    cluster = ClusterSettings(tls=tls, **REFERENCE)
    check_tls(cluster)
    assert load(cluster, is_encrypted=False).http is not None
    with pytest.raises(ConfigError, match=r"lacks the extendedKeyUsage .* set cluster\.encrypt: false"):
        load(cluster)
