"""The state machine applies each entry of a replicated log at most once."""

from typing import NamedTuple

from bleepstore.metadata.commands import Command, DeleteObject

from core.tests.sqlite.random_commands import NewDatabase, Replica


class Entry(NamedTuple):
    writer: str
    number: int
    commands: list[Command]


def content_without_log_state(replica: Replica) -> list[str]:
    log_state = ('INSERT INTO "state"', 'INSERT INTO "log_writers"')
    return [line for line in replica.content() if not line.startswith(log_state)]


def test_repeated_and_late_log_entries_are_skipped(new_database: NewDatabase) -> None:
    expected = Replica(new_database())
    create_bucket, put, *other_commands = expected.follow([])
    delete = DeleteObject(id="d", at=1, bucket=1, key=put.key)
    expected.run([delete])
    entries = [
        Entry(writer="one", number=1, commands=[create_bucket]),
        Entry(writer="one", number=2, commands=[put]),
        # Repeated: its blob would become garbage, and its bytes would be deleted.
        Entry(writer="one", number=2, commands=[put]),
        Entry(writer="two", number=1, commands=other_commands),
        Entry(writer="one", number=4, commands=[delete]),
        # Late: its client gave up long ago.
        Entry(writer="one", number=3, commands=[put]),
        Entry(writer="two", number=2, commands=[]),
    ]

    node = Replica(new_database())
    for index, entry in enumerate(entries, 1):
        node.connection.execute("BEGIN IMMEDIATE")
        if node.state.admit(index, entry.writer, entry.number):
            for command in entry.commands:
                node.state.apply(command)
        node.state.save()
        node.connection.execute("COMMIT")

    assert content_without_log_state(node) == content_without_log_state(expected)
    assert node.connection.execute("SELECT applied_index FROM state").fetchone() == (7,)


def test_applied_index_is_rolled_back_with_its_entry(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    for _ in range(2):  # after the rollback, the same entry is admitted again
        replica.connection.execute("BEGIN IMMEDIATE")
        is_admitted = replica.state.admit(7, "one", 1)
        replica.state.save()
        replica.connection.execute("ROLLBACK")
        replica.state.load()

        assert is_admitted
        assert replica.state.applied == 0
