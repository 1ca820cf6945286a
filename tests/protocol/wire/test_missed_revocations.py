"""Each API refuses all clients except root while the metadata engine may have missed a revocation."""

from contextlib import closing

import httpx
import pytest

from tests.support.accounts import FIRST, Account
from tests.support.entrances import OBJECT, SETTINGS, Entrances, failures, not_refused, write_key_file
from tests.support.kinds_of_keys import BUCKET
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE
from tests.support.wire.raw_http import Connection, request_bytes
from tests.support.wire.sigv4_by_hand import Signer

ENGINE = """
from pathlib import Path
from bleepstore.auth.users.default_keys import DefaultKeyGuard
from bleepstore.metadata import MetadataEngine

flag = Path({flag!r})
MetadataEngine.replicated = True
MetadataEngine.may_miss_revocations = property(lambda self: flag.exists())

async def current(self):
    pass

async def authenticate(self, x, real=DefaultKeyGuard.authenticate):
    authentication = await real(self, x)
    if "catch-up" in x.headers:
        flag.unlink()
    return authentication

MetadataEngine.current = current
DefaultKeyGuard.authenticate = authenticate
"""
"""A real node needs 15 seconds to lose contact, and cannot catch up at a chosen step of a request."""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("revocations")
    node = ServerProcess(folder, settings=SETTINGS, prelude=ENGINE.format(flag=str(folder / "stale")))
    write_key_file(node)
    yield node.start()
    node.kill()
    assert "Traceback" not in node.log.read_text()


@pytest.fixture(scope="module")
def entrances(node):
    with closing(Entrances(node)) as entrances:
        yield entrances


@pytest.fixture
def stale(node):
    """While this file exists, the node may miss revocations."""
    flag = node.directory / "stale"
    yield flag
    flag.unlink(missing_ok=True)


def test_each_entrance_admits_only_root_until_the_node_has_caught_up(node, entrances, stale):
    stale.touch()
    assert not_refused(entrances.of_others()) == {}
    assert node.keys(BUCKET) == ["closed", "open"]
    assert failures(entrances.of_root()) == {}
    assert entrances.form(FIRST).status_code == 204

    stale.unlink()
    assert failures(entrances.of_others()) == {}


def test_refusal_has_the_format_of_its_api_and_no_stored_rules(entrances, stale):
    stale.touch()
    requests = entrances.of_others()
    assert "<Error><Code>ServiceUnavailable</Code>" in requests["get"]().text
    assert "<ErrorResponse" in requests["sts"]().text
    assert requests["admin"]().json()["code"] == "ServiceUnavailable"
    assert requests["mc admin"]().json()["Code"] == "ServiceUnavailable"
    for page in "website", "console", "console's sign-in":
        assert "cannot check permissions" in requests[page]().text
    assert "access-control-allow-origin" not in requests["anonymous"]().headers


def test_wrong_secret_key_gets_403_only_for_root(entrances, stale):
    stale.touch()
    for access_key, status in (FIRST.access_key, 403), (entrances.user.access_key, 503), ("unknown", 503):
        pair = Account(access_key, "wrong")
        assert entrances.signed(pair, "GET", OBJECT).status_code == status
        assert entrances.form(pair).status_code == status


def test_user_from_stale_data_is_refused_if_the_node_catches_up_during_the_check(entrances, stale):
    stale.touch()
    target = f"{OBJECT}?awsaccesskeyid={FIRST.access_key}"  # this passes the check of the named key
    assert entrances.signed(entrances.user, "GET", target, **{"catch-up": "now"}).status_code == 503
    assert not stale.exists()


def signed_head(node, pair, method, target, **headers):
    signer = Signer(pair.access_key, pair.secret_key)
    signed = signer.sign(method, target, {"Host": f"127.0.0.1:{node.port}", **headers})
    return request_bytes(method, target, signed.headers)


def test_upload_is_refused_if_the_node_loses_contact_before_its_end(node, entrances, stale):
    headers = {"Content-Length": "4", "Expect": "100-continue"}
    with Connection(node.port) as connection:
        connection.send(signed_head(node, entrances.user, "PUT", f"/{BUCKET}/slow", **headers))
        assert connection.continues()
        stale.touch()
        connection.send(b"slow")
        assert connection.reply().status == 503
    assert "slow" not in node.keys(BUCKET)


def test_listener_of_a_user_ends_when_the_node_loses_contact(node, entrances, stale):
    target = f"/{BUCKET}?events=s3:ObjectCreated:*"
    link = Signer(entrances.user.access_key, entrances.user.secret_key).presign(
        "GET", f"127.0.0.1:{node.port}", target
    )
    with httpx.stream("GET", node.url + link, timeout=PATIENCE, trust_env=False) as reply:
        assert reply.status_code == 200
        stale.touch()
        node.s3.put_object(Bucket=BUCKET, Key="secret", Body=b"")
        for line in reply.iter_lines():
            assert "secret" not in line
    node.s3.delete_object(Bucket=BUCKET, Key="secret")
