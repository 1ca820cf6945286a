"""A stream of events never ends by itself, so it must end with the session or URL that opened it."""

from types import SimpleNamespace

import pytest
from bleepstore.access import Authentication, Identity
from bleepstore.auth.signatures.canonical import ALGORITHM
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.s3.listeners import bucket_listener
from bleepstore.s3.listeners.bucket_listener import BucketListener

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
END = NOW + 10_000
PRESIGNED = {
    **dict.fromkeys(("X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "X-Amz-SignedHeaders"), ""),
    "X-Amz-Date": "20130524T000000Z",
    "X-Amz-Expires": "10",
}


class Clock:
    now = NOW

    def __call__(self) -> int:
        return self.now


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(bucket_listener, "monotonic", lambda: clock() / 1000)
    return clock


@pytest.fixture
def listen(clock, monkeypatch):
    """Creates a listener that is authorized at NOW."""

    async def authorize_again(x):
        x.rights_seq = 1
        if x.identity.expires is not None and x.now >= x.identity.expires:
            raise S3Error("ExpiredToken")

    async def check_scope(listener):
        return

    monkeypatch.setattr(bucket_listener, "authorize_again", authorize_again)
    monkeypatch.setattr(BucketListener, "_check_scope", check_scope)

    async def listen(*, expires=None, query=None):
        x = Exchange()
        x.now = NOW
        x.bucket = None
        x.query = query or {}
        x.authentication = Authentication(identity=Identity(signature=ALGORITHM, expires=expires))
        metadata = SimpleNamespace(iam_seq=1, is_cut_off=False, may_miss_revocations=False)
        x.services = SimpleNamespace(shared={}, metadata=metadata, clock=clock)
        listener = BucketListener(x, "", None)
        await listener._authorize()
        return listener

    return listen


each_limit = pytest.mark.parametrize(
    "limit", [{"expires": END}, {"query": PRESIGNED}], ids=["session", "url"]
)


@each_limit
async def test_idle_listener_is_woken_at_its_expiry(listen, clock, limit):
    listener = await listen(**limit)
    clock.now = END - 1
    assert not listener._may_have_lost_right()
    clock.now = END
    assert listener._may_have_lost_right()


@each_limit
async def test_listener_gets_no_event_after_its_expiry(listen, clock, limit):
    listener = await listen(**limit)
    clock.now = END - 1
    await listener._authorize()
    clock.now = END
    with pytest.raises(S3Error):
        await listener._authorize()


async def test_idle_listener_is_authorized_again_after_thirty_seconds_or_a_change_of_users(listen, clock):
    """A condition on the time in a policy can end its permission, and so can a plugin."""
    listener = await listen()
    clock.now = NOW + 29_000
    assert not listener._may_have_lost_right()
    clock.now = NOW + 30_000
    assert listener._may_have_lost_right()

    await listener._authorize()
    assert not listener._may_have_lost_right()
    listener._x.services.metadata.iam_seq += 1
    assert listener._may_have_lost_right()
