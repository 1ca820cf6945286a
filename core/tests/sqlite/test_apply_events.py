"""The state machine stores only the events that a sink will read, each with its own sequence number."""

from bleepstore.metadata import (
    ObjectProperties,
)
from bleepstore.metadata.commands import (
    EVENT_LEVEL,
    Command,
    CommitObject,
    Content,
    CreateBucket,
    DeleteObject,
    FollowEvents,
    MoveCursor,
    PutBucketDocument,
    PutObjectDocument,
)

from core.tests.sqlite.random_commands import NewDatabase, Replica


def test_events_that_no_sink_will_read_are_not_kept(new_database: NewDatabase) -> None:
    """Before the first sink, after the last sink, and below all cursors."""
    replica = Replica(new_database())

    def kept() -> int:
        (count,) = replica.connection.execute("SELECT count(*) FROM events").fetchone()
        return int(count)

    def put(key: str) -> Command:
        return CommitObject(
            id=key,
            at=1,
            bucket=1,
            key=key,
            content=Content(size=0),
            etag="e",
            properties=ObjectProperties(owner="o"),
        )

    replica.run([CreateBucket(id="1", at=1, name="b", owner="o", region="r"), put("before")])
    assert kept() == 0
    replica.run([FollowEvents(id="2", at=1, sinks=("s",)), put("1"), put("2")])
    assert kept() == 2
    replica.run([MoveCursor(id="3", at=1, sink="s", seq=replica.state.seq)])
    assert kept() == 0
    replica.run([put("3"), FollowEvents(id="4", at=1, sinks=()), put("after")])
    assert kept() == 0


def test_new_kinds_of_events_wait_for_the_feature_level(new_database: NewDatabase) -> None:
    """The nodes of a cluster must not differ while it is upgraded."""
    replica = Replica(new_database())
    common = {"at": 1, "bucket": 1, "key": "k"}
    put = CommitObject(
        **common, id="2", content=Content(size=0), etag="e", properties=ObjectProperties(owner="o")
    )

    def tag(value: bytes) -> Command:
        return PutObjectDocument(**common, id="4", version=None, name="tags", body=value)

    def kept() -> list[tuple[int, str]]:
        return replica.connection.execute("SELECT seq, name FROM events").fetchall()

    replica.run([CreateBucket(id="1", at=1, name="b", owner="o", region="r")])
    replica.run([FollowEvents(id="3", at=1, sinks=("s",)), put, tag(b"a=1")])
    assert kept() == [(3, "s3:ObjectCreated:Put")]
    replica.run([PutBucketDocument(id="5", at=1, bucket=1, name="notification", body=b"x"), tag(b"a=2")])
    assert replica.state.level == EVENT_LEVEL
    assert kept()[1:] == [(6, "s3:ObjectTagging:Put")]


def test_events_of_one_command_have_sequence_numbers_of_their_own(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run([CreateBucket(id="1", at=1, name="b", owner="o", region="r")])
    replica.run([FollowEvents(id="2", at=1, sinks=("s",))])
    command = DeleteObject(id="3", at=1, bucket=1, key="k")
    for _ in range(2):  # the first transaction is rolled back
        replica.connection.execute("BEGIN")
        replica.state.next()
        for name in ("one", "two", "three"):
            replica.state.event(name, command, 0, "")
        found = replica.connection.execute("SELECT seq, name FROM events").fetchall()
        assert found == [(3, "one"), (4, "two"), (5, "three")]
        assert replica.state.next() == 6
        replica.connection.execute("ROLLBACK")
        replica.state.load()
