"""An operator who reads ``status``, and runs the commands that it prints."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

from tests.faults.backups.year.watched_store import WatchedStore

MAX_ATTEMPTS = 60
"""One damaged file can affect all backups, and each attempt may remove only one of them."""


def printed(text: str, *words: str) -> list[str]:
    """The arguments of the first command in a text that has these words, or an empty list."""
    for command in re.findall(r"`\S*bleepstore ([^`]+)`", text):
        if {*words} <= {*(arguments := shlex.split(command))}:
            return arguments
    return []


def remedies(store: WatchedStore) -> str:
    return " ".join(f"{problem.text} {problem.remedy}" for problem in store.problems())


def recover(store: WatchedStore) -> None:
    """Follow the remedies until ``status`` is green. The cause of the problems has ended."""
    for _ in range(MAX_ATTEMPTS):
        if not (text := remedies(store)):
            return
        if words := printed(text, "backups", "remove"):
            _remove(store, words)
        elif words := printed(text, "backups", "check", "--number"):
            store.command(*words, status=1)
            numbers = {int(words[words.index("--number") + 1]), *store.lacking_files()}
            _remove(store, ["backups", "remove", *map(str, numbers), "--config", str(store.configure())])
        if words := printed(text.partition("Fix the cause")[2], "backups", "check"):
            store.command(*words, status=None)
        store.make_backup()
    assert not remedies(store), "the remedies do not end the problems"


def _remove(store: WatchedStore, words: list[str]) -> None:
    numbers = set[int]()
    for first, _, last in (word.partition("-") for word in words if re.fullmatch(r"\d+(-\d+)?", word)):
        numbers.update(range(int(first), int(last or first) + 1))
    intact = [one.number for one in store.promises.kept() if not store.has_changed(one)]
    assert numbers.isdisjoint(intact), f"the remedy removes intact backups: {words}"
    store.command(*words, "--yes")
    store.promises.give_up(numbers)


def take_over(store: WatchedStore) -> None:
    """The store may continue the backups only after the command that its refusal names."""
    words = printed(store.make_backup(), "backup", "--take-over")
    assert words
    store.make_backup(words)


def restore_newer_data(store: WatchedStore) -> Path:
    """After a rollback, run the restore that the refusal names. Returns the new data directory."""
    words = printed(store.make_backup(), "restore")
    assert words
    store.command(*words)
    return Path(words[1])
