"""The state machine applies each entry of a replicated log at most once."""

from bleepstore.metadata.commands import DeleteObject

from core.tests.sqlite.random_commands import NewDatabase, Replica


def test_entries_that_a_log_holds_twice_or_too_late_are_skipped(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    script = replica.follow([])
    put = script[1]
    delete = DeleteObject(id="d", at=1, bucket=1, key=script[1].key)
    again = Replica(new_database())
    entries = [
        ("one", 1, script[:1]),
        ("one", 2, [put]),
        ("one", 2, [put]),  # its blob would be garbage, and its bytes be deleted
        ("two", 1, script[2:]),
        ("one", 4, [delete]),
        ("one", 3, [put]),  # its client has given up long ago
        ("two", 2, []),
    ]
    for index, (writer, number, commands) in enumerate(entries, 1):
        again.connection.execute("BEGIN IMMEDIATE")
        if again.state.admit(index, writer, number):
            for command in commands:
                again.state.apply(command)
        again.state.save()
        again.connection.execute("COMMIT")
    replica.run([delete])
    different = ('INSERT INTO "state"', 'INSERT INTO "log_writers"')
    assert [line for line in again.content() if not line.startswith(different)] == [
        line for line in replica.content() if not line.startswith(different)
    ]
    assert again.connection.execute("SELECT applied_index FROM state").fetchone() == (len(entries),)


def test_the_index_is_rolled_back_with_its_entry(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    for _ in range(2):
        replica.connection.execute("BEGIN IMMEDIATE")
        assert replica.state.admit(7, "one", 1)
        replica.state.save()
        replica.connection.execute("ROLLBACK")
        replica.state.load()
        assert replica.state.applied == 0
