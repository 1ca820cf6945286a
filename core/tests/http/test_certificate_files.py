"""A certificate or key that cannot be loaded is reported with its own file."""

import os
import ssl
import tempfile
from pathlib import Path

import pytest
from bleepstore.app.application import StartFailed
from bleepstore.http.outgoing_tls import UnusableFile, load_certificate, tls_context
from bleepstore.server.http_server import _tls_context
from bleepstore.settings import ServerSettings, Settings, TlsSettings
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from tests.support.dated_certificates import write_certificate
from tests.support.repository import ROOT

NOBODY = 65534


@pytest.fixture
def files():
    """A valid pair in a folder that every user can enter. On macOS, TMPDIR is private."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        Path(folder).chmod(0o755)
        certificate, key = write_certificate(Path(folder), 100, 50)
        for path in certificate, key:
            path.chmod(0o644)
        yield {"certificate": certificate, "key": key}


def start_error(files) -> str:
    """The error of a server that does not run as root, who can read all files."""
    settings = Settings(server=ServerSettings(tls=TlsSettings(**files)))
    user = os.geteuid()
    os.seteuid(user or NOBODY)
    try:
        with pytest.raises(StartFailed) as caught:
            _tls_context(settings)
    finally:
        os.seteuid(user)
    return str(caught.value)


@pytest.mark.parametrize("name", ["certificate", "key"])
@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda path: path.chmod(0), "Permission denied"),
        (Path.unlink, "No such file or directory"),
        (lambda path: path.write_text("other"), "contains no "),
    ],
    ids=["unreadable", "missing", "not PEM"],
)
def test_server_names_only_the_unusable_file(files, name, damage, reason):
    damage(files[name])

    message = start_error(files)

    assert message.startswith(f"server.tls.{name}: {files[name]}: ")
    assert reason in message


def test_key_of_another_certificate_is_named(files):
    key = ec.generate_private_key(ec.SECP256R1())
    files["key"].write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))

    with pytest.raises(UnusableFile) as caught:
        load_certificate(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), **files)

    message = str(caught.value)
    assert message.startswith(f"{files['key']}: ")
    assert "not match" in message
    assert str(files["certificate"]) in message


def test_missing_bundle_of_a_command_is_named(monkeypatch):
    monkeypatch.setenv("AWS_CA_BUNDLE", "absent.pem")
    with pytest.raises(UnusableFile, match=r"^absent\.pem: No such file"):
        tls_context(None)


def test_only_one_function_loads_a_certificate_with_its_key():
    sources = [*ROOT.glob("core/src/**/*.py"), *ROOT.glob("plugins/*/src/**/*.py")]
    callers = [path.name for path in sources if b"load_cert_chain" in path.read_bytes()]
    assert callers == ["outgoing_tls.py"]
