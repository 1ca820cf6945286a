"""A command says if it does not sign with the key in ``AWS_ACCESS_KEY_ID``."""

import pytest
from bleepstore.cli.main import main

from tests.support.accounts import FIRST

pytestmark = pytest.mark.full


@pytest.mark.parametrize(
    "line",
    ["user list", "admin usage", "find {0} a", "presign get s3://{0}/a", "mv s3://{0}/a s3://{0}/c"],
)
@pytest.mark.parametrize(("shell_key", "notes"), [("AKIAOTHER", 1), (FIRST.access_key, 0), ("", 0)])
def test_command_notes_another_key_of_the_shell_once(
    server, bucket, monkeypatch, capsys, line, shell_key, notes
):
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", FIRST.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", FIRST.secret_key)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", shell_key)
    assert main([*line.format(bucket).split(), "--endpoint", server.url]) == 0
    out, err = capsys.readouterr()
    note = f"{FIRST.access_key} from BLEEPSTORE_AUTH_ACCESS_KEY, not AWS_ACCESS_KEY_ID"
    assert err.count(note) == notes
    assert note not in out
