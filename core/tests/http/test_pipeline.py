"""The order in which a request is decided: nothing runs, and no body is read, before it is allowed."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.access import (
    ANONYMOUS,
    Account,
    AclRight,
    Authentication,
    Decision,
    Identity,
    Permission,
    Scope,
)
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Authenticator, Authorizer, Exchange, Handler, Load, Operation, Reply
from bleepstore.http.address import Addressing, DomainResolver
from bleepstore.http.entrance import Service
from bleepstore.http.headers import parse_query
from bleepstore.metadata import (
    BucketRecord,
    MetadataBusy,
    MetadataFull,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.s3.error_replies import s3_error
from bleepstore.s3.pipeline import Pipeline
from bleepstore.s3.router import OperationTable
from bleepstore.settings import Settings
from bleepstore.storage import AccessRefused, BackendFailed, OutOfSpace, Unavailable, UploadConflict

pytestmark = pytest.mark.anyio

READ = Permission(action="s3:GetObject", right=AclRight.READ, on=Scope.OBJECT)
BUCKET = BucketRecord(id=1, name="b", owner="owner", region="us-east-1", created=0)
ME = Authentication(identity=Identity(account=Account(id="me", display_name=""), access_key="me"))


class Bucket:
    """Metadata of one bucket without objects; what was asked of it is noted."""

    replicated = strong = is_cut_off = False
    has_lease = True
    iam_seq = copy_reads = None

    def __init__(self, log: list[str]) -> None:
        self._log = log

    async def current(self) -> None:
        self._log.append("current")

    async def bucket(self, name: str) -> BucketRecord | None:
        self._log.append("load")
        return BUCKET if name == "b" else None

    async def object(self, name: str, key: str, version: str | None, *, data: bool = False) -> Any:
        return await self.bucket(name), None

    @contextmanager
    def reading(self) -> Iterator[None]:
        yield


class Says(Authorizer):
    """Votes always the same, or by the action."""

    def __init__(self, decision: Decision, log: list[str], **by_action: Decision) -> None:
        self._decision = decision
        self._log = log
        self._by_action = by_action

    async def authorize(self, access: Access) -> Decision:
        self._log.append("authorize")
        return self._by_action.get(access.permission.action.removeprefix("s3:"), self._decision)


class Finds(Authenticator):
    """Finds always the same."""

    def __init__(self, finding: Authentication | None, log: list[str]) -> None:
        self._finding = finding
        self._log = log

    async def authenticate(self, x: Exchange) -> Authentication | None:
        self._log.append("authenticate")
        return self._finding


class Untouched:
    """A body that nobody may read."""

    def authenticated(self, authentication: Authentication) -> None:
        self.authentication = authentication


ALLOW = Decision.ALLOW
DENY = Decision.DENY
ABSTAIN = Decision.ABSTAIN


@pytest.fixture
def run(services: Any) -> Any:
    """Answer one request by a table of one row; returns the reply and what happened, in order."""

    async def answer(
        *votes: Authorizer | Decision,
        finds: tuple[Authentication | None, ...] = (ME,),
        method: str = "GET",
        row_method: str = "GET",
        path: str = "/b",
        query: str = "",
        headers: dict[str, str] | None = None,
        wrappers: tuple[Any, ...] = (),
        built: bool = True,
        **row: Any,
    ) -> tuple[Reply, list[str], Exchange]:
        log: list[str] = x_log
        log.clear()

        async def handler(x: Exchange) -> Reply:
            log.append("handler")
            return Reply()

        given = {"name": "Op", "method": row_method, "scope": Scope.BUCKET, "permission": READ, **row}
        table = OperationTable([Operation(**given, handler=handler if built else None)])
        held = replace(
            services(Settings()),
            metadata=Bucket(log),
            authenticators=tuple(Finds(finding, log) for finding in finds),
            authorizers=tuple(v if isinstance(v, Authorizer) else Says(v, log) for v in votes),
        )
        x = Exchange()
        x.services = held
        x.method = method
        x.raw_path = path
        x.raw_query = query
        x.query = parse_query(query)
        x.headers = headers or {}
        x.host = "localhost"
        x.body = Untouched()  # type: ignore[assignment]
        x.bucket = x.object = x.upload = x.source = None
        pipeline = Pipeline(held, table, Addressing(("localhost",)), wrappers)
        return await pipeline.answer(x), log, x

    x_log: list[str] = []
    answer.log = x_log  # type: ignore[attr-defined]
    return answer


async def code_of(coroutine: Any) -> str:
    with pytest.raises(S3Error) as caught:
        await coroutine
    return caught.value.code


async def test_authorizer_gets_an_access_with_all_fields(run: Any) -> None:
    asked = []

    class Notes(Authorizer):
        async def authorize(self, access: Access) -> Decision:
            asked.append(access)
            return ALLOW

    _, _, x = await run(Notes())
    assert asked == [Access(identity=ME.identity, permission=READ, bucket=BUCKET, exchange=x)]


async def test_a_request_is_authenticated_loaded_authorized_and_run(run: Any) -> None:
    _, log, x = await run(ALLOW)
    assert log == ["authenticate", "load", "authorize", "handler"]
    assert x.bucket == BUCKET
    assert x.identity.access_key == "me"


@pytest.mark.parametrize(
    ("votes", "allows"),
    [
        ((), False),
        ((ABSTAIN,), False),
        ((ALLOW,), True),
        ((DENY,), False),
        ((ABSTAIN, ALLOW), True),
        ((ALLOW, ABSTAIN), True),
        ((ALLOW, DENY), False),
        ((DENY, ALLOW), False),
        ((ALLOW, ALLOW, DENY), False),
        ((ALLOW, False), False),  # what a plugin may return by mistake
        ((None, ALLOW), False),
        ((True,), False),
    ],
)
async def test_deny_wins_over_allow_and_abstaining_denies(run: Any, votes: Any, allows: bool) -> None:
    if allows:
        assert (await run(*votes))[1][-1] == "handler"
    else:
        assert await code_of(run(*votes)) == "AccessDenied"
        assert "handler" not in run.log


@pytest.mark.parametrize(
    ("replicated", "strong", "header", "waits"),
    [
        (True, False, "strong", True),
        (True, True, "", True),
        (True, False, "", False),
        (False, False, "strong", False),
    ],
)
async def test_strong_read_of_a_cluster_waits_for_its_node(
    run: Any, monkeypatch: pytest.MonkeyPatch, replicated: bool, strong: bool, header: str, waits: bool
) -> None:
    monkeypatch.setattr(Bucket, "replicated", replicated)
    monkeypatch.setattr(Bucket, "strong", strong)
    _, log, _ = await run(ALLOW, headers={"x-bleepstore-consistency": header})
    # Otherwise a node that lags would accept an access key that was deleted.
    assert log == [*["current"] * waits, "authenticate", "load", "authorize", "handler"]


async def test_consistent_read_of_tigris_is_a_strong_read(run: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Bucket, "replicated", True)
    monkeypatch.setattr("bleepstore.s3.pipeline.may_be_foreign", lambda x: False)
    _, log, _ = await run(ALLOW, headers={"x-tigris-consistent": "true"})
    assert log[:2] == ["current", "authenticate"]


@pytest.mark.parametrize(
    ("code", "answer"),
    [
        ("NoSuchKey", "ServiceUnavailable"),
        ("NoSuchBucket", "ServiceUnavailable"),
        ("NoSuchUpload", "ServiceUnavailable"),
        ("NoSuchVersion", "ServiceUnavailable"),
        ("PreconditionFailed", "ServiceUnavailable"),
        ("InvalidRange", "ServiceUnavailable"),
        ("InvalidPart", "ServiceUnavailable"),
        ("AccessDenied", "ServiceUnavailable"),
        ("InvalidAccessKeyId", "ServiceUnavailable"),
        ("InvalidToken", "ServiceUnavailable"),
        ("SignatureDoesNotMatch", "SignatureDoesNotMatch"),
        ("InvalidArgument", "InvalidArgument"),
    ],
)
async def test_node_without_contact_to_the_others_calls_nothing_missing(
    run: Any, monkeypatch: pytest.MonkeyPatch, code: str, answer: str
) -> None:
    async def refusing(x: Exchange, handler: Handler) -> Reply:
        raise S3Error(code)

    monkeypatch.setattr(Bucket, "replicated", True)
    assert await code_of(run(ALLOW, wrappers=(refusing,))) == code
    monkeypatch.setattr(Bucket, "is_cut_off", True)
    assert await code_of(run(ALLOW, wrappers=(refusing,))) == answer


async def test_node_without_contact_to_the_others_reads_but_does_not_list(
    run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Bucket, "replicated", True)
    assert await run(ALLOW, name="ListObjectsV2")
    monkeypatch.setattr(Bucket, "is_cut_off", True)
    assert await run(ALLOW, name="GetObject")
    assert await code_of(run(ALLOW, name="ListObjectsV2")) == "ServiceUnavailable"


@pytest.mark.parametrize("name", ["GetBucketVersioning", "GetBucketAcl", "GetObjectTagging"])
async def test_node_without_contact_returns_no_configuration_that_may_lack_entries(
    run: Any, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setattr(Bucket, "replicated", True)
    monkeypatch.setattr(Bucket, "is_cut_off", True)
    assert await code_of(run(ALLOW, name=name)) == "ServiceUnavailable"
    assert await run(ALLOW, name="GetBucketLocation")


async def test_listing_is_refused_if_the_node_catches_up_while_it_is_read(
    run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def catching_up(x: Exchange, handler: Handler) -> Reply:
        reply = await handler(x)
        monkeypatch.setattr(Bucket, "is_cut_off", False)
        return reply

    monkeypatch.setattr(Bucket, "replicated", True)
    monkeypatch.setattr(Bucket, "is_cut_off", True)
    assert await code_of(run(ALLOW, name="ListObjectsV2", wrappers=(catching_up,))) == "ServiceUnavailable"


@pytest.mark.parametrize(("is_cut_off", "expected"), [(False, None), (True, "close")])
async def test_node_without_contact_closes_connections_after_its_reply(
    run: Any, monkeypatch: pytest.MonkeyPatch, is_cut_off: bool, expected: str | None
) -> None:
    monkeypatch.setattr(Bucket, "replicated", True)
    monkeypatch.setattr(Bucket, "is_cut_off", is_cut_off)
    reply, _, _ = await run(ALLOW)
    assert reply.headers.get("connection") == expected
    with pytest.raises(S3Error) as caught:
        await run(DENY)
    assert caught.value.headers.get("connection") == expected


@pytest.mark.parametrize(
    ("method", "has_lease", "is_query", "first"),
    [
        ("PUT", False, False, "current"),
        ("POST", False, False, "current"),
        ("DELETE", False, False, "current"),
        ("PUT", True, False, "authenticate"),
        ("GET", False, False, "authenticate"),
        ("POST", False, True, "authenticate"),
    ],
)
async def test_node_without_lease_catches_up_before_it_checks_a_write(
    run: Any, monkeypatch: pytest.MonkeyPatch, method: str, has_lease: bool, is_query: bool, first: str
) -> None:
    monkeypatch.setattr(Bucket, "replicated", True)
    monkeypatch.setattr(Bucket, "has_lease", has_lease)
    row = {"scope": Scope.OBJECT, "loads": Load.OBJECT, "queries_object": is_query}
    assert (
        await code_of(run(ALLOW, method=method, row_method=method, path="/none/k", **row)) == "NoSuchBucket"
    )
    assert run.log[0] == first


@pytest.mark.parametrize("fault", [MetadataBusy, MetadataUnavailable])
async def test_node_that_cannot_catch_up_refuses_a_write_with_503(
    run: Any, monkeypatch: pytest.MonkeyPatch, fault: type[Exception]
) -> None:
    async def fail(_: Bucket) -> None:
        raise fault("the log does not answer")

    monkeypatch.setattr(Bucket, "replicated", True)
    monkeypatch.setattr(Bucket, "has_lease", False)
    monkeypatch.setattr(Bucket, "current", fail)
    assert await code_of(run(ALLOW, method="PUT", row_method="PUT", path="/none")) == "ServiceUnavailable"
    assert await code_of(run(DENY, method="PUT", row_method="PUT")) == "ServiceUnavailable"
    assert await code_of(run(ALLOW, path="/none")) == "NoSuchBucket"


@pytest.mark.parametrize(
    ("name", "has_lease", "log_answers", "code", "waits"),
    [
        ("TagUser", False, False, "SlowDown", True),
        ("TagUser", False, True, "NoSuchKey", True),
        ("TagUser", True, False, "NoSuchKey", False),
        ("GetUser", False, False, "NoSuchKey", False),
    ],
)
async def test_other_api_without_lease_catches_up_for_a_write_or_calls_nothing_missing(
    services: Any,
    monkeypatch: pytest.MonkeyPatch,
    name: str,
    has_lease: bool,
    log_answers: bool,
    code: str,
    waits: bool,
) -> None:
    attempts: list[str] = []

    async def current(_: Bucket) -> None:
        attempts.append("current")
        if not log_answers:
            await asyncio.Event().wait()

    monkeypatch.setattr(Bucket, "current", current)
    monkeypatch.setattr("bleepstore.http.entrance.SHORT_WAIT", 0.01)

    async def refuse(x: Exchange) -> Reply:
        raise S3Error("NoSuchKey")

    class Api(Service):
        async def find(self, x: Exchange) -> Operation:
            return Operation(name=name, method="POST", scope=Scope.SERVICE, permission=READ, handler=refuse)

        def error(self, fault: Exception, x: Exchange) -> S3Error:
            return fault if isinstance(fault, S3Error) else S3Error("SlowDown")

    x = Exchange()
    metadata = Bucket([])
    metadata.has_lease = has_lease
    x.services = replace(services(Settings()), metadata=metadata, authenticators=())
    x.method = "POST"
    x.headers = {}
    x.body = Untouched()
    assert await code_of(Api().answer(x)) == code
    assert bool(attempts) == waits


async def test_the_first_authenticator_that_knows_is_believed(run: Any) -> None:
    _, log, x = await run(ALLOW, finds=(None, ME, None))
    assert log.count("authenticate") == 2
    assert x.identity.access_key == "me"
    assert x.body.authentication is ME


async def test_request_unknown_to_every_authenticator_is_anonymous(run: Any) -> None:
    _, _, x = await run(ALLOW, finds=(None, None))
    assert x.identity is ANONYMOUS


async def test_anonymous_upload_of_parts_is_denied_whatever_authorizers_say(run: Any) -> None:
    assert await run(ALLOW, name="CreateMultipartUpload")
    assert await code_of(run(ALLOW, name="CreateMultipartUpload", finds=())) == "AccessDenied"


async def test_not_implemented_is_told_only_to_clients_with_permission(run: Any) -> None:
    assert await code_of(run(ALLOW, built=False)) == "NotImplemented"
    assert await code_of(run(ABSTAIN, built=False)) == "AccessDenied"


async def test_a_method_that_no_row_has_is_refused_before_anything_is_asked(run: Any) -> None:
    assert await code_of(run(ALLOW, method="PUT")) == "MethodNotAllowed"
    assert run.log == []


async def test_missing_bucket_is_no_such_bucket_for_every_client(run: Any) -> None:
    assert await code_of(run(DENY, path="/none")) == "NoSuchBucket"


async def test_no_such_key_is_told_only_to_clients_that_may_list(run: Any) -> None:
    """Wire trap 51"""
    about = {"path": "/b/k", "scope": Scope.OBJECT, "loads": Load.OBJECT}
    lists = Says(ABSTAIN, [], ListBucket=ALLOW)
    reads = Says(ABSTAIN, [], GetObject=ALLOW)
    assert await code_of(run(lists, **about)) == "NoSuchKey"
    assert await code_of(run(reads, **about)) == "AccessDenied"
    assert await code_of(run(lists, **about, query="versionId=abc")) == "NoSuchVersion"


@pytest.mark.parametrize("expected", ["", "other", "OWNER"])
async def test_another_owner_than_expected_is_denied_before_authorizers_are_asked(
    run: Any, expected: str
) -> None:
    headers = {"x-amz-expected-bucket-owner": expected}
    assert await code_of(run(ALLOW, headers=headers)) == "AccessDenied"
    assert "authorize" not in run.log
    assert await run(ALLOW, headers={"x-amz-expected-bucket-owner": "owner"})


async def test_operation_on_many_keys_is_authorized_for_each_key(run: Any) -> None:
    """Wire trap 36"""
    _, log, _ = await run(DENY, per_key=True)
    assert log == ["authenticate", "load", "handler"]


async def test_a_copy_source_is_found_and_authorized_before_the_handler(run: Any) -> None:
    """Wire trap 34"""
    headers = {"x-amz-copy-source": "b/k"}
    source = Permission(action="s3:ReadSource", right=AclRight.READ, on=Scope.OBJECT)
    votes = Says(ALLOW, [], ListBucket=ABSTAIN)
    assert await code_of(run(votes, headers=headers, source=source)) == "AccessDenied"
    assert await code_of(run(ALLOW, headers=headers, source=source)) == "NoSuchKey"
    assert await code_of(run(ALLOW, headers={"x-amz-copy-source": "none/k"}, source=source)) == "NoSuchBucket"
    assert "handler" not in run.log


async def test_first_exchange_wrapper_is_the_outermost(run: Any) -> None:
    def named(name: str) -> Any:
        async def wrapper(x: Exchange, handler: Handler) -> Reply:
            run.log.append(f"{name} before")
            reply = await handler(x)
            run.log.append(f"{name} after")
            return reply

        return wrapper

    _, log, _ = await run(ALLOW, wrappers=(named("a"), named("b")))
    assert log[3:] == ["a before", "b before", "handler", "b after", "a after"]
    await code_of(run(DENY, wrappers=(named("a"),)))
    assert "a before" not in run.log


async def test_a_wrapper_that_forgets_the_reply_is_an_error_that_names_the_operation(run: Any) -> None:
    async def forgetful(x: Exchange, handler: Handler) -> Any:
        await handler(x)

    with pytest.raises(TypeError, match=r"the handler of \w+, or a wrapper, returned None, not a Reply"):
        await run(ALLOW, wrappers=(forgetful,))


NO_MISTAKE_OF_THE_CLIENT = (Reason.HELD, Reason.RESERVATION_LOST, Reason.NOT_FOR_TESTS)


@pytest.mark.parametrize(
    ("fault", "code", "status"),
    [
        *[(Refused(reason), None, None) for reason in Reason if reason not in NO_MISTAKE_OF_THE_CLIENT],
        (Refused(Reason.HELD), "SlowDown", 503),
        (Refused(Reason.RESERVATION_LOST), "InternalError", 500),
        (Refused(Reason.NOT_FOR_TESTS), "InternalError", 500),
        *[
            (Refused(r), "OperationAborted", 409)
            for r in (Reason.SOURCE_CHANGED, Reason.UPLOAD_CHANGED, Reason.OBJECT_CHANGED)
        ],
        (MetadataBusy(), "SlowDown", 503),
        (Unavailable("x"), "SlowDown", 503),
        (MetadataFull("x"), "InsufficientStorage", 507),
        (OutOfSpace("x"), "InsufficientStorage", 507),
        (AccessRefused("x"), "UpstreamAccessDenied", 403),
        (UploadConflict("x"), "ConditionalRequestConflict", 409),
        (BackendFailed("x"), "InternalError", 500),
        (MetadataUnavailable("x"), "InternalError", 500),
    ],
    ids=repr,
)
def test_every_fault_is_an_error_of_s3(fault: Exception, code: str | None, status: int | None) -> None:
    x = Exchange()
    x.method = "GET"
    x.bucket_name = "b"
    x.key = "k"
    x.query = {}
    x.request_id = "ID"
    x.operation = Operation(name="Op", method="GET", scope=Scope.BUCKET, permission=READ)
    x.services = SimpleNamespace(shared={}, objects=SimpleNamespace(is_watched=False))
    error = s3_error(fault, x)
    if code is None:
        assert 400 <= error.status < 500
    else:
        assert error.code == code
        assert error.status == status
    assert ("retry-after" in error.headers) == (error.status == 503)


def test_remembered_hosts_are_bounded_in_number_and_length() -> None:
    """A client chooses its Host header: 32 KB each would be a lot to remember."""
    resolver = DomainResolver(("localhost",))
    for n in range(3000):
        assert resolver.resolve(f"b{n}.localhost", "/").bucket == f"b{n}"
        assert resolver.resolve(f"{'b' * 1000}{n}.localhost", "/").bucket == f"{'b' * 1000}{n}"
    remembered = resolver._find_bucket_cached.cache_info()
    assert remembered.currsize <= 1024
    assert remembered.misses == 3000
