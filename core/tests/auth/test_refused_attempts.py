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
    return SimpleNamespace(client=client, raw_path=path, headers={}, query={}, request_id="ID")


@pytest.fixture
def lines(caplog: pytest.LogCaptureFixture) -> Any:
    caplog.set_level(logging.INFO, "bleepstore")
    return lambda: [record.getMessage() for record in caplog.records]


async def test_repeated_refusals_are_counted_after_the_first(lines):
    attempts = RefusedAttempts()
    for last in range(5):
        attempts.note(request(f"10.0.0.{last}"), S3Error("SignatureDoesNotMatch"))
    assert lines() == ["refused a request from 10.0.0.0: SignatureDoesNotMatch, request ID"]
    attempts.close()
    assert lines()[1:] == [
        "refused 4 more requests within 60 s, the last one from 10.0.0.4: SignatureDoesNotMatch, request ID"
    ]


async def test_count_of_refusals_is_logged_at_the_end_of_the_interval(lines):
    attempts = RefusedAttempts(interval=0.001)
    async with asyncio.timeout(120):
        while len(lines()) < 4:
            attempts.note(request(), S3Error("InvalidAccessKeyId"))
            await asyncio.sleep(0)
    attempts.close()
    assert lines()[1].startswith("refused ")
    assert "more requests within 0.001 s" in lines()[1]


async def test_other_errors_and_health_checks_are_not_counted(lines):
    attempts = RefusedAttempts()
    attempts.note(request(), S3Error("NoSuchKey"))
    attempts.note(request(), S3Error("InvalidRequest"))
    attempts.note(request(path="/"), S3Error("AccessDenied"))
    assert lines() == []
    error = S3Error("InvalidRequest")
    error.add_note("what to configure")
    attempts.note(request(), error)
    assert "what to configure" in lines()[0]
    attempts.close()


@pytest.mark.parametrize("trusted", [(), ("10.0.0.1",)])
async def test_signature_for_a_host_that_the_proxy_replaced_names_the_setting(lines, trusted):
    refused = request()
    refused.headers = {"host": "backend:9000", "x-forwarded-host": "s3.example.com"}
    refused.services = SimpleNamespace(settings=Settings(server=ServerSettings(trusted_proxies=trusted)))
    attempts = RefusedAttempts()
    attempts.note(refused, S3Error("SignatureDoesNotMatch"))
    attempts.close()
    assert ("server.trust_forwarded_host: true" in lines()[0]) is bool(trusted)


async def test_reason_is_not_cut_inside_the_name_of_an_action(lines):
    attempts = RefusedAttempts()
    attempts.note(request(), S3Error("AccessDenied", "bleepstore:GetStatus is restricted to administrators."))
    attempts.close()
    assert "bleepstore:GetStatus" in lines()[0]


async def test_clients_cannot_choose_the_text_or_number_of_log_lines(lines):
    attempts = RefusedAttempts()
    for number in range(MAX_KINDS * 2):
        attempts.note(request("1.1.1.1\n\x1b[2J\x85"), S3Error("AccessDenied", f"a{number}: secret"))
    attempts.close()
    assert len(lines()) == MAX_KINDS + 2
    assert "".join(lines()).isprintable()
    assert "secret" not in "".join(lines())
