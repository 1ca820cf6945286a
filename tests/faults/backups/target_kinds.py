"""The five kinds of targets. Each is a running service, or a folder, in which tests use prefixes."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.faults.backups.saved_store import SavedStore, files_in
from tests.support.emulators import aws

BUCKET = "upstream"
NO_METADATA_SERVICE = {"AWS_EC2_METADATA_DISABLED": "true"}
SERVICES = ("bleepstore", "minio", "gcp", "azure")


def kinds(*names: str, ci: tuple[str, ...] = ()) -> list[Any]:
    """Parameters for the fixture ``service``. Only the kinds in ``ci`` have that level."""
    return [
        pytest.param(name, marks=[pytest.mark.ci if name in ci else pytest.mark.full, *_needs(name)])
        for name in names or ("folder", *SERVICES)
    ]


def _needs(name: str) -> list[Any]:
    return [] if name == "folder" else [pytest.mark.system]


@dataclass
class Service:
    kind: str
    root: str
    """The URL of its bucket or folder."""
    endpoint: str = ""
    client: Any = None
    """A client of the service, as other programs have it."""

    def access(self, endpoint: str = "") -> dict[str, str]:
        """The standard variables with the address and the credentials."""
        endpoint = endpoint or self.endpoint
        if self.kind == "gcp":
            return {"STORAGE_EMULATOR_HOST": endpoint}
        if self.kind == "azure":
            from tests.support.emulators import azurite

            return {"AZURE_STORAGE_CONNECTION_STRING": azurite.connection_string(endpoint)}
        return {"AWS_ENDPOINT_URL": endpoint, **aws.KEYS, **NO_METADATA_SERVICE} if endpoint else {}

    def new_url(self) -> str:
        return f"{self.root}/{secrets.token_hex(4)}"

    def receive(self, store: SavedStore) -> SavedStore:
        """Give a store a new target here."""
        store.url = self.new_url()
        store.environ = self.access()
        return store

    def files(self, url: str) -> dict[str, bytes]:
        """The content of all files of a target, by their names."""
        prefix = f"{url.removeprefix(f'{self.root}/')}/"
        if self.kind == "folder":
            return files_in(Path(url.removeprefix("file://")))
        if self.kind == "gcp":
            files = {one.name: one.download_as_bytes() for one in self.client.list_blobs(prefix=prefix)}
        elif self.kind == "azure":
            names = self.client.list_blob_names(name_starts_with=prefix)
            files = {name: self.client.download_blob(name).readall() for name in names}
        else:
            pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=BUCKET, Prefix=prefix)
            keys = [entry["Key"] for page in pages for entry in page.get("Contents", ())]
            files = {key: self.client.get_object(Bucket=BUCKET, Key=key)["Body"].read() for key in keys}
        return {name.removeprefix(prefix): content for name, content in files.items()}

    def put(self, url: str, name: str, content: bytes) -> None:
        """Write a file as another program does."""
        key = f"{url.removeprefix(f'{self.root}/')}/{name}"
        if self.kind == "folder":
            path = Path(url.removeprefix("file://"), name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        elif self.kind == "gcp":
            self.client.blob(key).upload_from_string(content)
        elif self.kind == "azure":
            self.client.upload_blob(key, content, overwrite=True)
        else:
            self.client.put_object(Bucket=BUCKET, Key=key, Body=content)

    @property
    def forward(self) -> Callable[[Any], Any]:
        """How a proxy of ``faulty_http`` asks the service."""
        from tests.support.emulators import faulty_http, gcp

        return gcp.ask if self.kind == "gcp" else faulty_http.ask


@contextmanager
def started(kind: str, directory: Path) -> Iterator[Service]:
    if kind == "folder":
        yield Service(kind, f"file://{directory}")
    elif kind == "gcp":
        from tests.support.emulators import gcp

        with gcp.fake_gcs() as endpoint:
            client = gcp.client(endpoint)
            yield Service(kind, f"gs://{BUCKET}", endpoint, client.bucket(BUCKET))
            client.close()
    elif kind == "azure":
        from azure.storage.blob import ContainerClient

        from tests.support.emulators import azurite

        with (
            azurite.azurite() as endpoint,
            ContainerClient.from_connection_string(azurite.connection_string(endpoint), BUCKET) as client,
        ):
            client.create_container()
            yield Service(kind, f"az://{BUCKET}", endpoint, client)
    else:
        with aws.UPSTREAMS[kind](directory) as running:
            client = running.client()
            client.create_bucket(Bucket=BUCKET)
            yield Service(kind, f"s3://{BUCKET}", running.url, client)
