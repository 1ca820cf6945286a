"""The default encryption of new objects, and the keys that the server has for it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketEncryption.html
"""

from __future__ import annotations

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

DEFAULT = "ApplyServerSideEncryptionByDefault"
SSE_S3 = "AES256"
ALGORITHMS = ("", SSE_S3, "aws:kms", "aws:kms:dsse")
NO_ANSWER = (400, 403, 404, 405, 501)


class ServerKeys(NamedTuple):
    """What administrators can learn about the keys of the server."""

    has_root_key: bool
    is_disk_encrypted: bool
    fault: str
    """Why the keys cannot be used now."""
    kms_keys: list[str]
    """The names in the configuration. The provider can have others."""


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


async def read(client: Client, bucket: str) -> Encryption:
    root = await read_element(client, bucket, ENCRYPTION)
    return Encryption(
        "".join(texts(root, f"Rule/{DEFAULT}/SSEAlgorithm")),
        "".join(texts(root, f"Rule/{DEFAULT}/KMSMasterKeyID")),
        "SSE-C" in texts(root, "Rule/BlockedEncryptionTypes/EncryptionType"),
        await _server_keys(client),
    )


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
        state = (await client.admin("GET", "server")).get("encryption")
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
        return ServerKeys(state["root_key"] is not None, is_disk_encrypted, state.get("fault", ""), names)
    return None
