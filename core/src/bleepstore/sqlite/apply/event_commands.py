"""FollowEvents, MoveCursor and DropEvents, which decide which events are stored and for how long."""

from __future__ import annotations

from bleepstore.metadata import commands as c
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.sqlite.apply.transaction import Transaction


def follow_events(transaction: Transaction, command: c.FollowEvents) -> None:
    db = transaction.connection
    transaction.next()
    known = {name for (name,) in db.execute("SELECT name FROM sinks")}
    for name in sorted(set(command.sinks) - known):
        db.execute("INSERT INTO sinks (name, cursor) VALUES (?, ?)", (name, transaction.seq))
    for name in sorted(known - set(command.sinks)):
        db.execute("DELETE FROM sinks WHERE name = ?", (name,))
    db.execute("UPDATE sinks SET only_followed = 0")
    db.executemany(
        "UPDATE sinks SET only_followed = 1 WHERE name = ?", [(name,) for name in command.followers]
    )
    transaction.load_sinks()
    _trim_events(transaction)


def move_cursor(transaction: Transaction, command: c.MoveCursor) -> None:
    transaction.next()
    transaction.connection.execute(
        "UPDATE sinks SET cursor = max(cursor, ?) WHERE name = ?", (command.seq, command.sink)
    )
    _trim_events(transaction)


def drop_events(transaction: Transaction, command: DropEvents) -> None:
    transaction.next()
    transaction.connection.executemany("DELETE FROM events WHERE seq = ?", [(seq,) for seq in command.seqs])
    _trim_events(transaction)


def _trim_events(transaction: Transaction) -> None:
    transaction.connection.execute(
        "DELETE FROM events WHERE seq <= (SELECT coalesce(min(cursor), ?) FROM sinks)", (transaction.seq,)
    )
    transaction.connection.execute(
        "DELETE FROM notified_buckets WHERE until < (SELECT coalesce(min(seq), ?) FROM events)",
        (transaction.seq,),
    )
