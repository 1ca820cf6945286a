"""Release 0.3 opens a store with sessions and generated keys, but not with newer kinds of keys."""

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
    set_status,
)
from tests.support.query_calls import KeyPair, add_access_key, connect, outcome, request_session
from tests.support.releases.archives import FIRST as RECORDED_FIRST
from tests.support.releases.archives import feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess


@pytest.fixture(scope="module")
def code(tmp_path_factory):
    return environment_of("d012972", tmp_path_factory.mktemp("code"))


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


def restart(server, code):
    assert server.stop() == 0
    server.code = code
    return server.start()


def test_release_0_3_serves_a_store_with_sessions_and_three_generated_keys(server, code):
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
    assert level_of(server) == level

    iam = connect(restart(server, code).url, "iam", FIRST)
    assert [reads(server.url, pair) for pair in keys] == [ALL] * 3
    assert "" not in reads(server.url, session)
    assert len(iam.list_access_keys(UserName=first.user)["AccessKeyMetadata"]) == 3
    assert first.user.encode() in iam.get_credential_report()["Content"]
    set_status(server.url, keys[2], "Inactive")
    assert "" not in reads(server.url, keys[2])
    assert reads(restart(server, {}).url, session) == ALL


@pytest.mark.parametrize("parameter", [*NEWER_FIELDS, "AccessKeyId"])
def test_release_0_3_refuses_a_store_with_a_newer_key(server, code, parameter):
    """It could not disable or delete an access key with a character that names of users cannot have."""
    value = NEWER_FIELDS.get(parameter, "team:anna")
    add_access_key(server.url, FIRST, UserName=create_user(server.url).user, **{parameter: value})
    assert level_of(server) == KEY_LEVEL
    with pytest.raises(RuntimeError, match=f"needs feature level {KEY_LEVEL}"):
        restart(server, code)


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
