"""The container upstream, and the calls that reads and writes share."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta

from azure.core.exceptions import HttpResponseError
from azure.storage.blob import (
    BlobClient,
    BlobProperties,
    BlobSasPermissions,
    ContainerClient,
    generate_blob_sas,
)
from bleepstore.storage import BlobMissing, Target, TokenMismatch, Unsupported
from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage.threads import Buffers, Calls

from bleepstore_backend_azure import names
from bleepstore_backend_azure.client import MIB, SCOPE, at, connect
from bleepstore_backend_azure.faults import faults, kind
from bleepstore_backend_azure.publishing import properties_of
from bleepstore_backend_azure.settings import AzureSettings

DIRECTORY_STUB = "Azure has a folder with this name (hdi_isfolder)"


class AzureContainer(CloudBucket):
    """One container. Blobs have the names that the metadata records, without the prefix."""

    sorts_utf16 = True

    def __init__(self, section: AzureSettings) -> None:
        calls = Calls("azure", section.threads, faults)
        super().__init__(f"container {section.container}", section, calls, names)
        self.block = section.block_mib * MIB
        self.buffers = Buffers(self.block, section.memory_mib * MIB)
        self.section_name = section.PATH
        self._section = section
        self._max_name_length = names.MAX_LENGTH - len(names.order(self.prefix)) // 2
        self._container: ContainerClient | None = None
        self._copies_parts: bool | None = None

    @property
    def container(self) -> ContainerClient:
        if self._container is None:
            self._container = connect(self._section)
        return self._container

    def blob(self, name: str) -> BlobClient:
        """The client of a blob."""
        return self.container.get_blob_client(self.full(name))

    def endpoint(self) -> str:
        return str(self.container.url)

    def may_list_as_tree(self) -> bool:
        return self.read_only  # the account may have a hierarchical namespace

    def delete_at(self, name: str, token: str | None) -> None:
        """Delete a blob with this token, if it exists. Runs in a thread."""
        if token is None:
            if self.look(name) is not None:
                raise TokenMismatch(f"{name}: a delete needs the blob's token")
            return
        client = self.blob(name)
        # In a served container, snapshots are another program's backups. Azure then refuses the delete.
        snapshots = "include" if self.as_bucket is None else None
        try:
            client.delete_blob(delete_snapshots=snapshots, **at(token))
        except HttpResponseError as error:
            fault = kind(error)
            if fault is TokenMismatch and self.look(name) is None:
                return  # the precondition also fails if there is no blob
            if fault is TokenMismatch:
                raise TokenMismatch(f"{name}: upstream has changed; expected {token}") from error
            if fault is not BlobMissing:
                raise

    def look(self, name: str) -> BlobProperties | None:
        """The properties of a blob, or ``None`` if it does not exist. Runs in a thread."""
        return properties_of(self.blob(name))

    def is_directory_stub(self, name: str, size: int, metadata: Mapping[str, str] | None) -> bool:
        """Whether a blob of a served container only stands for a folder, and is not an object.

        A hierarchical namespace has such a blob for each folder, and AzCopy skips them by default ("azcopy
        copy", ``--include-directory-stub``). Clients would take it for a file, and fail on the files in it.
        """
        if self.as_bucket is None or size or name.endswith("/"):
            return False
        pairs = names.metadata_in(metadata or {}).items()
        return any(key.lower() == "hdi_isfolder" and value.lower() == "true" for key, value in pairs)

    def metadata_for(self, target: Target) -> dict[str, str]:
        """The metadata of a new blob. Raises Unsupported."""
        if self.is_directory_stub(target.key, 0, target.metadata):
            raise Unsupported("the metadata hdi_isfolder is reserved for folders")
        return names.metadata_out(target.metadata)

    def readable(self, source: BlobClient) -> tuple[str, str | None]:
        """A URL from which the service can copy for six hours, and the authorization if it needs one."""
        credential = self.container.credential
        if hasattr(credential, "get_token"):
            return source.url, f"Bearer {credential.get_token(SCOPE).token}"
        key = getattr(credential, "account_key", None)
        if key is None:
            return source.url, None
        account = source.account_name
        blob_name = source.blob_name
        if account is None:
            raise Unsupported("a signed URL needs the storage account name; set storage.azure.account")
        signature = generate_blob_sas(
            account,
            source.container_name,
            blob_name,
            account_key=key,
            permission=BlobSasPermissions(read=True),
            expiry=datetime.now(UTC) + timedelta(hours=6),
        )
        return f"{source.url}?{signature}", None
