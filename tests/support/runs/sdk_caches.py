"""Caches for results that botocore and httpx compute again for each session, client or request.

The tests create thousands of clients. The caches halve the time for each, and change no request.
"""

from __future__ import annotations

import functools
import os
from contextlib import suppress
from typing import Any

import botocore.endpoint_provider
import botocore.hooks
import botocore.parsers
import botocore.session
import botocore.useragent


def install() -> None:
    """Use the caches in this process."""
    _share_models()
    _share_endpoint_rules()
    _share_event_names()
    _cache_signatures()
    sanitize = botocore.useragent.sanitize_user_agent_string_component
    botocore.useragent.sanitize_user_agent_string_component = functools.lru_cache(1024)(sanitize)
    parse_timestamp = botocore.parsers.DEFAULT_TIMESTAMP_PARSER
    botocore.parsers.DEFAULT_TIMESTAMP_PARSER = functools.lru_cache(1024)(parse_timestamp)
    with suppress(ModuleNotFoundError):  # tests/e2e also runs without httpx
        _share_trusted_certificates()


def _share_trusted_certificates() -> None:
    """Each client of httpx reads all public certificates, also for plain HTTP. That takes 20 to 100 ms."""
    from httpx._transports import default

    create = default.create_ssl_context
    contexts: dict[object, object] = {}

    def create_shared(*, verify: Any, cert: Any, trust_env: bool) -> object:
        if verify is not True or cert is not None:
            return create(verify=verify, cert=cert, trust_env=trust_env)
        key = trust_env, os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR")
        if key not in contexts:
            contexts[key] = create(trust_env=trust_env)
        return contexts[key]

    default.create_ssl_context = create_shared


def _share_models() -> None:
    models: dict[object, object] = {}
    create_loader = botocore.session.create_loader

    def create_sharing_loader(search_path: str | None = None) -> object:
        loader = create_loader(search_path)
        loader._cache = models
        return loader

    botocore.session.create_loader = create_sharing_loader


def _share_endpoint_rules() -> None:
    parsed: dict[tuple[int, int], tuple[object, ...]] = {}
    parse = botocore.endpoint_provider.RuleSet

    def rule_set(*, rules: object, partitions: object, **more: Any) -> object:
        key = id(rules), id(partitions)
        if key not in parsed:  # the entry keeps both objects, so that their ids stay unique
            parsed[key] = parse(rules=rules, partitions=partitions, **more), rules, partitions
        return parsed[key][0]

    botocore.endpoint_provider.RuleSet = rule_set


def _share_event_names() -> None:
    names: dict[str, str] = {}
    initialize = botocore.hooks.EventAliaser.__init__

    def initialize_sharing(self: Any, *arguments: Any, **more: Any) -> None:
        initialize(self, *arguments, **more)
        if self._event_aliases == botocore.hooks.EVENT_ALIASES:
            self._alias_name_cache = names

    botocore.hooks.EventAliaser.__init__ = initialize_sharing


def _cache_signatures() -> None:
    results: dict[object, object] = {}
    accepts_kwargs = botocore.hooks.accepts_kwargs

    def cached(handler: object) -> object:
        code = getattr(handler, "__code__", None)
        if code is None:
            return accepts_kwargs(handler)
        if code not in results:
            results[code] = accepts_kwargs(handler)
        return results[code]

    botocore.hooks.accepts_kwargs = cached
