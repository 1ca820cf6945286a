"""The state of the encryption keys in the admin API. These calls change nothing and return no key."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json
from bleepstore.kms import KeyUnavailable
from bleepstore.metadata import DataKey
from bleepstore.objects.encryption.keyring import Keyring, root_key_of

from bleepstore_upkeep.keys.key_problems import missing_root_keys, probe_provider
from bleepstore_upkeep.keys.outdated_versions import OutdatedVersions, Position

CHECK_TIMEOUT = 5.0
"""Seconds for the answers of a key service."""
MAX_SERIES = 100


def _keyring(call: Call) -> Keyring:
    keyring = call.services.objects.keyring
    if call.services.objects.is_watched:
        raise AdminError(
            "NotImplemented", "This server has no encryption keys. It serves a folder of plain files."
        )
    if keyring is None:
        raise AdminError(
            "NotImplemented", "This server has no encryption keys. A gateway leaves encryption to its cloud."
        )
    return keyring


async def get_encryption(call: Call) -> Json:
    """GetEncryption: in a cluster, the configuration and the check come from the node that answers."""
    keyring, keys = _keyring(call), await call.services.metadata.data_keys()
    settings = keyring.settings
    series = Counter(key.kms_key for key in keys)
    local_source = "file" if settings.root_key_file else "setting" if settings.root_key else None
    should_check = call.number("check", 0, minimum=0, maximum=1)
    return {
        "node": call.services.metadata.node or None,
        "root_key": "provider" if settings.root_kms_key else local_source,
        "root_key_name": settings.root_kms_key or str(settings.root_key_file or "") or None,
        "kms": settings.kms,
        "encrypts_all": call.services.objects.encrypts_all,
        "encrypted_at_rest": call.services.settings.storage.encrypted_at_rest,
        "refused_algorithms": await keyring.requirement.refused_algorithms(),
        "data_keys": len(keys),
        "unwrapped_data_keys": sum(not key.provider for key in keys),
        "series": [
            {"kms_key": name or None, "data_keys": count}
            for name, count in sorted(series.items())[:MAX_SERIES]
        ],
        "check": await _check(keyring, keys) if should_check else None,
    }


async def _check(keyring: Keyring, keys: Sequence[DataKey]) -> Json:
    """Use the keys as a process would that starts now."""
    missing, fault, outdated = await missing_root_keys(keyring, keys), None, 0
    readable = [key for key in keys if root_key_of(key) and root_key_of(key) not in missing]
    try:
        async with asyncio.timeout(CHECK_TIMEOUT):
            await keyring.check()
            await probe_provider(keyring, list({key.kms_key: key for key in keys}.values()))
            if readable:
                present = root_key_of(await keyring.sample_key())
                outdated = sum(root_key_of(key) != present for key in readable)
    except KeyUnavailable as error:
        fault = str(error)
    except TimeoutError:
        fault = f"the key provider did not answer in {CHECK_TIMEOUT:g} s"
    return {
        "fault": fault,
        "under_earlier_root_key": outdated,
        "under_missing_root_key": sum(root_key_of(key) in missing for key in keys),
    }


async def count_outdated_versions(call: Call) -> Json:
    """CountOutdatedVersions: the next part of the store."""
    _keyring(call)
    seq = call.number("seq", 0, minimum=0, maximum=2**62)
    versions = OutdatedVersions(call.services, await call.services.metadata.data_keys())
    after = await versions.count(Position(call.query.get("bucket", ""), call.query.get("key", ""), seq))
    return {"counts": versions.counts, "after": None if after is None else after._asdict()}


CALLS = (
    CallSpec(
        name="GetEncryption", method="GET", path="/encryption", handler=get_encryption, query=("check",)
    ),
    CallSpec(
        name="CountOutdatedVersions",
        method="GET",
        path="/encryption/outdated",
        handler=count_outdated_versions,
        query=Position._fields,
    ),
)
