"""Encrypts and decrypts the values of annotations. They have the key of their object."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING

from bleepstore.metadata import Encryption, ObjectRecord
from bleepstore.metadata.encryption import blob_key
from bleepstore.metadata.object_annotations import Annotation, RekeyAnnotation

if TYPE_CHECKING:
    from bleepstore.objects.store import ObjectStore


async def encrypt_value(
    objects: ObjectStore, annotation: Annotation, text: bytes, encryption: Encryption | None
) -> tuple[Annotation, bytes]:
    """The record and the stored bytes of a value. ``annotation.blob`` must be a new name."""
    key = await objects.annotation_key(encryption)
    if key is None:
        return replace(annotation, encryption=None), text
    return replace(annotation, encryption=encryption), key.cipher(annotation.blob).encrypt_all(text)


async def decrypt_value(objects: ObjectStore, annotation: Annotation, data: bytes) -> bytes:
    """The plain bytes of a value. Raises KeyUnavailable, Damaged."""
    key = await objects.annotation_key(annotation.encryption)
    return data if key is None else key.cipher(annotation.blob).decrypt_all(data)


async def rekey_annotations(
    objects: ObjectStore, version: ObjectRecord, encryption: Encryption | None, new_id: Callable[[], str]
) -> None:
    """Write each annotation of a version again that has another key than ``encryption``, one at a time."""
    reads = objects.metadata.annotation_reads
    if reads is None:
        return
    for listed in await reads.page(version):
        if blob_key(listed.encryption) == blob_key(encryption):
            continue
        stored = await reads.get(version, listed.name)
        if stored is None:
            continue
        old, text = stored[0], await decrypt_value(objects, *stored)
        new, data = await encrypt_value(objects, replace(old, blob=new_id()), text, encryption)
        await objects.metadata.apply(
            RekeyAnnotation(
                id=new_id(),
                at=old.modified,  # it changes no date
                bucket=version.bucket,
                key=version.key,
                seq=version.seq,
                annotation=new,
                data=data,
                replaces=old.blob,
            )
        )
