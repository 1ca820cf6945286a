"""``POST /unwrap``: asks nodes whether they have a root key, before ``key rotate`` uses it.

The request contains a wrapped data key that protects nothing. The answer is the reason why the node cannot
unwrap it, or an empty text. No root key and no unwrapped key is sent.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import asdict

from bleepstore.exchange import Services
from bleepstore.kms import KeyUnavailable
from bleepstore.metadata.encryption import DataKey, KeyAnswer
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json


def key_routes(services: Services) -> Routes:
    async def unwrap(incoming: Incoming) -> Answer:
        fields, keyring = await incoming.question(), services.objects.keyring
        if keyring is None:
            return as_json("it is a gateway, which has no keys")
        try:
            await keyring.check_key(DataKey(**{**fields, "wrapped": bytes.fromhex(fields["wrapped"])}))
        except KeyUnavailable as fault:
            return as_json(str(fault))
        return as_json("")

    return {("POST", "/unwrap"): unwrap}


async def ask_to_unwrap(client: Client, members: Sequence[Member], key: DataKey) -> Sequence[KeyAnswer]:
    question = {**asdict(key), "wrapped": key.wrapped.hex()}

    async def ask(member: Member) -> KeyAnswer:
        try:
            reason = await client.ask(member, "POST", "/unwrap", question)
        except StorageFault as fault:
            return KeyAnswer(node=member.id, result="silent", reason=str(fault).removeprefix(f"{member}: "))
        return KeyAnswer(node=member.id, result="no" if reason else "yes", reason=reason)

    return await asyncio.gather(*map(ask, members))
