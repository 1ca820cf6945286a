"""Finds out whether an account has a hierarchical namespace, as Data Lake Storage does.

Authority: "Get Account Information" and "List Blobs" of the REST API, and "Known issues with Azure Data Lake
Storage".
"""

from __future__ import annotations

import contextlib
import secrets

from azure.core.exceptions import AzureError, HttpResponseError
from bleepstore.storage import Unavailable
from bleepstore.storage.native import RESERVED

from bleepstore_backend_azure import names
from bleepstore_backend_azure.container import AzureContainer
from bleepstore_backend_azure.faults import kind


def is_hierarchical(backend: AzureContainer) -> bool:
    """Ask the account, or test it if it does not answer this question. Runs in a thread."""
    try:
        reported = backend.container.get_account_information().get("is_hns_enabled")
    except HttpResponseError as error:
        if kind(error) is Unavailable:
            raise
        reported = None  # the role Storage Blob Data Contributor does not allow this call
    return _probe(backend) if reported is None else bool(reported)


def _probe(backend: AzureContainer) -> bool:
    folder = f"{names.STAGING}/{secrets.token_hex(16)}"
    name = f"{folder}/x"
    has_directories = False
    try:
        backend.blob(name).upload_blob(b"", overwrite=True)
        # Such an account creates a directory for each segment, and lists it as a blob.
        listed = {item.name for item in backend.container.list_blobs(backend.full(folder))}
        has_directories = backend.full(folder) in listed
        return has_directories or backend.look(f"{folder}//x") is not None
    finally:
        with contextlib.suppress(AzureError):  # upkeep deletes what is left in the staging folder
            backend.blob(name).delete_blob()
            # Only an empty directory can be deleted, so those that others use stay.
            for directory in (folder, names.STAGING, RESERVED) if has_directories else ():
                backend.blob(directory).delete_blob()
