"""A certificate near its end is a problem until the server has loaded its successor."""

import signal
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest
from bleepstore.certificate_expiry import LoadedCertificates

from tests.support.dated_certificates import write_certificate
from tests.support.server import ServerProcess
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved

EXPIRING = "certificate-expiring"
EXPIRED = "certificate-expired"


def found(file):
    now = int(datetime.now(UTC).timestamp() * 1000)
    return list(LoadedCertificates(file).problems(now, "server.tls", "reload", serves_clients=True))


@pytest.mark.parametrize(
    ("life", "left", "kind"),
    [
        (365, 31, None),
        (365, 29, EXPIRING),
        (90, 29, None),  # certbot renews it when a third is left
        (90, 17, EXPIRING),
        (6, 2, None),
        (6, 1, EXPIRING),
        (1, 0.3, None),
        (1, 0.1, EXPIRING),
        (90, -0.01, EXPIRED),
        (40_000, 36_500, None),  # dates from 2050 on have another form
    ],
)
def test_notice_depends_on_the_days_of_life(life, left, kind, tmp_path):
    tls = write_certificate(tmp_path, life, left)
    expected = [] if kind is None else [(kind, kind == EXPIRED)]
    assert [(one.kind, one.fails_requests) for one in found(tls.certificate)] == expected


def test_problem_names_the_certificate_of_a_chain_that_ends_first(tmp_path):
    parts = [write_certificate(tmp_path, 365, left).certificate.read_bytes() for left in (200, 5, -1)]
    chain = tmp_path / "chain.pem"
    chain.write_bytes(b"A comment\n" + b"".join(parts).replace(b"\n", b"\r\n"))
    (problem,) = found(chain)
    assert f"Certificate 3 in {chain}" in problem.text
    assert f"expired at {(datetime.now(UTC) - timedelta(days=1)).astimezone():%Y}" in problem.text
    assert "remove it" in problem.remedy
    assert not problem.fails_requests


def test_file_that_is_cut_anywhere_or_missing_raises_nothing(tmp_path):
    file = write_certificate(tmp_path, 90, 60).certificate
    begin, *lines, end = file.read_text().splitlines()
    for length in range(len(body := "".join(lines))):
        file.write_text(f"{begin}\n{body[:length]}\n{end}\n")
        assert found(file) == []
    assert found(tmp_path / "missing") == []


def test_dates_are_read_without_cryptography(tmp_path):
    file = write_certificate(tmp_path, 90, 1).certificate
    code = (
        "import sys, time, pathlib; from bleepstore.certificate_expiry import LoadedCertificates as Loaded\n"
        "[_] = Loaded(pathlib.Path(sys.argv[1])).problems(time.time() * 1e3, '', '', serves_clients=True)\n"
        "assert 'cryptography' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", code, file], check=True)


@pytest.mark.full
@pytest.mark.parametrize(("left", "kind", "workers"), [(3, EXPIRING, 1), (-1, EXPIRED, 2)])
def test_renewed_certificate_stays_a_problem_until_the_server_reloads_it(left, kind, workers, tmp_path):
    tls = write_certificate(tmp_path, 90, left)
    server = ServerProcess(
        tmp_path / "server", workers=workers, settings={"server": {"tls": tls.section}}, forked=False
    )
    try:
        remedy = wait_for_problem(server.start(), kind)["remedy"]
        assert "Renew" in remedy
        assert "SIGHUP" in remedy
        write_certificate(tmp_path, 90, 89)
        remedy = problems(server, kind)[0]["remedy"]
        assert "old certificate" in remedy
        assert "SIGHUP" in remedy
        server.process.send_signal(signal.SIGHUP)
        wait_until_resolved(server)
    finally:
        server.kill()
