"""The emulator of Azure behind ``faulty_http``, which adds a hierarchical namespace.

It follows "Known issues with Azure Data Lake Storage": each segment of a name is a directory, a listing
without a delimiter shows directories as empty blobs, and Delete Blob deletes only an empty directory.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from urllib.parse import unquote, urlsplit

from azure.storage.blob import ContainerClient

from tests.support.emulators.faulty_http import Answer, Faults, Request, ask, error_of, listening


@contextmanager
def with_directories(endpoint: str, container: ContainerClient) -> Iterator[Faults]:
    """Start the proxy before the emulator. ``container`` reaches the emulator directly."""
    place = urlsplit(endpoint)
    with listening(Faults(partial(_ask, container), place.netloc), place.path) as faults:
        yield faults


def _ask(container: ContainerClient, request: Request) -> Answer:
    name = unquote(urlsplit(request.target).path).partition(f"/{container.container_name}/")[2]
    if request.method == "DELETE" and any(container.list_blob_names(name_starts_with=f"{name}/")):
        return error_of(409, "DirectoryIsNotEmpty", x_ms_error_code="DirectoryIsNotEmpty")
    if request.method == "PUT":
        directory = name
        while directory := directory.rpartition("/")[0]:
            container.upload_blob(directory, b"", metadata={"hdi_isfolder": "true"}, overwrite=True)
    return ask(request)
