"""``bleepstore key rotate``: begins a new generation of data keys, also while the server runs."""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Sequence
from contextlib import suppress

from bleepstore.config.backup_key import has_target, shared_key_warnings
from bleepstore.exchange import Services
from bleepstore.metadata import DataKey, MetadataBusy
from bleepstore.objects.encryption.keyring import Keyring, root_key_of
from bleepstore.sqlite.damaged_keys import check_data_keys
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    add_json_option,
    print_error,
    print_outcome,
)

MAX_ATTEMPTS = 4
OLD_BACKUPS = "Earlier backups at a URL keep the old keys until they expire."


def configure(parser: ArgumentParser) -> None:
    text = "continue even if the root key is lost: new objects can be written, old ones stay unreadable"
    parser.add_argument("--force", action="store_true", help=text)
    text = "in a cluster: continue even if nodes do not answer; give them the root key before they start"
    parser.add_argument("--skip-silent-nodes", action="store_true", help=text)
    add_json_option(parser)
    parser.set_defaults(writes_with_keys=lambda _: True, needs_kms=True)


def run(options: Namespace) -> int:
    """Run ``bleepstore key rotate``. Raises CommandFailed."""
    return asyncio.run(_run(options))


async def _run(options: Namespace) -> int:
    async with options.open_store(shared=True) as services:
        keyring = keyring_of(services)
        await _check_nodes(services, keyring, skip_silent=options.skip_silent_nodes)
        await check_data_keys(services)  # after it is wrapped, a damaged key would look intact
        count, failed = await _rotate(keyring, force=options.force)
    lines = [f"generation {key.generation} of {key.kms_key or 'SSE-S3'} {reason}" for key, reason in failed]
    facts = {"data_keys": count, "failed": len(failed)}
    notes = [OLD_BACKUPS] if count and has_target(options.settings) else []
    notes += shared_key_warnings(options.settings)
    print_outcome(facts, *(lines or _success(keyring, count)), *notes, as_json=options.json)
    return FOUND if failed else DONE


def _success(keyring: Keyring, count: int) -> Iterator[str]:
    if not count:
        yield "The store has no data keys: nothing is encrypted yet."
        return
    yield "New objects get new data keys. `bleepstore rekey` encrypts existing objects with them."
    if keyring.settings.has_root_key:
        keys = "The data key is" if count == 1 else f"All {count} data keys are"
        yield f"{keys} wrapped with the current keys."


async def _check_nodes(services: Services, keyring: Keyring, *, skip_silent: bool) -> None:
    """Check that all nodes will be able to read objects after the rotation. Raises CommandFailed."""
    metadata = services.metadata
    if not (metadata.replicated and keyring.settings.has_root_key):
        return
    await metadata.current()
    sample = await keyring.sample_key()
    in_use = {root_key_of(key) for key in await metadata.data_keys() if root_key_of(key) or not key.provider}
    is_new = bool(in_use - {root_key_of(sample)})  # otherwise a silent node needs no other key than before
    answers = await metadata.ask_nodes_to_unwrap(sample)

    def nodes(result: str) -> str:
        named = (one for one in answers if one.result == result)
        return ", ".join(f"{one.node} ({one.reason})" if one.reason else one.node for one in named)

    refusals = []
    if lacking := nodes("no"):
        refusals.append(f"these nodes do not have the root key: {lacking}; copy it to them")
    if (silent := nodes("silent")) and is_new and not skip_silent:
        refusals.append(f"these nodes do not answer: {silent}; start them, or add --skip-silent-nodes")
    if refusals:
        raise CommandFailed(f"nothing was rotated: {'; '.join(refusals)}")
    if is_new and silent:
        print_error(f"these nodes do not answer, and need the new root key before they start: {silent}")


async def _rotate(keyring: Keyring, *, force: bool) -> tuple[int, Sequence[tuple[DataKey, str]]]:
    """Rotate, and begin again if a busy server refuses a command that arrives late."""
    for _ in range(MAX_ATTEMPTS - 1):
        with suppress(MetadataBusy):
            return await keyring.rotate(force=force)
    return await keyring.rotate(force=force)


def keyring_of(services: Services) -> Keyring:
    """The keyring of the store. Raises CommandFailed if it has none, or cannot be changed."""
    if services.objects.is_watched:
        raise CommandFailed("this store has no encryption keys: it serves a folder of plain files")
    if services.objects.keyring is None:
        raise CommandFailed(
            "this store has no encryption keys of its own: a gateway leaves encryption to its cloud"
        )
    if services.metadata.read_only:
        raise CommandFailed("the store is read-only: restore the backup first")
    return services.objects.keyring
