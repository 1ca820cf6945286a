"""Removes work that the SDK repeats for each call, and for which it has no setting.

If a private name of the SDK changes, a client keeps that work. ``test_shortcuts.py`` then fails.
"""

from __future__ import annotations

import contextlib
from typing import Any

from botocore import handlers


def use_shortcuts(client: Any) -> None:
    events = client.meta.events
    with contextlib.suppress(AttributeError):
        _remember_endpoints(client._ruleset_resolver)
    with contextlib.suppress(AttributeError):
        # Its two headers only give AWS statistics about retries.
        events.unregister("request-created", handlers.add_retry_headers)
    with contextlib.suppress(AttributeError):
        # It builds the header User-Agent a second time.
        rebuild = client._user_agent_creator.rebuild_and_replace_user_agent_handler
        events.unregister("request-created.s3", rebuild)


def _remember_endpoints(resolver: Any) -> None:
    """Resolve the endpoint once for each operation, bucket and region. S3's rules do not use the key."""
    resolve = resolver.construct_endpoint
    settings_of = resolver._get_customized_builtins
    endpoints: dict[tuple[Any, ...], Any] = {}

    def construct_endpoint(operation_model: Any, call_args: Any, request_context: Any) -> Any:
        # After a redirect, these settings have the bucket's real region.
        settings = settings_of(operation_model, call_args, request_context)
        case = (operation_model.name, call_args.get("Bucket"), *settings.values())
        if case not in endpoints:
            endpoints[case] = resolve(operation_model, call_args, request_context)
        return endpoints[case]

    resolver.construct_endpoint = construct_endpoint
