"""The plugin for snapshots and forks."""

from __future__ import annotations

from bleepstore.app.feature import Feature, lazy
from bleepstore.exchange import Exchange, Services
from bleepstore.metadata.bucket_copies import COPY_OF
from bleepstore.plugin import CommandSpec, hookimpl
from bleepstore.s3.endpoints import SnapshotApi

from bleepstore_features.snapshots import ENABLE, FORK_SNAPSHOT, FORK_SOURCE


class SnapshotsPlugin(Feature):
    name = "snapshots"
    commands = (
        CommandSpec(
            name="snapshot",
            help="manage point-in-time snapshots of a bucket",
            actions=(
                CommandSpec(
                    name="add",
                    help="take a snapshot of a bucket",
                    module="bleepstore_features.snapshots.commands.add",
                ),
                CommandSpec(
                    name="list",
                    help="list a bucket's snapshots",
                    module="bleepstore_features.snapshots.commands.listing",
                ),
                CommandSpec(
                    name="remove",
                    help="delete a snapshot; the bucket and its forks are not affected",
                    module="bleepstore_features.snapshots.commands.remove",
                ),
            ),
            group="Buckets",
            examples=(
                "bleepstore snapshot add photos monday",
                "bleepstore snapshot list photos",
                "bleepstore snapshot remove photos monday --yes",
            ),
        ),
        CommandSpec(
            name="fork",
            help="copy a bucket or a snapshot to a new bucket, without copying the data",
            module="bleepstore_features.snapshots.commands.fork",
            group="Buckets",
            examples=(
                "bleepstore fork photos trial",
                "bleepstore fork photos@monday photos-of-monday  # from a snapshot",
            ),
        ),
    )

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        objects = services.objects
        if objects is not None and objects.keeps_versions and services.metadata.copy_reads is not None:
            authorize = lazy("bleepstore_features.snapshots.tigris_requests.authorize_request")
            services.shared[SnapshotApi] = SnapshotApi(authorize, _bucket_headers)


async def _bucket_headers(x: Exchange) -> dict[str, str]:
    # Every bucket can have snapshots. Only the owner's account learns the source of a fork.
    headers = {ENABLE: "true"}
    bucket = x.loaded_bucket
    account = x.identity.account
    if COPY_OF in bucket.documents and account is not None and account.acts_as(bucket.owner):
        reads = x.services.metadata.copy_reads
        if reads is not None and (fork := await reads.copy(bucket.id)):
            headers[FORK_SOURCE] = fork.origin.source
            if fork.origin.version:
                headers[FORK_SNAPSHOT] = fork.origin.version
    return headers


plugin = SnapshotsPlugin()
