"""Loads :class:`~bleepstore.settings.Settings` from the command line, the environment and a file.

The priority is: command line, ``BLEEPSTORE_*`` variables, file, ``MINIO_*`` variables, defaults. The valid
keys are the fields of the dataclasses in ``settings``, and of the sections that plugins add. Every error is
one line with the key and its source.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, fields, replace
from functools import partial
from pathlib import Path
from typing import Any

from bleepstore._values import HashableValue
from bleepstore.config.bucket_references import check_bucket_references
from bleepstore.config.data_directory import RAFT_PATH, ROOT_DIR, SQLITE_PATH, check_engines, in_directory
from bleepstore.config.environment import FILE, PREFIX, is_of_kubernetes, variables
from bleepstore.config.notification_targets import TARGETS, minio_targets
from bleepstore.config.parsing.expansion import Expansion
from bleepstore.config.parsing.file import ConfigFile, KeyPath, dotted, read_file
from bleepstore.config.parsing.mistakes import STRICT, Mistakes, Reporter
from bleepstore.config.parsing.setting_values import COMMAND_LINE, Place, RawValue, convert, entry_in, nearest
from bleepstore.config.storage_urls import (
    BackendMissing,
    read_url,
    section_beside_url,
    target_section,
    with_urls,
)
from bleepstore.config.tree import DECLARATIONS, SettingsTree
from bleepstore.config.validation import Where, check_settings
from bleepstore.notifications import TargetSpec
from bleepstore.optional.bundled_parts import BUNDLED_PARTS, section_hint
from bleepstore.optional.parts import Part, part_with
from bleepstore.settings import ConfigError, Settings, TargetSettings
from bleepstore.terminal import CommandFailed

FILES = ("bleepstore.yaml", "bleepstore.yml", "bleepstore.toml", "bleepstore.TOML")
"""Names of the file that is read from the current folder, if no file is given."""
OTHER_VARIABLES = frozenset(
    {"CONFIG", "ENDPOINT", "COMMAND", "RUN_FILE", "SERVER_TOKEN", "SERVER_RUNNING", "SERVER_MEMORY"}
)
"""``BLEEPSTORE_`` variables that are not settings."""
SELECTORS = (("storage", "backend"), ("metadata", "engine"), ("encryption", "kms"))
"""The settings that choose the section of a plugin."""
TEST_PREFIX = "E2E_"
"""Prefix of the variables of the test suites."""
MINIO_VARIABLES = {
    "MINIO_ROOT_USER": ("auth", "access_key"),
    "MINIO_ROOT_PASSWORD": ("auth", "secret_key"),
    "MINIO_REGION": ("server", "region"),
    "MINIO_SITE_REGION": ("server", "region"),
    "MINIO_SERVER_URL": ("server", "public_url"),
    "MINIO_KMS_SECRET_KEY": ("encryption", "root_key"),
    "MINIO_BROWSER": ("console", "enabled"),
    "MINIO_CONSOLE_ADDRESS": ("console", "address"),
    "MINIO_BROWSER_REDIRECT_URL": ("console", "public_url"),
}
"""Variables of MinIO and their settings. A later one has priority."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class Choices(HashableValue):
    """The sections, backends and engines that the installed plugins add to the configuration."""

    sections: Mapping[str, type] = field(default_factory=dict)
    """Dataclasses by dotted path (``storage.local``)."""
    backends: Collection[str] | None = None
    """Valid names for ``storage.backend``; ``None`` if they are not known."""
    engines: Collection[str] | None = None
    """Valid names for ``metadata.engine``."""
    key_providers: Collection[str] | None = None
    """Valid names for ``encryption.kms``."""
    url_settings: Collection[KeyPath] = ()
    """The settings with the URL of a storage backend."""
    url_backends: Sequence[Any] = ()
    """The specs of the backends that such a URL can name."""
    targets: Mapping[str, TargetSpec] = field(default_factory=dict)
    """Kinds of notification targets by name."""
    complete: bool = True
    """Whether all installed plugins were loaded, so that all sections are known."""
    unmet_features: Collection[str] = ()
    """Features that are neither installed nor disabled. A setting that needs one gets a warning."""

    @classmethod
    def of(cls, hook: Any, *, complete: bool = True, unmet_features: Collection[str] = ()) -> Choices:
        backends = [spec for specs in hook.bleepstore_storage_backends() for spec in specs]
        engines = [spec for specs in hook.bleepstore_metadata_engines() for spec in specs]
        providers = [spec for specs in hook.bleepstore_key_providers() for spec in specs]
        tops = [spec for specs in hook.bleepstore_sections() for spec in specs]
        urls = [(spec.name, spec.url_setting) for spec in tops if spec.url_setting]
        further = {spec.name: section_beside_url(spec) for spec in with_urls(backends)} if urls else {}
        named = (
            *((f"storage.{spec.name}", spec.section) for spec in backends),
            *((f"metadata.{spec.name}", spec.section) for spec in engines),
            *((f"encryption.{spec.name}", spec.section) for spec in providers),
            *((spec.name, spec.section) for spec in tops),
            *((f"{top}.{name}", one) for top, _ in urls for name, one in further.items() if fields(one)),
        )
        return cls(
            sections={name: section for name, section in named if section is not None},
            backends=[spec.name for spec in backends] if complete else None,
            engines=[spec.name for spec in engines] if complete else None,
            key_providers=["local", *(spec.name for spec in providers)] if complete else None,
            url_settings=urls if complete else (),
            url_backends=with_urls(backends),
            targets={spec.name: spec for specs in hook.bleepstore_notification_targets() for spec in specs},
            complete=complete,
            unmet_features=unmet_features,
        )


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class Configuration(HashableValue):
    """The settings, and warnings for the operator."""

    settings: Settings
    warnings: tuple[str, ...]
    credentials: bool
    """Whether the key pair of the first account was configured."""
    path: Path | None
    missing_backends: tuple[str, ...] = ()
    """The warnings about URLs whose backend is missing. They stop only ``config check``."""
    with_source: Callable[[str], str] = field(default=str, compare=False, repr=False)
    """Adds ``FILE:LINE`` or the variable to a message that begins with a setting or a configured path."""
    without_values: Callable[[str], str] = field(default=str, compare=False, repr=False)
    """Replaces the values of the variables in the file with ``${NAME}``."""

    @contextmanager
    def naming_sources(self) -> Iterator[None]:
        """Apply :attr:`with_source` to the errors of the block."""
        try:
            yield
        except ConfigError as error:
            error.args = tuple(self.without_values(self.with_source(line)) for line in error.lines)
            raise
        except CommandFailed as error:
            if (text := self.with_source(str(error))) != str(error):
                error.args = (text,)
            raise
        except OSError as error:
            text = f"{error.filename}: {error.strerror}"
            if error.filename is None or self.with_source(text) == text:
                raise
            raise CommandFailed(self.with_source(text)) from error


def find_file(named: Path | None, environ: Mapping[str, str], folder: Path) -> Path | None:
    """The configuration file: ``named``, ``BLEEPSTORE_CONFIG``, or one of :data:`FILES` in ``folder``."""
    if named is not None:
        return named
    if environ.get(PREFIX + "CONFIG"):
        return Path(environ[PREFIX + "CONFIG"])
    # Path.is_file raises PermissionError in a folder of another user, as after `sudo -u`.
    return next((folder / name for name in FILES if os.path.isfile(folder / name)), None)  # noqa: PTH113


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Disabled(HashableValue):
    """Plugins that must not be loaded."""

    names: tuple[str, ...]
    source: str
    """Where the setting is, for messages."""
    raw: RawValue | None = None

    def with_line(self, text: str) -> str:
        """A message that begins with :attr:`source`, with the line of the name that it quotes."""
        if self.raw is None or not text.startswith(self.source):
            return text
        rest = text.removeprefix(self.source)
        place = entry_in(self.raw, rest.partition(",")[0].partition(";")[0])
        return f"{place.source(place.at)}: {dotted(self.raw.place.at)}{rest}"


def disabled_plugins(path: Path | ConfigFile | None, environ: Mapping[str, str]) -> Disabled:
    """Read only ``plugins.disabled``: the other settings depend on the plugins."""
    at = ("plugins", "disabled")
    kind = tuple[str, ...]
    raw = next(variables(environ, {PREFIX + "PLUGINS_DISABLED": at}, {at: kind}), None)
    if raw is None and path is not None:
        file = path if isinstance(path, ConfigFile) else read_file(path)
        section = file.tree.get("plugins")
        value = section.get("disabled") if isinstance(section, dict) else None
        expansion = Expansion(file, environ)
        place = replace(expansion.place, at=at)
        raw = None if value is None else RawValue(expansion.expand(value, place), place)
    if raw is None:
        return Disabled((), dotted(at))
    return Disabled(convert(raw.value, kind, raw.place), str(raw.place), raw)


def load(
    path: Path | ConfigFile | None,
    *,
    environ: Mapping[str, str],
    overrides: Mapping[str, Any] | None = None,
    choices: Choices | None = None,
    users: bool = True,
    defaults: Mapping[str, tuple[Any, str]] | None = None,
    mistakes: Mistakes = STRICT,
) -> Configuration:
    """Load the whole configuration. ``overrides``: values of the command line by dotted path.

    ``path``: the configuration file, or its content if it was read before.
    ``users``: read ``buckets``, ``users``, ``groups`` and ``policies``. A client may lack their files.
    ``defaults``: values with the names of their sources. They replace ``MINIO_*`` variables and defaults.
    ``mistakes``: collects the errors. If it has any, the settings lack the values that failed.
    Raises :class:`ConfigError`.
    """
    choices = choices or Choices()
    tree = SettingsTree(
        choices.sections, targets=choices.targets, complete=choices.complete, mistakes=mistakes
    )
    tree.unread = () if users else [at for at in DECLARATIONS if at in tree.leaves]
    given = (_raw_value(name, value, source) for name, (value, source) in (defaults or {}).items())
    raw = {value.place.at: value for value in given}
    of_minio = {
        name: at
        for name, at in MINIO_VARIABLES.items()
        if at[:1] not in tree.plugin_sections and at not in raw
    }
    raw |= {
        value.place.at: value for value in variables(environ, of_minio, tree.leaves, mistakes) if value.value
    }
    if path is None:
        return _configuration(tree, raw, environ, overrides or {}, choices)
    file = path if isinstance(path, ConfigFile) else read_file(path)
    expansion = Expansion(file, environ, (*tree.absent, *tree.unread), mistakes)
    with mistakes.rewriting(expansion.without_values):
        tree.take(expansion.expand(file.tree, expansion.place), expansion.place, raw)
        loaded = _configuration(tree, raw, environ, overrides or {}, choices, used=expansion.values)
    return replace(
        loaded,
        settings=replace(
            loaded.settings,
            expanded_secrets=tuple(expansion.secrets),
            server=replace(loaded.settings.server, configuration_file=str(file.path.absolute())),
        ),
        warnings=tuple(map(expansion.without_values, loaded.warnings)),
        missing_backends=tuple(map(expansion.without_values, loaded.missing_backends)),
        path=file.path,
        without_values=expansion.without_values,
    )


def _raw_value(name: str, value: Any, source: str) -> RawValue:
    return RawValue(value, Place(tuple(name.split(".")), lambda _: source))


def _configuration(
    tree: SettingsTree,
    raw: dict[KeyPath, RawValue],
    environ: Mapping[str, str],
    overrides: Mapping[str, Any],
    choices: Choices,
    used: Collection[str] = (),
) -> Configuration:
    """Add the environment and the command line to ``raw``, and check the result.

    ``used``: the variables that the file names.
    """
    mistakes = tree.mistakes
    written = tuple(raw)
    warnings = _take_environment(tree, environ, raw, used)
    for name, value in overrides.items():
        raw[tuple(name.split("."))] = _raw_value(name, value, COMMAND_LINE)
    with mistakes.recording(("data_dir",)):
        _place_store(raw, is_given=ROOT_DIR in overrides)
    of_targets: list[str] = []
    settings = tree.build(raw)
    minio: Mapping[str, TargetSettings] = {}
    with mistakes.recording(TARGETS):
        minio = minio_targets(environ, choices.targets, of_targets)
    of_values = (text for value in raw.values() for text in value.place.warnings)
    warnings += tuple(dict.fromkeys((*of_values, *of_targets)))

    def where(*at: str) -> str:
        around = (at[:length] for length in range(len(at), 0, -1))
        if (key := next((one for one in around if one in raw), None)) is None:
            return dotted(at)
        place = raw[key].place
        return replace(place, at=(*place.at, *at[len(key) :])).with_file()

    with_source = partial(_with_source, raw=raw, kinds=tree.leaves)

    report = Reporter(where, mistakes)
    for at, names in zip(SELECTORS, (choices.backends, choices.engines, choices.key_providers), strict=True):
        with mistakes.recording(at):
            _check_choice(settings, at, names, where)
    if not tree.unread:  # a client can have the configuration of a server on another system
        with mistakes.recording(("metadata", "engine")):
            check_engines(settings)
    _check_complete(settings, tree, raw, report)
    sources = {dotted(at): value.place.source(value.place.at) for at, value in raw.items()}
    missing_backends = tuple(_check_urls(replace(settings, sources=sources), choices, report, with_source))
    warnings += missing_backends
    with mistakes.rewriting(partial(_with_cause, warnings=warnings)):
        check_settings(settings, report)
    settings = _valid_part(settings, tree, raw)  # a bucket can belong to an account that has failed
    check_bucket_references(settings, report)
    credentials = _credentials(raw, report)
    settings = _valid_part(settings, tree, raw)
    if ("storage", "backend") not in raw:
        warnings += _unused_backends(settings, written, where)
    if choices.unmet_features or "local" in settings.plugins.disabled:
        from bleepstore.config.unused_settings import unused_settings

        places = (*(value.place for value in raw.values() if value.value), *tree.ignored)
        disabled = settings.plugins.disabled
        warnings += tuple(unused_settings(choices.unmet_features, places, environ, disabled))
    if minio:
        targets = {**minio, **settings.notifications.targets}
        settings = replace(settings, notifications=replace(settings.notifications, targets=targets))
        sources.setdefault(dotted(TARGETS), "MINIO_NOTIFY_WEBHOOK_ENABLE")
    settings = replace(settings, sources=sources)
    return Configuration(
        settings=settings,
        warnings=warnings,
        credentials=credentials,
        path=None,
        missing_backends=missing_backends,
        with_source=with_source,
    )


def _valid_part(settings: Settings, tree: SettingsTree, raw: Mapping[KeyPath, RawValue]) -> Settings:
    """The settings without the values that have failed since they were built."""
    reported = len(tree.mistakes.lines)
    if reported:
        settings = tree.build(raw)
        del tree.mistakes.lines[reported:]  # these follow from the absence of those values
    return settings


def _with_source(text: str, raw: Mapping[KeyPath, RawValue], kinds: Mapping[KeyPath, Any]) -> str:
    from bleepstore.config.parsing.error_sources import with_source

    return with_source(text, raw, kinds)


def _place_store(raw: dict[KeyPath, RawValue], *, is_given: bool) -> None:
    """Add the paths that follow from ``data_dir`` and are not set. ``is_given``: a ``DIR`` replaces it."""
    if is_given:
        raw.pop(("data_dir",), None)
    value = raw.get(("data_dir",))
    if value is None or value.value is None:
        return
    source = value.place.source(value.place.at)
    paths = in_directory(convert(value.value, Path, value.place))
    if tuple(SQLITE_PATH.split(".")) in raw:
        del paths[RAFT_PATH]  # that setting also moves the database of a node: see ``locate``
    for name, path in paths.items():
        raw.setdefault(tuple(name.split(".")), _raw_value(name, path, source))


def _with_cause(error: str, warnings: Sequence[str]) -> str:
    """The error with the warnings about the same value: a key can be too short because it is ``$KEY``."""
    place = "".join(f"{part}: " for part in error.split(": ")[:2])
    causes = (f" (warning: {text.removeprefix(place)})" for text in warnings if text.startswith(place))
    return error + "".join(causes)


def _take_environment(
    tree: SettingsTree, environ: Mapping[str, str], raw: dict[KeyPath, RawValue], used: Collection[str]
) -> tuple[str, ...]:
    """Read the ``BLEEPSTORE_*`` variables. Returns warnings about unknown ones."""
    names = {PREFIX + "_".join(at).upper(): at for at in tree.leaves}
    others = (TEST_PREFIX, *("_".join((*at, "")).upper() for at in tree.absent))
    read = {name: at for name, at in names.items() if at not in tree.unread}
    raw |= {value.place.at: value for value in variables(environ, read, tree.leaves, tree.mistakes)}
    if not tree.unread:  # a client does not use the settings whose absence exposes data
        _check_underscores(environ, names, used, tree.mistakes)
    warnings = []
    for name, value in environ.items():
        rest = name.removeprefix(PREFIX)
        if rest == name or name in names or name in used or name.removesuffix(FILE) in names:
            continue
        if rest in OTHER_VARIABLES or rest.startswith(others) or is_of_kubernetes(name, value, names):
            continue
        warnings.append(f"{name}: no such setting{_variable_hint(name, names)}")
    return tuple(warnings)


def _check_underscores(
    environ: Mapping[str, str], names: Mapping[str, KeyPath], used: Collection[str], mistakes: Mistakes
) -> None:
    """Refuse a variable that is a setting's except for its underscores. Raises ConfigError.

    Without the setting, the server might store objects unencrypted, or serve an excluded folder.
    """
    # Other programs can have variables like MinIO's, so those count only if the right one is missing.
    of_minio = (name for name in MINIO_VARIABLES if name not in environ and name + FILE not in environ)
    valid = [name + suffix for name in (*names, *of_minio) for suffix in ("", FILE)]
    by_letters = {name.replace("_", ""): name for name in valid}
    for name, value in environ.items():
        meant = by_letters.get(name.replace("_", ""))
        if meant and name not in valid and name not in used and not is_of_kubernetes(name, value, names):
            mistakes.add(None, ConfigError(f"{name}: no such setting: rename the variable to {meant}"))
            setting = meant if meant in names else meant.removesuffix(FILE)
            mistakes.doubt([names.get(setting) or MINIO_VARIABLES[setting]])


def _variable_hint(name: str, known: Collection[str]) -> str:
    """Names the inactive plugin that has the section of an unknown variable, or else a similar variable."""
    for part in BUNDLED_PARTS:
        for section in part.sections:
            prefix = f"{PREFIX}{section.replace('.', '_').upper()}_"
            is_active = any(variable.startswith(prefix) for variable in known)
            if name.startswith(prefix) and not is_active:
                return section_hint(section)
    section_prefix = name.rpartition("_")[0] + "_"
    of_section = [variable for variable in known if variable.startswith(section_prefix)]
    with_section = [variable for variable in known if variable.endswith(f"_{name.removeprefix(PREFIX)}")]
    return nearest(name, of_section or with_section or known)


def _check_choice(settings: Settings, at: KeyPath, names: Collection[str] | None, where: Where) -> None:
    kind, setting = at
    name = getattr(getattr(settings, kind), setting)
    if names is None or name in names:
        return
    if name in settings.plugins.disabled:
        raise ConfigError(f"{where(*at)}: the plugin {name} is disabled ({where('plugins', 'disabled')})")
    if part := part_with("sections", f"{kind}.{name}"):
        raise ConfigError(part.left_out or f"{where(*at)}: {_how_to_install(part)}")
    hint = section_hint(f"{kind}.{name}") or nearest(name, names)
    raise ConfigError(f"{where(*at)}: no plugin provides {name!r}{hint}")


def _check_urls(
    settings: Settings, choices: Choices, report: Reporter, with_source: Callable[[str], str]
) -> Iterator[str]:
    """Check the storage URLs, and yield warnings. Raises ConfigError.

    A missing backend is only a warning, because the store works without it.
    """
    for section, name in choices.url_settings:
        if url := getattr(settings.sections.get(section), name, ""):
            try:
                spec, values = read_url(url, choices.url_backends, settings.plugins.disabled)
            except BackendMissing as error:
                yield f"{report.where(section, name)}: {error}"
            except ValueError as error:
                report((section, name), str(error))
            else:
                try:
                    target_section(spec, values, settings, section)
                except ConfigError as error:
                    located = ConfigError(with_source(str(error)))
                    report.mistakes.add((section, name), located, (section,), ("storage",))


def _how_to_install(part: Part) -> str:
    import importlib_metadata

    from bleepstore.optional.install_command import install_command

    try:
        version = importlib_metadata.version(part.package)
    except importlib_metadata.PackageNotFoundError:
        return f"{part.name} is not installed: {install_command(part)}"
    # The distribution may be a placeholder that only reserves the name.
    return f"{part.package} {version} does not provide {part.name}: {install_command(part)}"


def _unused_backends(settings: Settings, written: Sequence[KeyPath], where: Where) -> tuple[str, ...]:
    """Warnings about sections of backends if no backend is selected: the operator expects their use."""
    chosen = settings.storage.backend
    first = {at[1]: at for at in reversed(written) if len(at) > 2 and at[0] == "storage" and at[1] != chosen}
    return tuple(
        f"{where(*at)}: is not used; to use it, set storage.backend: {name}" for name, at in first.items()
    )


def _check_complete(
    settings: Settings, tree: SettingsTree, raw: Mapping[KeyPath, RawValue], report: Reporter
) -> None:
    """Check that each section in use has its required settings. Raises ConfigError."""
    selected = {
        ("storage", settings.storage.backend): ("storage", "backend"),
        ("metadata", settings.metadata.engine): ("metadata", "engine"),
        ("encryption", settings.encryption.kms): ("encryption", "kms"),
    }
    for at in tree.plugin_sections:
        missing = tree.missing(at, raw) if len(at) == 1 or at in selected else None
        if missing is None:
            continue
        if at in selected:
            report(selected[at], f"set {dotted(missing)} too", missing)
        else:
            error = ConfigError(_with_source(f"{dotted(missing)}: must be set", raw, tree.leaves))
            report.mistakes.add(missing, error, missing)


def _credentials(raw: Mapping[KeyPath, RawValue], report: Reporter) -> bool:
    """Whether the first key pair was configured. Only one half of it is an error."""
    halves = [("auth", "access_key"), ("auth", "secret_key")]
    for one, other in (halves, reversed(halves)):
        if one in raw and other not in raw:
            report(one, f"set {dotted(other)} too", other)
    return halves[0] in raw
