"""The order in which a request is decided: nothing runs, and no body is read, before it is allowed."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, NamedTuple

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


class FakeMetadata:
    """Metadata of one bucket without objects. It logs its calls."""

    replicated = strong = is_cut_off = may_miss_revocations = False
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


class FixedAuthorizer(Authorizer):
    """Returns ``decision``, unless ``by_action`` has another one for the action."""

    def __init__(self, decision: Decision, log: list[str], **by_action: Decision) -> None:
        self._decision = decision
        self._log = log
        self._by_action = by_action

    async def authorize(self, access: Access) -> Decision:
        self._log.append("authorize")
        return self._by_action.get(access.permission.action.removeprefix("s3:"), self._decision)


class FixedAuthenticator(Authenticator):
    """Returns the same result for every request."""

    def __init__(self, authentication: Authentication | None, log: list[str]) -> None:
        self._authentication = authentication
        self._log = log

    async def authenticate(self, x: Exchange) -> Authentication | None:
        self._log.append("authenticate")
        return self._authentication


class UnreadableBody:
    """A body without methods to read it."""

    def authenticated(self, authentication: Authentication) -> None:
        self.authentication = authentication


ALLOW = Decision.ALLOW
DENY = Decision.DENY
ABSTAIN = Decision.ABSTAIN


class Result(NamedTuple):
    reply: Reply
    steps: list[str]
    exchange: Exchange


@pytest.fixture
def run(services: Any) -> Any:
    """Send one request through a pipeline that has one operation.

    Each vote becomes an authorizer. Unknown keywords are fields of the operation. If the request raises,
    its steps are in ``run.log``.
    """
    log: list[str] = []

    async def answer(
        *votes: Authorizer | Decision,
        authentications: tuple[Authentication | None, ...] = (ME,),
        method: str = "GET",
        operation_method: str = "GET",
        path: str = "/b",
        query: str = "",
        headers: dict[str, str] | None = None,
        wrappers: tuple[Any, ...] = (),
        implemented: bool = True,
        **row: Any,
    ) -> Result:
        log.clear()

        async def handler(x: Exchange) -> Reply:
            log.append("handler")
            return Reply()

        fields = {"name": "Op", "method": operation_method, "scope": Scope.BUCKET, "permission": READ, **row}
        table = OperationTable([Operation(**fields, handler=handler if implemented else None)])
        test_services = replace(
            services(Settings()),
            metadata=FakeMetadata(log),
            authenticators=tuple(
                FixedAuthenticator(authentication, log) for authentication in authentications
            ),
            authorizers=tuple(
                vote if isinstance(vote, Authorizer) else FixedAuthorizer(vote, log) for vote in votes
            ),
        )
        x = Exchange()
        x.services = test_services
        x.method = method
        x.raw_path = path
        x.raw_query = query
        x.query = parse_query(query)
        x.headers = headers or {}
        x.host = "localhost"
        x.body = UnreadableBody()  # type: ignore[assignment]  # a stub
        x.bucket = x.object = x.upload = x.source = None
        pipeline = Pipeline(test_services, table, Addressing(("localhost",)), wrappers)
        reply = await pipeline.answer(x)
        return Result(reply, log, x)

    answer.log = log  # type: ignore[attr-defined]  # a function attribute
    return answer


async def error_code(coroutine: Any) -> str:
    with pytest.raises(S3Error) as caught:
        await coroutine
    return caught.value.code


async def test_authorizer_gets_an_access_with_all_fields(run: Any) -> None:
    accesses = []

    class Recording(Authorizer):
        async def authorize(self, access: Access) -> Decision:
            accesses.append(access)
            return ALLOW

    result = await run(Recording())
    assert accesses == [
        Access(identity=ME.identity, permission=READ, bucket=BUCKET, exchange=result.exchange)
    ]


async def test_request_is_authenticated_loaded_authorized_and_run(run: Any) -> None:
    result = await run(ALLOW)
    assert result.steps == ["authenticate", "load", "authorize", "handler"]
    assert result.exchange.bucket == BUCKET
    assert result.exchange.identity.access_key == "me"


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
        ((ALLOW, False), False),  # a plugin may return such values by mistake
        ((None, ALLOW), False),
        ((True,), False),
    ],
)
async def test_deny_wins_over_allow_and_abstaining_denies(run: Any, votes: Any, allows: bool) -> None:
    if allows:
        result = await run(*votes)
        assert result.steps[-1] == "handler"
    else:
        assert await error_code(run(*votes)) == "AccessDenied"
        assert "handler" not in run.log


@pytest.mark.parametrize(
    ("replicated", "strong", "header", "first_steps"),
    [
        pytest.param(True, False, "strong", ["current"], id="strong by header"),
        pytest.param(True, True, "", ["current"], id="strong by setting"),
        pytest.param(True, False, "", [], id="not strong"),
        pytest.param(False, False, "strong", [], id="no cluster"),
    ],
)
async def test_strong_read_of_a_cluster_waits_for_its_node(
    run: Any,
    monkeypatch: pytest.MonkeyPatch,
    replicated: bool,
    strong: bool,
    header: str,
    first_steps: list[str],
) -> None:
    monkeypatch.setattr(FakeMetadata, "replicated", replicated)
    monkeypatch.setattr(FakeMetadata, "strong", strong)

    result = await run(ALLOW, headers={"x-bleepstore-consistency": header})

    # The wait comes first. Otherwise a node that lags would accept an access key that was deleted.
    assert result.steps == [*first_steps, "authenticate", "load", "authorize", "handler"]


async def test_consistent_read_of_tigris_is_a_strong_read(run: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(FakeMetadata, "replicated", True)
    monkeypatch.setattr("bleepstore.s3.pipeline.may_be_foreign", lambda x: False)
    result = await run(ALLOW, headers={"x-tigris-consistent": "true"})
    assert result.steps[:2] == ["current", "authenticate"]


@pytest.mark.parametrize(
    ("code", "code_when_cut_off"),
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
async def test_cut_off_node_answers_503_instead_of_errors_that_may_be_outdated(
    run: Any, monkeypatch: pytest.MonkeyPatch, code: str, code_when_cut_off: str
) -> None:
    async def refusing(x: Exchange, handler: Handler) -> Reply:
        raise S3Error(code)

    monkeypatch.setattr(FakeMetadata, "replicated", True)
    assert await error_code(run(ALLOW, wrappers=(refusing,))) == code

    monkeypatch.setattr(FakeMetadata, "is_cut_off", True)
    assert await error_code(run(ALLOW, wrappers=(refusing,))) == code_when_cut_off


async def test_node_without_contact_to_the_others_reads_but_does_not_list(
    run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(FakeMetadata, "replicated", True)
    assert await run(ALLOW, name="ListObjectsV2")

    monkeypatch.setattr(FakeMetadata, "is_cut_off", True)
    assert await run(ALLOW, name="GetObject")
    assert await error_code(run(ALLOW, name="ListObjectsV2")) == "ServiceUnavailable"


@pytest.mark.parametrize("name", ["GetBucketVersioning", "GetBucketAcl", "GetObjectTagging"])
async def test_node_without_contact_returns_no_configuration_that_may_lack_entries(
    run: Any, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setattr(FakeMetadata, "replicated", True)
    monkeypatch.setattr(FakeMetadata, "is_cut_off", True)
    assert await error_code(run(ALLOW, name=name)) == "ServiceUnavailable"
    assert await run(ALLOW, name="GetBucketLocation")


async def test_listing_is_refused_if_the_node_catches_up_while_it_is_read(
    run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def catching_up(x: Exchange, handler: Handler) -> Reply:
        reply = await handler(x)
        monkeypatch.setattr(FakeMetadata, "is_cut_off", False)
        return reply

    monkeypatch.setattr(FakeMetadata, "replicated", True)
    monkeypatch.setattr(FakeMetadata, "is_cut_off", True)
    assert await error_code(run(ALLOW, name="ListObjectsV2", wrappers=(catching_up,))) == "ServiceUnavailable"


@pytest.mark.parametrize(("is_cut_off", "expected"), [(False, None), (True, "close")])
async def test_node_without_contact_closes_connections_after_its_reply(
    run: Any, monkeypatch: pytest.MonkeyPatch, is_cut_off: bool, expected: str | None
) -> None:
    monkeypatch.setattr(FakeMetadata, "replicated", True)
    monkeypatch.setattr(FakeMetadata, "is_cut_off", is_cut_off)

    result = await run(ALLOW)
    assert result.reply.headers.get("connection") == expected

    with pytest.raises(S3Error) as caught:
        await run(DENY)
    assert caught.value.headers.get("connection") == expected


@pytest.mark.parametrize(
    ("method", "has_lease", "is_query", "first_step"),
    [
        pytest.param("PUT", False, False, "current", id="PUT without lease"),
        pytest.param("POST", False, False, "current", id="POST without lease"),
        pytest.param("DELETE", False, False, "current", id="DELETE without lease"),
        pytest.param("PUT", True, False, "authenticate", id="PUT with lease"),
        pytest.param("GET", False, False, "authenticate", id="GET without lease"),
        pytest.param("POST", False, True, "authenticate", id="query without lease"),
    ],
)
async def test_node_without_lease_catches_up_before_it_checks_a_write(
    run: Any, monkeypatch: pytest.MonkeyPatch, method: str, has_lease: bool, is_query: bool, first_step: str
) -> None:
    monkeypatch.setattr(FakeMetadata, "replicated", True)
    monkeypatch.setattr(FakeMetadata, "has_lease", has_lease)
    row = {"scope": Scope.OBJECT, "loads": Load.OBJECT, "queries_object": is_query}

    code = await error_code(run(ALLOW, method=method, operation_method=method, path="/none/k", **row))

    assert code == "NoSuchBucket"
    assert run.log[0] == first_step


@pytest.mark.parametrize("fault", [MetadataBusy, MetadataUnavailable])
async def test_node_that_cannot_catch_up_refuses_a_write_with_503(
    run: Any, monkeypatch: pytest.MonkeyPatch, fault: type[Exception]
) -> None:
    async def fail(_: FakeMetadata) -> None:
        raise fault("the log does not answer")

    monkeypatch.setattr(FakeMetadata, "replicated", True)
    monkeypatch.setattr(FakeMetadata, "has_lease", False)
    monkeypatch.setattr(FakeMetadata, "current", fail)
    put = {"method": "PUT", "operation_method": "PUT"}

    assert await error_code(run(ALLOW, path="/none", **put)) == "ServiceUnavailable"
    assert await error_code(run(DENY, **put)) == "ServiceUnavailable"
    assert await error_code(run(ALLOW, path="/none")) == "NoSuchBucket"


@pytest.mark.parametrize(
    ("name", "has_lease", "log_answers", "code", "waits"),
    [
        pytest.param("TagUser", False, False, "SlowDown", True, id="write that cannot catch up"),
        pytest.param("TagUser", False, True, "NoSuchKey", True, id="write that catches up"),
        pytest.param("TagUser", True, False, "NoSuchKey", False, id="write with lease"),
        pytest.param("GetUser", False, False, "NoSuchKey", False, id="read without lease"),
    ],
)
async def test_write_to_another_api_without_lease_catches_up_or_fails(
    services: Any,
    monkeypatch: pytest.MonkeyPatch,
    name: str,
    has_lease: bool,
    log_answers: bool,
    code: str,
    waits: bool,
) -> None:
    attempts: list[str] = []

    async def current(_: FakeMetadata) -> None:
        attempts.append("current")
        if not log_answers:
            await asyncio.Event().wait()

    monkeypatch.setattr(FakeMetadata, "current", current)
    monkeypatch.setattr("bleepstore.http.entrance.SHORT_WAIT", 0.01)

    async def refuse(x: Exchange) -> Reply:
        raise S3Error("NoSuchKey")

    class Api(Service):
        async def find(self, x: Exchange) -> Operation:
            return Operation(name=name, method="POST", scope=Scope.SERVICE, permission=READ, handler=refuse)

        def error(self, fault: Exception, x: Exchange) -> S3Error:
            return fault if isinstance(fault, S3Error) else S3Error("SlowDown")

    x = Exchange()
    metadata = FakeMetadata([])
    metadata.has_lease = has_lease
    x.services = replace(services(Settings()), metadata=metadata, authenticators=())
    x.method = "POST"
    x.headers = {}
    x.body = UnreadableBody()

    assert await error_code(Api().answer(x)) == code
    assert bool(attempts) == waits


async def test_first_authenticator_with_a_result_decides(run: Any) -> None:
    result = await run(ALLOW, authentications=(None, ME, None))
    assert result.steps.count("authenticate") == 2
    assert result.exchange.identity.access_key == "me"
    assert result.exchange.body.authentication is ME


async def test_request_unknown_to_every_authenticator_is_anonymous(run: Any) -> None:
    result = await run(ALLOW, authentications=(None, None))
    assert result.exchange.identity is ANONYMOUS


async def test_anonymous_upload_of_parts_is_denied_whatever_authorizers_say(run: Any) -> None:
    assert await run(ALLOW, name="CreateMultipartUpload")
    assert await error_code(run(ALLOW, name="CreateMultipartUpload", authentications=())) == "AccessDenied"


async def test_not_implemented_is_told_only_to_clients_with_permission(run: Any) -> None:
    assert await error_code(run(ALLOW, implemented=False)) == "NotImplemented"
    assert await error_code(run(ABSTAIN, implemented=False)) == "AccessDenied"


async def test_method_without_an_operation_is_refused_before_authentication(run: Any) -> None:
    assert await error_code(run(ALLOW, method="PUT")) == "MethodNotAllowed"
    assert run.log == []


async def test_missing_bucket_is_no_such_bucket_for_every_client(run: Any) -> None:
    assert await error_code(run(DENY, path="/none")) == "NoSuchBucket"


async def test_no_such_key_is_told_only_to_clients_that_may_list(run: Any) -> None:
    """Wire trap 51"""
    on_object = {"path": "/b/k", "scope": Scope.OBJECT, "loads": Load.OBJECT}
    may_list = FixedAuthorizer(ABSTAIN, [], ListBucket=ALLOW)
    may_read = FixedAuthorizer(ABSTAIN, [], GetObject=ALLOW)

    assert await error_code(run(may_list, **on_object)) == "NoSuchKey"
    assert await error_code(run(may_read, **on_object)) == "AccessDenied"
    assert await error_code(run(may_list, **on_object, query="versionId=abc")) == "NoSuchVersion"


@pytest.mark.parametrize("expected", ["", "other", "OWNER"])
async def test_unexpected_bucket_owner_is_denied_before_authorizers_are_asked(
    run: Any, expected: str
) -> None:
    headers = {"x-amz-expected-bucket-owner": expected}
    assert await error_code(run(ALLOW, headers=headers)) == "AccessDenied"
    assert "authorize" not in run.log
    assert await run(ALLOW, headers={"x-amz-expected-bucket-owner": "owner"})


async def test_operation_on_many_keys_is_authorized_for_each_key(run: Any) -> None:
    """Wire trap 36"""
    result = await run(DENY, per_key=True)
    assert result.steps == ["authenticate", "load", "handler"]


async def test_copy_source_is_loaded_and_authorized_before_the_handler(run: Any) -> None:
    """Wire trap 34"""
    headers = {"x-amz-copy-source": "b/k"}
    source = Permission(action="s3:ReadSource", right=AclRight.READ, on=Scope.OBJECT)
    may_not_list = FixedAuthorizer(ALLOW, [], ListBucket=ABSTAIN)

    assert await error_code(run(may_not_list, headers=headers, source=source)) == "AccessDenied"
    assert await error_code(run(ALLOW, headers=headers, source=source)) == "NoSuchKey"
    assert (
        await error_code(run(ALLOW, headers={"x-amz-copy-source": "none/k"}, source=source)) == "NoSuchBucket"
    )
    assert "handler" not in run.log


async def test_first_exchange_wrapper_is_the_outermost(run: Any) -> None:
    def named(name: str) -> Any:
        async def wrapper(x: Exchange, handler: Handler) -> Reply:
            run.log.append(f"{name} before")
            reply = await handler(x)
            run.log.append(f"{name} after")
            return reply

        return wrapper

    result = await run(ALLOW, wrappers=(named("a"), named("b")))
    assert result.steps[3:] == ["a before", "b before", "handler", "b after", "a after"]

    await error_code(run(DENY, wrappers=(named("a"),)))
    assert "a before" not in run.log


async def test_wrapper_without_a_reply_raises_an_error_that_names_the_operation(run: Any) -> None:
    async def forgetful(x: Exchange, handler: Handler) -> Any:
        await handler(x)

    with pytest.raises(TypeError, match=r"GetThing.*None"):
        await run(ALLOW, name="GetThing", wrappers=(forgetful,))


SERVER_SIDE_REASONS = (Reason.HELD, Reason.RESERVATION_LOST, Reason.NOT_FOR_TESTS)


@pytest.mark.parametrize(
    ("fault", "code", "status"),
    [
        *[(Refused(reason), None, None) for reason in Reason if reason not in SERVER_SIDE_REASONS],
        (Refused(Reason.HELD), "SlowDown", 503),
        (Refused(Reason.RESERVATION_LOST), "InternalError", 500),
        (Refused(Reason.NOT_FOR_TESTS), "InternalError", 500),
        (Refused(Reason.SOURCE_CHANGED), "OperationAborted", 409),
        (Refused(Reason.UPLOAD_CHANGED), "OperationAborted", 409),
        (Refused(Reason.OBJECT_CHANGED), "OperationAborted", 409),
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
    """If ``code`` is None, any client error is correct."""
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
    """A client chooses its Host header, which can have 32 KB. Long hosts must not be cached."""
    resolver = DomainResolver(("localhost",))
    for number in range(3000):
        short_name = f"b{number}"
        long_name = "b" * 1000 + str(number)
        assert resolver.resolve(f"{short_name}.localhost", "/").bucket == short_name
        assert resolver.resolve(f"{long_name}.localhost", "/").bucket == long_name

    remembered = resolver._find_bucket_cached.cache_info()
    assert remembered.currsize <= 1024
    assert remembered.misses == 3000
