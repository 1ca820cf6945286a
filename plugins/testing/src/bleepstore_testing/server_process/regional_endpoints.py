"""A plugin of the server of ``mock_s3``: CreateBucket is checked as by the AWS endpoint of the client."""

from __future__ import annotations

from bleepstore.exchange import Services
from bleepstore.http.rehearsal_hooks import RegionalEndpoints
from bleepstore.plugin import API_VERSION, hookimpl


class RegionalEndpointsPlugin:
    """Turns on the check, which is in ``s3.bucket.create``."""

    name = "regional-endpoints"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Mark the server."""
        services.shared[RegionalEndpoints] = RegionalEndpoints()


plugin = RegionalEndpointsPlugin()
