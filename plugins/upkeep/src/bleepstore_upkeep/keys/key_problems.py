"""Finds root keys and key providers with which encrypted objects cannot be read or written.

The check does what a process would do that starts now. A running process may still have the data keys in its
memory, but its next worker has not.

Rotation leaves no data key under an old root key, except ``key rotate --force``. So a root key that only
older generations need is usually lost, and the operator can acknowledge that.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from bleepstore.kms import KeyUnavailable, UnknownKey
from bleepstore.metadata import DataKey
from bleepstore.objects.encryption.keyring import DamagedKey, Keyring, root_key_of
from bleepstore.objects.encryption.root_keys import LOCAL, LocalProvider
from bleepstore.problems import Problem, Problems

PROBE_INTERVAL = 30.0
"""Seconds for which a good answer of a key service is valid. Services charge for calls, and audit them."""
PROBE_WAIT = 2.0
"""Seconds for which a check waits for a key service. A later check gets a slower answer."""
RETRY_DELAY = 0.5
"""Seconds before a failed call is repeated. One failure is not a problem."""
LOST = "root-key-lost"
_PROBE = "provider"


class KeyCheck:
    def __init__(self, keyring: Keyring, problems: Problems, directory: Path | None) -> None:
        self._keyring = keyring
        self._problems = problems
        self._note = None if directory is None else directory / "status" / "lost-root-keys"
        """The fingerprints that were recorded as lost. Without it, an acknowledged loss would return."""
        self._lost = ""
        with contextlib.suppress(OSError, ValueError):
            self._lost = "" if self._note is None else self._note.read_text(encoding="ascii")
        self._provider_fault = ""

    async def find(self, keys: Sequence[DataKey]) -> Sequence[Problem]:
        """Find the problems of root keys and providers. ``keys`` has all data keys of the store."""
        keys = [key for key in keys if not isinstance(key, DamagedKey)]  # they are a problem of their own
        newest = list({key.kms_key: key for key in keys}.values())
        missing, found = await missing_root_keys(self._keyring, keys), []
        needed = (missing[root_key_of(key)] for key in newest if root_key_of(key) in missing)
        if fault := self._configuration_fault() or next(needed, ""):
            found.append(_root_key_problem(fault, is_needed=any(key.provider == LOCAL for key in keys)))
        else:
            self._record_lost(keys, missing)
        if fault := await self._last_provider_fault(newest):
            found.append(_provider_problem(fault))
        return found

    # --- root keys in a file or a setting -----------------------------------------------------------------

    def _configuration_fault(self) -> str:
        settings = self._keyring.settings
        if settings.root_key_file or settings.root_key:
            try:
                LocalProvider(settings).keys()
            except KeyUnavailable as fault:
                return str(fault)
        return ""

    def _record_lost(self, keys: Sequence[DataKey], missing: Mapping[str, str]) -> None:
        lost = " ".join(sorted(missing))
        if not missing:
            self._problems.resolve(LOST)
        elif not missing.keys() <= set(self._lost.split()):
            self._problems.record(_lost_problem(sum(root_key_of(key) in missing for key in keys)))
        if lost != self._lost and self._note is not None:
            with contextlib.suppress(OSError):  # then the loss is reported again after a restart
                self._note.write_text(lost, encoding="ascii")
        self._lost = lost

    # --- key services -------------------------------------------------------------------------------------

    async def _last_provider_fault(self, newest: Sequence[DataKey]) -> str:
        probes = self._keyring.probes
        fault = probes.get(_PROBE)
        if fault is None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(PROBE_WAIT):
                    fault = await probes.load(_PROBE, partial(self._probe_twice, newest), PROBE_INTERVAL)
        if fault is not None:
            self._provider_fault = fault
        if fault:
            probes.forget(_PROBE)  # the next check sees the remedy
        return self._provider_fault

    async def _probe_twice(self, newest: Sequence[DataKey]) -> str:
        try:
            with contextlib.suppress(KeyUnavailable):
                await probe_provider(self._keyring, newest)
                return ""
            await asyncio.sleep(RETRY_DELAY)
            await probe_provider(self._keyring, newest)
        except KeyUnavailable as fault:
            return str(fault)
        return ""


async def missing_root_keys(keyring: Keyring, keys: Sequence[DataKey]) -> dict[str, str]:
    """The reasons by fingerprint. One data key is unwrapped for each root key."""
    missing = {}
    for fingerprint, key in {root_key_of(key): key for key in keys if key.provider == LOCAL}.items():
        try:
            await keyring.check_key(key)
        except KeyUnavailable as fault:
            missing[fingerprint] = str(fault)
    return missing


async def probe_provider(keyring: Keyring, newest: Sequence[DataKey]) -> None:
    """Try the root key and the default key, or else the service. Raises KeyUnavailable.

    Other KMS keys are not a problem: their owners disable or delete them to make objects unreadable.
    """
    settings = keyring.settings
    remote = [key for key in newest if key.provider not in ("", LOCAL)]
    names = () if settings.kms == LOCAL else filter(None, {settings.root_kms_key, settings.kms_key})
    arns = [await keyring.provider(settings.kms).describe(name) for name in names]
    needed = {key.provider_key: key for key in remote if root_key_of(key) or key.provider_key in arns}
    for key in needed.values():
        await keyring.check_key(key)
    if remote and not (arns or needed):
        with contextlib.suppress(UnknownKey):
            await keyring.provider(remote[-1].provider).describe(remote[-1].provider_key)


def _root_key_problem(fault: str, *, is_needed: bool) -> Problem:
    if is_needed:
        remedy = (
            "Restore the current root key from your copy, or in a cluster from another node. Restart only if "
            "you change the setting, not the file. If the key is lost, create a new one and run `bleepstore "
            "key rotate DIR --force`: the old objects then stay unreadable."
        )
    else:
        remedy = (
            "Correct the file or the setting. No object needs this key yet, so `bleepstore key create FILE` "
            "can create a new one. All nodes of a cluster need the same key."
        )
    text = f"The root key is not usable, so reads and writes of encrypted objects fail with 500 ({fault})."
    return Problem(kind="root-key", severity="critical", text=text, remedy=remedy, fails_requests=True)


def _lost_problem(count: int) -> Problem:
    return Problem(
        kind=LOST,
        severity="critical",
        text=f"An earlier root key is missing, so objects encrypted with {count} of the data keys cannot be "
        "read.",
        remedy="Add the earlier key as the last line of encryption.root_key_file, and run `bleepstore key "
        f"rotate DIR`. If it is lost, run `bleepstore status --acknowledge {LOST}`.",
        is_loss=True,
    )


def _provider_problem(fault: str) -> Problem:
    return Problem(
        kind="key-provider",
        severity="critical",
        text=f"The key provider is not usable, so requests that need its keys fail with 500 ({fault}).",
        remedy="Start or unseal the service, or correct its address, the credentials or the key named in the "
        "error. Restart only if you change a setting.",
        fails_requests=True,
    )
