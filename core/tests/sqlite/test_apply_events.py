"""The state machine stores only the events that a sink will read, each with its own sequence number."""

from dataclasses import replace

from bleepstore.metadata import ObjectProperties
from bleepstore.metadata.commands import (
    EVENT_LEVEL,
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

CREATE_BUCKET = CreateBucket(id="1", at=1, name="b", owner="o", region="r")


def put(key: str) -> CommitObject:
    properties = ObjectProperties(owner="o")
    return CommitObject(
        id=key, at=1, bucket=1, key=key, content=Content(size=0), etag="e", properties=properties
    )


def stored_events(replica: Replica) -> list[tuple[int, str]]:
    """The sequence number and the name of each event."""
    return replica.connection.execute("SELECT seq, name FROM events").fetchall()


def test_events_that_no_sink_will_read_are_not_kept(new_database: NewDatabase) -> None:
    replica = Replica(new_database())

    replica.run([CREATE_BUCKET, put("before the first sink")])
    assert stored_events(replica) == []

    replica.run([FollowEvents(id="2", at=1, sinks=("s",)), put("1"), put("2")])
    assert len(stored_events(replica)) == 2

    replica.run([MoveCursor(id="3", at=1, sink="s", seq=replica.state.seq)])
    assert stored_events(replica) == []

    replica.run([put("3"), FollowEvents(id="4", at=1, sinks=()), put("after the last sink")])
    assert stored_events(replica) == []


def test_new_kinds_of_events_wait_for_the_feature_level(new_database: NewDatabase) -> None:
    """The nodes of a cluster must not differ while it is upgraded."""
    replica = Replica(new_database())
    replica.run([CREATE_BUCKET, FollowEvents(id="3", at=1, sinks=("s",)), put("k")])
    tag = PutObjectDocument(id="4", at=1, bucket=1, key="k", version=None, name="tags", body=b"a=1")

    replica.run([tag])
    assert stored_events(replica) == [(3, "s3:ObjectCreated:Put")]

    replica.run([PutBucketDocument(id="5", at=1, bucket=1, name="notification", body=b"x")])
    replica.run([replace(tag, body=b"a=2")])
    assert replica.state.level == EVENT_LEVEL
    assert stored_events(replica) == [(3, "s3:ObjectCreated:Put"), (6, "s3:ObjectTagging:Put")]


def test_each_event_of_one_command_has_its_own_sequence_number(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run([CREATE_BUCKET, FollowEvents(id="2", at=1, sinks=("s",))])
    command = DeleteObject(id="3", at=1, bucket=1, key="k")

    for _ in range(2):  # after a rollback, the same numbers are used again
        replica.connection.execute("BEGIN")
        replica.state.next()
        for name in ("one", "two", "three"):
            replica.state.event(name, command, 0, "")
        next_seq = replica.state.next()

        assert stored_events(replica) == [(3, "one"), (4, "two"), (5, "three")]
        assert next_seq == 6

        replica.connection.execute("ROLLBACK")
        replica.state.load()
