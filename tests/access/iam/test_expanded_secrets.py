"""A server whose configuration takes its secret key from a variable."""

from bleepstore.cli.main import main

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess


def test_server_uses_the_secret_of_a_variable_and_never_shows_it(tmp_path, monkeypatch, capsys):
    server = ServerProcess(tmp_path)
    server.settings = {"auth": {"access_key": FIRST.access_key, "secret_key": "${S3_SECRET}"}}
    server.environ = {"S3_SECRET": "from-the-variable"}
    command = ["admin", "configuration", "--changed", "--endpoint"]
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", FIRST.access_key)
    try:
        server.start()
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", "${S3_SECRET}")
        assert main([*command, server.url]) == 2
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", "from-the-variable")
        assert main([*command, server.url]) == 0
    finally:
        server.kill()
    out, err = capsys.readouterr()
    assert "(${S3_SECRET})" in out
    assert "from-the-variable" not in out + err + server.log.read_text()
