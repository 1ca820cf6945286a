"""The caches of users, policies and buckets: how often documents are decoded, and memory use."""

import gc
import json
import re
import tracemalloc
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore.access import ANONYMOUS, AclRight, Decision, Permission, PolicyText, Scope
from bleepstore.app import create_app
from bleepstore.auth.policies import bucket_policy, policy_cache, user_policy
from bleepstore.auth.policies.policy_authorizer import PolicyAuthorizer
from bleepstore.auth.signatures import signer_cache
from bleepstore.auth.users.iam_records import GroupRecord, KeyRecord, UserRecord, key_document
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore.http import wildcards
from bleepstore.metadata.commands import CreateBucket, PutIamDocuments
from bleepstore.settings import MetadataSettings, Settings
from bleepstore.sqlite import reader

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

MANY = 1500
READ = Permission(action="s3:GetObject", right=AclRight.READ, on=Scope.OBJECT)
MIB = 1024 * 1024


def policy(path, effect="Allow", **more):
    statement = {"Effect": effect, "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::b/{path}", **more}
    return json.dumps({"Statement": [statement]})


class Users:
    """Stores users, and decides about their signed requests."""

    def __init__(self, services, authenticator, make_request, signed):
        self.services = services
        self.authenticator = authenticator
        self._make_request = make_request
        self._signed = signed
        self._secrets = {}

    def new(self, name, **fields):
        """The record of a user with one access key. It is not stored yet."""
        secret, made_from = self.services.users.new_secret(f"AKIA{name}", "salt")
        self._secrets[name] = secret.reveal()
        key = KeyRecord(id=f"AKIA{name}", created=1, salt="salt", made_from=made_from)
        return UserRecord(name=name, id=name, created=1, keys=[key], **fields)

    async def store(self, *entities, deleted=()):
        documents = dict.fromkeys(deleted)
        for entity in entities:
            documents[entity.document(entity.name)] = entity.dump()
            documents |= {key_document(key.id): entity.name.encode() for key in getattr(entity, "keys", ())}
        await self.services.metadata.apply(
            PutIamDocuments(**self.services.stamp(), documents=documents, unchanged={})
        )

    async def may_read(self, name, key):
        """Authenticate and authorize a GetObject of the user. This fills the caches."""
        headers = self._signed("GET", f"/b/{key}", key=(f"AKIA{name}", self._secrets[name]))
        x = self._make_request("GET", f"/b/{key}", headers)
        x.services = self.services
        x.authentication = await self.authenticator.authenticate(x)
        bucket = SimpleNamespace(name="b", documents=())
        access = Access(identity=x.identity, permission=READ, bucket=bucket, key=key, exchange=x)
        return await user_policy.user_decision(access, x.identity.user) is Decision.ALLOW


@pytest.fixture
async def users(tmp_path, authenticator, make_request, signed, monkeypatch):
    monkeypatch.setattr(user_policy, "_compiled", policy_cache.PolicyCache())
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), data=tmp_path / "data")
    await app.start()
    yield Users(app.services, authenticator, make_request, signed)
    await app.stop()


@pytest.fixture
def decoded(monkeypatch):
    """How often each kind of document was decoded."""
    counts = Counter()

    def count(owner, name, kind):
        original = getattr(owner, name)

        def counting(*arguments):
            counts[kind] += 1
            return original(*arguments)

        monkeypatch.setattr(owner, name, counting)

    count(UserRecord, "load", "user")
    count(GroupRecord, "load", "group")
    count(user_policy, "read_user_policy", "policy")
    count(bucket_policy, "compile_policy", "bucket policy")
    count(wildcards, "_expression", "expression")
    count(reader, "bucket_record", "bucket")
    return counts


def group(name, document):
    return GroupRecord(name=name, id=f"id-{name}", created=1, policies={"p": document})


async def test_second_request_of_many_users_decodes_nothing(users, decoded):
    names = [f"u{number}" for number in range(MANY)]
    await users.store(*(users.new(name, policies={"p": policy(f"*/{name}/*")}) for name in names))

    for _ in range(2):
        for name in names:
            is_allowed = await users.may_read(name, f"home/{name}/k")
            assert is_allowed
        assert decoded == {"user": MANY, "policy": MANY, "expression": MANY}


async def test_new_cache_entry_removes_entries_older_than_an_hour(users, monkeypatch):
    names = ("alice", "bob", "carol")
    await users.store(*(users.new(name, policies={"p": policy(f"{name}/*")}) for name in names))
    for name in ("alice", "bob"):
        is_allowed = await users.may_read(name, f"{name}/k")
        assert is_allowed
    assert len(user_policy._compiled) == 2
    assert len(users.authenticator._signers) == 2

    for module in (policy_cache, signer_cache):
        later = module.monotonic() + module.MAX_AGE + 1
        monkeypatch.setattr(module, "monotonic", lambda later=later: later)
    is_allowed = await users.may_read("carol", "carol/k")

    assert is_allowed
    assert len(user_policy._compiled) == 1
    assert len(users.authenticator._signers) == 1
    assert await users.may_read("alice", "alice/k")


async def test_changed_policy_applies_at_once_and_others_stay_compiled(users, decoded):
    alice = users.new("alice", policies={"p": policy("alice/*")})
    bob = users.new("bob", policies={"p": policy("bob/*")})
    await users.store(alice, bob)
    assert await users.may_read("alice", "alice/k")
    assert await users.may_read("bob", "bob/k")

    await users.store(replace(alice, policies={"p": policy("alice/*", "Deny")}))
    assert not await users.may_read("alice", "alice/k")
    assert await users.may_read("bob", "bob/k")
    assert decoded["policy"] == 3

    await users.store(replace(bob, keys=[replace(bob.keys[0], active=False)]))
    with pytest.raises(S3Error, match="InvalidAccessKeyId"):
        await users.may_read("bob", "bob/k")


@pytest.mark.parametrize(
    ("path", "bob_may_read", "compilations"),
    [
        pytest.param("alice/*", True, 1, id="fixed path"),
        pytest.param("${AWS:UserName}/*", False, 2, id="path with the user name"),
    ],
)
async def test_members_share_a_policy_unless_it_has_their_name(
    users, decoded, path, bob_may_read, compilations
):
    alice = users.new("alice", groups=["id-g"])
    bob = users.new("bob", groups=["id-g"])
    await users.store(group("g", policy(path)), alice, bob)

    for _ in range(2):
        assert await users.may_read("alice", "alice/k")
        assert await users.may_read("bob", "alice/k") is bob_may_read

    assert decoded["policy"] == compilations


async def test_request_after_a_change_reads_only_the_groups_of_its_user(users, decoded):
    alice = users.new("alice", groups=["id-g1"])
    await users.store(alice, *(group(f"g{number}", policy(f"{number}/*")) for number in range(50)))
    assert await users.may_read("alice", "1/k")

    decoded.clear()
    await users.store(group("g1", policy("changed/*")))
    assert not await users.may_read("alice", "1/k")
    assert await users.may_read("alice", "changed/k")
    assert decoded["group"] == 1


async def test_renamed_group_keeps_its_members_and_a_new_one_with_its_name_has_none(users):
    old = group("g", policy("old/*"))
    await users.store(old, users.new("alice", groups=[old.id]))
    assert await users.may_read("alice", "old/k")

    await users.store(replace(old, name="renamed"), replace(group("g", policy("new/*")), id="another"))
    assert await users.may_read("alice", "old/k")
    assert not await users.may_read("alice", "new/k")

    await users.store(deleted=["group/renamed"])
    assert not await users.may_read("alice", "old/k")


async def test_policies_of_many_buckets_are_compiled_once(accounts, make_request, decoded):
    async def bucket_document(bucket, name):
        return policy("*", Principal="*", effect="Deny").encode()

    authorizer = PolicyAuthorizer(accounts, acls=True)
    x = make_request("GET", "/b/k")
    x.services.metadata = SimpleNamespace(bucket_document=bucket_document)

    for number in 2 * list(range(MANY)):
        bucket = SimpleNamespace(id=number, name="b", owner="owner", documents=("policy",))
        access = Access(identity=ANONYMOUS, permission=READ, bucket=bucket, key="k", exchange=x)
        decision = await authorizer.authorize(access)
        assert decision is Decision.DENY

    assert decoded["bucket policy"] == MANY


async def test_many_buckets_are_cached_up_to_a_size(users, decoded, monkeypatch):
    metadata = users.services.metadata
    names = [f"b{number}" for number in range(1100)]
    for name in names:
        await metadata.apply(
            CreateBucket(**users.services.stamp(), name=name, owner="o", region="r", acl=b"[]")
        )

    decoded.clear()
    for name in 2 * names:
        await metadata.bucket(name)
    assert decoded["bucket"] == len(names)

    monkeypatch.setattr(reader, "MAX_BUCKET_BYTES", len(names))
    await users.store(users.new("alice"))  # empties the cache
    for name in 2 * names:
        await metadata.bucket(name)
    assert decoded["bucket"] == 3 * len(names)


@pytest.fixture
def allocated():
    """A function for the bytes that were allocated since its first call, without shared patterns."""

    def allocated():
        if not tracemalloc.is_tracing():
            tracemalloc.start()
        re.purge()
        wildcards._cached_wildcard.cache_clear()
        gc.collect()
        return tracemalloc.get_traced_memory()[0]

    yield allocated
    tracemalloc.stop()


def short_policy(number):
    return policy(f"{number}/*")


def long_policy(number):
    return policy(f"{number}/{'x' * 19_000}")


def policy_with_many_wildcards(number):
    return policy("*".join(f"{number:010}{piece:010}" for piece in range(100)))


def policy_with_many_networks(number):
    networks = [f"{prefix}::/32" for prefix in range(100)]
    return policy(f"{number}", Condition={"IpAddress": {"aws:SourceIp": networks}})


@pytest.mark.full
@pytest.mark.parametrize(
    ("document", "count"),
    [
        (short_policy, 600),
        (long_policy, 80),
        (policy_with_many_wildcards, 30),
        (policy_with_many_networks, 50),
    ],
)
async def test_compiled_policies_stay_within_their_memory(monkeypatch, allocated, document, count):
    monkeypatch.setattr(user_policy, "_compiled", policy_cache.PolicyCache())
    monkeypatch.setattr(policy_cache, "MAX_BYTES", MIB // 2)
    before = allocated()

    for number in range(count):
        (statement,) = user_policy._policy((PolicyText("p", document(number)),), "alice").statements
        matches = statement.resources.has(statement.resources.patterns[0].text)  # compiles the expressions
        assert matches
    growth = allocated() - before

    assert len(user_policy._compiled) < count
    assert MIB // 16 < growth < MIB // 2


@pytest.mark.full
@pytest.mark.parametrize("shared", [False, True])
async def test_signers_stay_within_their_memory_and_share_policies(users, monkeypatch, allocated, shared):
    monkeypatch.setattr(signer_cache, "MAX_BYTES", MIB // 2)
    monkeypatch.setattr(policy_cache, "MAX_BYTES", 0)
    names = [f"u{number}" for number in range(90)]
    documents = {name: policy("*", Sid=("" if shared else name) + "x" * 19_000) for name in names}
    if shared:
        await users.store(group("g", documents["u0"]), *(users.new(name, groups=["id-g"]) for name in names))
    else:
        await users.store(*(users.new(name, policies={"p": documents[name]}) for name in names))
    before = allocated()

    for name in names:
        is_allowed = await users.may_read(name, "k")
        assert is_allowed
    growth = allocated() - before

    assert growth < MIB // 2
    all_signers_are_cached = len(users.authenticator._signers) == len(names)
    assert all_signers_are_cached is shared
