"""Settings that name a storage backend by a URL, such as ``backup.to: s3://offsite/store``.

The URL gives the bucket and the prefix. The other settings of the backend are in a section next to it, such
as ``backup.aws``.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import field, fields, is_dataclass, make_dataclass
from functools import cache
from typing import TYPE_CHECKING, Any

from bleepstore.config.parsing.setting_values import field_types
from bleepstore.optional.parts import part_with
from bleepstore.settings import ConfigError, Settings, has_default, settable
from bleepstore.storage.folder_urls import folder_in

if TYPE_CHECKING:
    from bleepstore.plugin import StorageSpec
    from bleepstore.storage import StorageBackend

_URL = re.compile(r"([a-z][a-z0-9]*)://([^/]*)(.*)", re.DOTALL)


class BackendMissing(ValueError):
    """The URL is valid, but its backend is not installed or is disabled."""


def with_urls(specs: Iterable[StorageSpec]) -> list[StorageSpec]:
    """The backends that a URL can name."""
    return [spec for spec in specs if spec.url is not None and spec.section is not None]


def section_beside_url(spec: StorageSpec) -> type:
    """The section of a backend, without the settings that its URL gives."""
    assert spec.url is not None
    return _without(spec.url.section or spec.section, (spec.url.host, spec.url.path, spec.url.read_only))


@cache
def _without(shape: Any, names: tuple[str, ...]) -> type:
    types = field_types(shape)
    kept: list[Any] = [
        (one.name, types[one.name], _same_field(one)) for one in settable(shape) if one.name not in names
    ]

    def reduce(section: Any) -> tuple[Any, ...]:
        # Workers get their settings as a pickle, and cannot import this class by a name.
        return _rebuilt, (shape, names, {one.name: getattr(section, one.name) for one in fields(section)})

    doc = "Storage backend settings, other than those in the URL."
    members = {"__doc__": doc, "__reduce__": reduce}
    return make_dataclass(shape.__name__, kept, namespace=members, kw_only=True, slots=True, repr=False)


def _rebuilt(shape: Any, names: tuple[str, ...], values: dict[str, Any]) -> Any:
    return _without(shape, names)(**values)


def _same_field(one: Any) -> Any:
    keep: Any = field
    return keep(default=one.default, default_factory=one.default_factory, metadata=one.metadata)


def read_url(
    url: str, specs: Sequence[StorageSpec], disabled: Collection[str] = ()
) -> tuple[StorageSpec, dict[str, Any]]:
    """The backend of a URL, and the settings that it gives. Raises ValueError, which quotes no password.

    ``disabled``: the names of the disabled plugins.
    """
    match = _URL.fullmatch(url)
    schemes = {spec.url.scheme: spec for spec in with_urls(specs) if spec.url}
    if match is None and url.startswith("/"):
        raise ValueError(f"expected a URL; for this folder, write file://{url}")
    if match is None and re.match(r"[A-Za-z]:[\\/]", url):
        raise ValueError("expected a URL; for this folder, write file:///" + url.replace("\\", "/"))
    if match is None:
        raise ValueError("expected a URL, such as s3://BUCKET/PREFIX or file:///mnt/backups")
    scheme, host, path = match.groups()
    if scheme not in schemes:
        if part := part_with("schemes", scheme):
            from bleepstore.optional.install_command import install_command

            remedy = "remove it from plugins.disabled" if part.name in disabled else install_command(part)
            raise BackendMissing(f"{scheme}:// needs the backend {part.name}: {remedy}")
        if scheme in ("http", "https"):
            raise ValueError("expected s3://BUCKET/PREFIX. The service endpoint is a separate setting")
        known = ", ".join(f"{one}://" for one in sorted(schemes))
        raise ValueError(
            f"no storage backend supports {scheme}://; the installed ones support {known or 'no URLs'}"
        )
    spec = schemes[scheme]
    assert spec.url is not None
    if not spec.url.host:
        return spec, {spec.url.path: folder_in(url)}
    is_system_container = scheme == "az" and host in ("$web", "$logs")
    if not (is_system_container or re.fullmatch(r"[\w.-]+", host)) or "?" in path:
        raise ValueError(
            f"expected {scheme}://{spec.url.host.upper()}/PREFIX. The service endpoint and credentials are "
            "separate settings"
        )
    prefix = path.strip("/")
    if re.search(r"[%#\\]|//|(^|/)\.\.?(/|$)", prefix) or not prefix.isprintable():
        raise ValueError(
            "the prefix must not contain %, #, \\, //, control characters, or the segments . and .."
        )
    return spec, {spec.url.host: host, spec.url.path: prefix}


def backend_at(hook: Any, settings: Settings, url: str, section: str, *, writes: bool) -> StorageBackend:
    """A backend that is not started, with the further settings of ``SECTION.BACKEND``. Raises ConfigError."""
    from bleepstore.config.built_in_engine import is_trial
    from bleepstore.config.data_directory import database_path
    from bleepstore.config.served_bucket import check_target_outside
    from bleepstore.metadata._store_layout import IS_TRIAL
    from bleepstore.plugin import Context

    if writes and (database := database_path(settings)) is not None and is_trial(database):
        raise ConfigError(f"{database.parent}: {IS_TRIAL}, which cannot change backups")
    installed = [one for specs in hook.bleepstore_storage_backends() for one in specs]
    try:
        spec, values = read_url(url, installed, settings.plugins.disabled)
    except ValueError as error:
        raise ConfigError(str(error)) from None
    built = target_section(spec, values, settings, section, writes=writes)
    if writes:
        check_target_outside(settings, url, built)
    log = logging.getLogger(f"bleepstore.{spec.name}")
    return spec.build(Context(settings=settings, section=built, log=log, clock=_clock))


def target_section(
    spec: StorageSpec, of_url: Mapping[str, Any], settings: Settings, section: str, *, writes: bool = True
) -> Any:
    """The settings of a URL and those of ``SECTION.BACKEND`` together. Raises ConfigError."""
    assert spec.url is not None
    assert spec.section is not None
    values = dict(of_url)
    if (further := settings.sections.get(f"{section}.{spec.name}")) is not None:
        values |= {one.name: getattr(further, one.name) for one in fields(further)}
    if spec.url.read_only:
        values[spec.url.read_only] = not writes
    if further is None:  # the loader leaves out a section that lacks a required setting
        _check_required(section_beside_url(spec), f"{section}.{spec.name}", settings)
    try:
        return (spec.url.section or spec.section)(**values)
    except (TypeError, ValueError) as error:
        raise ConfigError(f"{section}.{spec.name}: {error}") from None


def _check_required(shape: type, at: str, settings: Settings) -> None:
    """Raise ConfigError for the first required setting of a section that is not set."""
    types = field_types(shape)
    for item in settable(shape):
        name = f"{at}.{item.name}"
        if is_dataclass(types[item.name]):
            _check_required(types[item.name], name, settings)
        elif not has_default(item) and name not in settings.sources:
            raise ConfigError(f"{name}: must be set")


def _clock() -> int:
    return time.time_ns() // 1_000_000
