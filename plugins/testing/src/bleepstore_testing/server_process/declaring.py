"""A plugin of the test server: ``GET /?declare=true`` applies the configuration file of an application.

The caller has deleted the buckets, and has written the path and the variables to a file in the server's
directory. The reply has the declared buckets and the users' keys, or an ``error``.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from bleepstore.app.provisioning.configured_buckets import configured_buckets
from bleepstore.app.provisioning.configured_entries import provision
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Reply, Services
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.plugin import API_VERSION, Context, hookimpl
from bleepstore.s3.other_servers.foreign_requests import may_be_foreign
from bleepstore.settings import ConfigError, Settings

from bleepstore_testing.rehearsal.leniency import Leniency
from bleepstore_testing.server.server import _DECLARE
from bleepstore_testing.server_process.event_recording import record_declared


class DeclaringPlugin:
    """Answers ListBuckets with the parameter ``declare``."""

    name = "declaring"
    requires_api = API_VERSION
    file: Path
    """The file with the arguments of the request."""
    _own: Settings
    """The settings with which the server started."""

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        """Return the wrapper that answers this request, if this is a server for tests."""
        self._own = replace(context.settings)
        return (self._answer,) if context.settings.server.for_tests else ()

    async def _answer(self, x: Exchange, handler: Handler) -> Reply:
        if _DECLARE not in x.query or x.operation.name != "ListBuckets" or may_be_foreign(x):
            return await handler(x)
        if x.identity.access_key != self._own.auth.access_key:
            raise S3Error("AccessDenied", "Only the root credentials can apply a configuration file.")
        try:
            declared = self._read()
            await _apply(x.services, self._own, declared)
        except ConfigError as error:
            await _apply(x.services, self._own, Settings())  # or else each later reset would fail too
            result: dict[str, Any] = {"error": str(error)}
        else:
            keys = {user.user_name: (user.access_key, user.secret_key.reveal()) for user in declared.users}
            result = {"buckets": [bucket.name for bucket in configured_buckets(declared)], "keys": keys}
        return Reply(headers={"content-type": "application/json"}, body=json.dumps(result).encode())

    def _read(self) -> Settings:
        from bleepstore_testing.server_process.declared_settings import read_declared  # it delays the start

        arguments = json.loads(self.file.read_bytes())
        self.file.unlink()  # its variables can be secrets
        if arguments["path"] is None:
            return Settings()
        return read_declared(Path(arguments["path"]), arguments["variables"], self._own)


async def _apply(services: Services, own: Settings, declared: Settings) -> None:
    """Replace the declarations of the last file. Raises ConfigError."""
    # The whole server shares this object. Sinks exist only for the targets that it had at the start.
    settings = services.settings
    settings.buckets = (*own.buckets, *declared.buckets)
    settings.users = (*own.users, *declared.users)
    settings.groups = {**own.groups, **declared.groups}
    settings.policies = {**own.policies, **declared.policies}
    targets = {**own.notifications.targets, **declared.notifications.targets}
    settings.notifications = replace(own.notifications, targets=targets)
    assert isinstance(services.users, StoredUsers)
    services.users.configure(settings.users)

    while documents := (await services.metadata.iam_documents("")).entries:
        removed = {document.name: None for document in documents if not isinstance(document, str)}
        await services.metadata.apply(PutIamDocuments(**services.stamp(), documents=removed, unchanged={}))

    # The mock must refuse the same files as other servers.
    leniency = services.shared.get(Leniency) or Leniency()
    was_on = leniency.is_on
    leniency.is_on = False
    try:
        await provision(services)
    finally:
        leniency.is_on = was_on
    await record_declared(services)


plugin = DeclaringPlugin()
