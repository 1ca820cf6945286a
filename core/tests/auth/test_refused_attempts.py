"""The log of refused requests: the first of each kind at once, and later the number of the others."""

import asyncio
import logging
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.auth.refused_attempts import MAX_KINDS, RefusedAttempts
from bleepstore.errors import S3Error
from bleepstore.settings import ServerSettings, Settings

pytestmark = pytest.mark.anyio


def request(client: str = "10.0.0.1", path: str = "/b/k") -> Any:
    return SimpleNamespace(client=client, raw_path=path, headers={}, query={}, request_id="REQUEST-1")


@pytest.fixture(autouse=True)
def log_level(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "bleepstore")


async def test_repeated_refusals_are_counted_after_the_first(caplog):
    attempts = RefusedAttempts()
    for number in range(5):
        attempts.note(request(f"10.0.0.{number}"), S3Error("SignatureDoesNotMatch"))

    (first,) = caplog.messages
    assert "10.0.0.0" in first
    assert "SignatureDoesNotMatch" in first
    assert "REQUEST-1" in first

    attempts.close()

    _, summary = caplog.messages
    assert " 4 more " in summary
    assert " 60 s" in summary
    assert "10.0.0.4" in summary
    assert "SignatureDoesNotMatch" in summary
    assert "REQUEST-1" in summary


async def test_count_of_refusals_is_logged_at_the_end_of_the_interval(caplog):
    attempts = RefusedAttempts(interval=0.001)

    async with asyncio.timeout(120):
        while len(caplog.messages) < 4:
            attempts.note(request(), S3Error("InvalidAccessKeyId"))
            await asyncio.sleep(0)
    attempts.close()

    summary = caplog.messages[1]
    assert "refused" in summary
    assert " more " in summary
    assert " 0.001 s" in summary


async def test_other_errors_and_health_checks_are_not_counted(caplog):
    attempts = RefusedAttempts()
    attempts.note(request(), S3Error("NoSuchKey"))
    attempts.note(request(), S3Error("InvalidRequest"))
    attempts.note(request(path="/"), S3Error("AccessDenied"))
    assert caplog.messages == []

    # An error with a note is logged, whatever its code.
    error = S3Error("InvalidRequest")
    error.add_note("what to configure")
    attempts.note(request(), error)
    assert "what to configure" in caplog.messages[0]
    attempts.close()


@pytest.mark.parametrize(
    ("trusted", "names_setting"),
    [pytest.param((), False, id="unknown proxy"), pytest.param(("10.0.0.1",), True, id="trusted proxy")],
)
async def test_signature_for_a_host_that_the_proxy_replaced_names_the_setting(caplog, trusted, names_setting):
    refused = request()
    refused.headers = {"host": "backend:9000", "x-forwarded-host": "s3.example.com"}
    refused.services = SimpleNamespace(settings=Settings(server=ServerSettings(trusted_proxies=trusted)))
    attempts = RefusedAttempts()

    attempts.note(refused, S3Error("SignatureDoesNotMatch"))
    attempts.close()

    assert ("server.trust_forwarded_host: true" in caplog.messages[0]) is names_setting


async def test_reason_is_not_cut_inside_the_name_of_an_action(caplog):
    attempts = RefusedAttempts()
    attempts.note(request(), S3Error("AccessDenied", "bleepstore:GetStatus is restricted to administrators."))
    attempts.close()
    assert "bleepstore:GetStatus" in caplog.messages[0]


async def test_clients_cannot_choose_the_text_or_number_of_log_lines(caplog):
    attempts = RefusedAttempts()
    for number in range(MAX_KINDS * 2):
        attempts.note(request("1.1.1.1\n\x1b[2J\x85"), S3Error("AccessDenied", f"a{number}: secret"))
    attempts.close()

    assert len(caplog.messages) == MAX_KINDS + 2
    assert "".join(caplog.messages).isprintable()
    assert "secret" not in "".join(caplog.messages)
