"""Sessions and generated keys keep the feature level of a store, and other kinds of keys raise it."""

import pytest
from bleepstore.metadata.commands import KEY_LEVEL

from tests.support.accounts import FIRST
from tests.support.kinds_of_keys import (
    ALL,
    NEWER_FIELDS,
    READ_OPEN,
    create_objects,
    create_user,
    reads,
)
from tests.support.query_calls import KeyPair, add_access_key, connect, outcome, request_session
from tests.support.releases.archives import FIRST as RECORDED_FIRST
from tests.support.releases.archives import feature_level_of
from tests.support.server import ServerProcess


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path / "server", settings={"console": {"enabled": False}})
    try:
        create_objects(server.start().url)
        yield server
    finally:
        server.kill()


def level_of(server):
    return feature_level_of(server.directory / "data" / "metadata.db")


def test_sessions_generated_keys_and_refused_keys_keep_the_level(server):
    level = level_of(server)
    first = create_user(server.url)
    keys = [first, add_access_key(server.url, FIRST, UserName=first.user)]
    keys.append(add_access_key(server.url, FIRST, UserName=first.user, AccessKeyId="anna=b+c@d.e_f-GH"))
    session = request_session(server.url, first)
    assert reads(server.url, session) == ALL
    for refusal, parameters in {
        "409 EntityAlreadyExists": {"AccessKeyId": first.access_key},
        "404 NoSuchEntity": {"UserName": "missing"},
        "400 ValidationError": {"Expiration": "2001-01-01T00:00:00Z"},
        "400 MalformedPolicyDocument": {"PolicyDocument": "{}"},
    }.items():
        parameters = {"UserName": first.user, **NEWER_FIELDS, **parameters}
        assert outcome(add_access_key, server.url, FIRST, **parameters) == refusal
    assert [reads(server.url, pair) for pair in keys] == [ALL] * 3
    assert level_of(server) == level


@pytest.mark.parametrize("parameter", [*NEWER_FIELDS, "AccessKeyId"])
def test_key_with_a_further_field_or_character_raises_the_level(server, parameter):
    value = NEWER_FIELDS.get(parameter, "team:anna")
    add_access_key(server.url, FIRST, UserName=create_user(server.url).user, **{parameter: value})
    assert level_of(server) == KEY_LEVEL


def test_accounts_and_users_of_a_release_get_sessions(store):
    parents = [RECORDED_FIRST]
    if "iam" in store.manifest:
        parents.append(KeyPair("", *store.manifest["iam"]["managed"][:2]))
    for parent in parents:
        whole, narrowed = (request_session(store.endpoint, parent, *limit) for limit in ((), [READ_OPEN]))
        at = {"Bucket": "versioned" if "iam" in store.manifest else "configured", "Key": "by a session"}
        assert outcome(connect(store.endpoint, "s3", whole).put_object, **at) == ""
        assert outcome(connect(store.endpoint, "s3", narrowed).put_object, **at) == "403 AccessDenied"
    assert feature_level_of(store.database) == store.feature_level
