"""The forms of ``cluster.dsn`` that nodes accept, and the errors for the others."""

import traceback
from pathlib import Path

import pytest
from bleepstore.settings import ConfigError
from bleepstore_metadata_raft.log.postgres.postgres_dsn import Dsn

BASE = "postgresql://user:hunter2@db/log"


@pytest.mark.parametrize(
    ("dsn", "hosts"),
    [
        ("postgresql://user:a%2Cb@one,two:6432/db", [("one", 5432), ("two", 6432)]),
        ("postgres://[::1]:1,[fd00::2]/db?sslmode=disable", [("::1", 1), ("fd00::2", 5432)]),
        ("postgresql:///db?host=one,two&port=1,2", [("one", 1), ("two", 2)]),
        ("postgresql:///db?host=one:1,/run/postgresql", [("one", 1), ("/run/postgresql", 5432)]),
        ("postgresql://%2Frun%2Fpostgresql:1/db", [("/run/postgresql", 1)]),
        ("postgresql://user:[a]@one,[::1]/db?port=1&", [("one", 1), ("::1", 1)]),
        ("postgresql:///db?host=::1&user=me@server&tcp_keepalives_idle=5&lock_timeout=5", [("::1", 5432)]),
    ],
)
def test_hosts_are_found_in_each_form_of_dsn(dsn: str, hosts: list[tuple[str, int]]) -> None:
    assert Dsn(dsn).hosts == hosts


@pytest.mark.parametrize("dsn", ["postgresql:///log", "postgresql://:1/log", "postgresql://db,db/log"])
def test_default_and_repeated_hosts_are_one_server(dsn: str) -> None:
    assert not Dsn(dsn).has_several_hosts


@pytest.mark.parametrize(
    ("dsn", "message"),
    [
        ("postgresql://user:hunter2@db:99999/log", "port of host 1 must be a number from 1 to 65535"),
        ("postgresql://user:hunter2@db,db:0/log", "port of host 2"),
        ("postgresql://user:hunter2/log", "port of host 1"),
        ("postgresql:///log?host=/run/.s.PGSQL.x", "host 1 must be"),
        ("postgresql:///log?host=a,b,c&port=1,2", "one for each host"),
        *((f"postgresql://{host}/log", "host 1 must be") for host in ("a..b", "[::1]x", "a b", ",a", "::1")),
        *(
            (f"postgresql://user:{password}@db/log", "percent-encode")
            for password in (
                "x@hunter2",
                "1/hunter2",
                "x@y/hunter2",
                "1#hunter2",
                "1?hunter2",
                "1?a=b&hunter2",
            )
        ),
        (f"{BASE}?channel_binding=require", "cannot do channel binding"),
        (f"{BASE}?sslrootcert=system&sslmode=verify-ca", "needs sslmode=verify-full"),
        (f"{BASE}?sslmode=hunter2", "sslmode supports only these values: disable"),
        (f"{BASE}?sslMode=require", "did you mean sslmode"),
        (f"{BASE}?connect_timeout=5s", "connect_timeout must be a whole number"),
        (f"{BASE}?keepalives_count=999999", "keepalives_count is too large"),
        (f"{BASE}?require_auth=scram-sha-256", "require_auth is not supported"),
        (f"{BASE}?target_session_attrs=standby", "any, primary, read-write"),
        (f"{BASE}?ssl_min_protocol_version=TLSv1.3&ssl_max_protocol_version=TLSv1.2", "is below"),
        (f"{BASE}?sslmode=verify-full&sslrootcert=/missing", "file in sslrootcert does not exist"),
        (f"{BASE}?sslrootcert=system&sslcert=/missing", "file in sslcert does not exist"),
        (f"{BASE}?sslmode=require&sslrootcert={__file__}", "cannot load sslrootcert"),
        (f"{BASE}?service=missing", "service is not defined"),
    ],
)
def test_mistake_is_named_without_password(dsn: str, message: str) -> None:
    with pytest.raises(ConfigError, match=rf"^cluster\.dsn: .*{message}") as refused:
        Dsn(dsn)
    assert "hunter2" not in "".join(traceback.format_exception(refused.value))


def test_environment_and_service_file_are_read_and_checked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    services = tmp_path / "services"
    services.write_text("[plain]\nhost=two\npassword=100%\n[bound]\nchannel_binding=require\n")
    monkeypatch.setenv("PGSERVICEFILE", str(services))
    monkeypatch.setenv("PGHOST", "one")
    monkeypatch.setenv("PGPORT", "1")

    assert Dsn("postgresql://").hosts == [("one", 1)]
    assert Dsn("postgresql://?service=plain").hosts == [("two", 1)]
    with pytest.raises(ConfigError, match="cannot do channel binding"):
        Dsn("postgresql://?service=bound")
    monkeypatch.setenv("PGCHANNELBINDING", "require")
    with pytest.raises(ConfigError, match="from PGCHANNELBINDING"):
        Dsn(BASE)
