"""The default encryption of new objects, and the keys that the server has for it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketEncryption.html
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections.documents import (
    ENCRYPTION,
    child,
    is_true,
    read_element,
    remove_children,
    texts,
    write_element,
)
from bleepstore_console.sections.form_values import invalid, text
from bleepstore_console.sections.present_value import PresentValue, or_unknown
from bleepstore_console.sections.store_facts import StoreFacts, server_setting

DEFAULT = "ApplyServerSideEncryptionByDefault"
SSE_S3 = "AES256"
ALGORITHMS = ("", SSE_S3, "aws:kms", "aws:kms:dsse")
NAMES = {SSE_S3: "SSE-S3", "aws:kms": "SSE-KMS", "aws:kms:dsse": "DSSE-KMS"}
NO_ANSWER = (400, 403, 404, 405, 501)


class ServerKeys(NamedTuple):
    """What administrators can learn about the keys of the server."""

    has_root_key: bool
    has_key_service: bool
    is_disk_encrypted: bool
    fault: str
    """Why the keys cannot be used now."""
    kms_keys: list[str]
    """The names in the configuration. The provider can have others."""
    refused: str
    """The kinds of encryption that the server refuses for lack of a root key, in words."""


class Encryption(NamedTuple):
    """The state of the section."""

    algorithm: str
    kms_key: str
    blocks_customer_keys: bool
    keys: ServerKeys | None
    """``None``: the visitor may not ask, or another server or a cloud has the keys."""

    @property
    def is_key_unlisted(self) -> bool:
        """Whether the KMS key is missing from the server's list.

        The server accepts any name here, and refuses the uploads if the key does not exist.
        """
        if self.keys is None or not self.kms_key or "*" in self.keys.kms_keys:
            return False
        return not any(f"/{self.kms_key}".endswith(f"/{name}") for name in self.keys.kms_keys)


def algorithm_names(algorithms: Iterable[str]) -> str:
    return " or ".join(NAMES[algorithm] for algorithm in algorithms)


async def read(client: Client, bucket: str) -> Encryption:
    root = await read_element(client, bucket, ENCRYPTION)
    return Encryption(
        "".join(texts(root, f"Rule/{DEFAULT}/SSEAlgorithm")),
        "".join(texts(root, f"Rule/{DEFAULT}/KMSMasterKeyID")),
        "SSE-C" in texts(root, "Rule/BlockedEncryptionTypes/EncryptionType"),
        await or_unknown(_server_keys(client)),
    )


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    state = await read(client, bucket)
    value = await _describe_default(client, state, store)
    if state.blocks_customer_keys:
        return value._replace(notes=[*value.notes, "Keys of clients (SSE-C) are refused."])
    return value


async def _describe_default(client: Client, state: Encryption, store: StoreFacts) -> PresentValue:
    keys = state.keys
    has_root_key = keys is not None and keys.has_root_key
    # A root key encrypts all new objects, but in MinIO's dialect the bucket reports no default.
    algorithm = state.algorithm or (SSE_S3 if has_root_key else "")
    if store.serves_folder:
        return PresentValue(
            "unavailable", "Not by this server", ["It stores plain files in the served folder."]
        )
    trusts_storage = store.is_bleepstore and await server_setting(client, "storage.encrypted_at_rest")
    if algorithm in ("", SSE_S3) and trusts_storage and not has_root_key:
        note = (
            "The server reports SSE-S3, but does not encrypt these objects. "
            "It relies on storage.encrypted_at_rest, which it cannot verify."
        )
        return PresentValue("unavailable", "Left to the storage", [note])
    if not algorithm and keys is None:
        return PresentValue("off", "No default", ["Whether the storage encrypts objects anyway is unknown."])
    if not algorithm and keys is not None and keys.refused:
        note = f"The server has no root key, so it refuses uploads that ask for {keys.refused}."
        return PresentValue("off", "Off", [note])
    if not algorithm:
        return PresentValue("off", "Off", ["New objects are encrypted only if the client requests it."])
    notes = [f"The key is {state.kms_key}."] if state.kms_key else []
    notes.append("Existing objects might not be encrypted.")
    name = NAMES.get(algorithm, algorithm)
    if store.is_gateway:
        notes.append("The gateway leaves the encryption to its cloud.")
    elif keys is None:
        notes.append("Whether this protects the data on the disk is unknown.")
        return PresentValue("on", f"Reported as {name}", notes)
    return PresentValue("on", f"{name} for new objects", notes, _key_warnings(state))


def _key_warnings(state: Encryption) -> list[str]:
    keys = state.keys
    if keys is None:
        return []
    warnings = []
    if keys.fault:
        warnings.append(f"The server cannot use its keys: {keys.fault}")
    uses_key_service = keys.has_key_service and state.algorithm != SSE_S3
    if not keys.has_root_key and not uses_key_service:
        warnings.append(
            "Without a root key, anyone with the data directory or a copy of it can read the objects."
        )
    if state.is_key_unlisted:
        warnings.append(
            f"The key {state.kms_key} is not in encryption.kms_keys. "
            "If the server does not have it, uploads to this bucket fail."
        )
    return warnings


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Set or remove the default. The bucket key and the blocked types stay."""
    algorithm = text(form, "algorithm")
    if algorithm not in ALGORITHMS:
        raise invalid("Select a kind of encryption.")
    root = await read_element(client, bucket, ENCRYPTION)
    if root is None:
        root = Element("ServerSideEncryptionConfiguration")
    rule = child(root, "Rule")
    remove_children(rule, DEFAULT)
    if algorithm:
        child(rule, f"{DEFAULT}/SSEAlgorithm").text = algorithm
        if algorithm != SSE_S3 and text(form, "key"):
            child(rule, f"{DEFAULT}/KMSMasterKeyID").text = text(form, "key")
    elif not is_true(rule, "BucketKeyEnabled") and all(part.tag == "BucketKeyEnabled" for part in rule):
        root.remove(rule)
    await write_element(client, bucket, ENCRYPTION, root)
    return "Saved the default encryption." if algorithm else "Removed the default encryption of the bucket."


async def _server_keys(client: Client) -> ServerKeys | None:
    with suppress_error(*NO_ANSWER):
        state = (await client.admin("GET", "server"))["encryption"]
        if state is None:
            return None
        is_disk_encrypted = False
        names = ["*"]
        with suppress_error(*NO_ANSWER):
            settings = (await client.admin("GET", "configuration"))["settings"]
            is_disk_encrypted = settings["storage.encrypted_at_rest"]["value"]
            names = [*settings["encryption.kms_keys"]["value"]]
            if state["kms"] == "local":
                names.append("aws/s3")
            elif not names:  # all keys of the provider are allowed
                names.append("*")
            names += filter(
                None, (settings[f"encryption.{name}"]["value"] for name in ("kms_key", "root_kms_key"))
            )
        return ServerKeys(
            state["root_key"] is not None,
            state["kms"] != "local",
            is_disk_encrypted,
            state.get("fault", ""),
            names,
            algorithm_names(state.get("refused_algorithms", ())),
        )
    return None
