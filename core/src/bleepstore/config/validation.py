"""Checks settings beyond their types: ranges, names, files and duplicate accounts."""

from __future__ import annotations

import ipaddress
import stat
from collections.abc import Callable, Iterable
from urllib.parse import urlsplit

from bleepstore._time_units import DAY
from bleepstore.auth.users.accounts import canonical_id
from bleepstore.config.console_address import console_address
from bleepstore.config.parsing.file import dotted
from bleepstore.config.parsing.mistakes import Reporter
from bleepstore.http.forwarded import read_address
from bleepstore.kms import UnknownKey, key_name
from bleepstore.objects.encryption.root_keys import ANY_KEY, LOCAL, parse_key
from bleepstore.settings import AuthSettings, Settings, UserSettings

MAX_INLINE_LIMIT = 1024 * 1024
Where = Callable[..., str]
"""Returns the source of a setting and its name, for messages."""
_FOR_TESTS = ("server", "for_tests")
_KMS = ("encryption", "kms")


def check_settings(settings: Settings, report: Reporter) -> None:
    """Check the ranges and combinations of settings."""
    for name, value, minimum, maximum in _numbers(settings):
        if not minimum <= value <= maximum:
            report(tuple(name.split(".")), f"expected {minimum} to {maximum}, found {value}")
    _check_server(settings, report)
    _check_for_tests(settings, report)
    _check_websites(settings, report)
    _check_console(settings, report)
    if settings.server.lenient:
        check_leniency(settings, report)
    _check_accounts(settings, report)
    _check_encryption(settings, report)
    if settings.users or settings.groups or settings.policies:
        from bleepstore.config.user_checks import check_users  # it imports most of IAM

        check_users(settings, report)


def _numbers(settings: Settings) -> Iterable[tuple[str, int, int, int]]:
    server = settings.server
    limits = settings.server.limits
    huge = 1 << 62
    yield "server.port", server.port, 0, 65535
    if server.workers != "auto":
        yield "server.workers", server.workers, 1, 1024
    yield "server.keep_alive", server.keep_alive, 1, 86_400
    yield "server.shutdown_grace", server.shutdown_grace, 0, 86_400
    yield "server.limits.header_bytes", limits.header_bytes, 4096, 16 * 1024**2
    yield "server.limits.xml_bytes", limits.xml_bytes, 64 * 1024, 64 * 1024**2
    yield "server.limits.object_bytes", limits.object_bytes, 1, huge
    yield "server.limits.put_bytes", limits.put_bytes, 1, huge
    yield "server.limits.connections", limits.connections, 1, 1_000_000
    yield "storage.inline_limit", settings.storage.inline_limit, 0, MAX_INLINE_LIMIT
    yield "upkeep.interval", settings.upkeep.interval, 1, 86_400
    yield "upkeep.upload_expiry_days", settings.upkeep.upload_expiry_days, 1, 36_500
    yield "upkeep.scrub_days", settings.upkeep.scrub_days, 0, 36_500
    yield "lifecycle.day", settings.lifecycle.day, 1000, DAY
    yield "events.keep_days", settings.events.keep_days, 1, 36_500
    yield "events.backlog", settings.events.backlog, 1, 1_000_000_000


def _check_server(settings: Settings, report: Reporter) -> None:
    server = settings.server
    tls = settings.server.tls
    if not server.region or not _is_token(server.region):
        # The region is part of the scope of every signature, where slashes separate the parts.
        report(("server", "region"), "must be a name without spaces, commas or slashes")
    for n, proxy in enumerate(server.trusted_proxies):
        try:
            ipaddress.ip_network(proxy, strict=False)
        except ValueError:
            report(("server", "trusted_proxies", f"[{n}]"), f"{proxy!r} is not an IP address or network")
    if (tls.certificate is None) != (tls.key is None):
        one, other = ("key", "certificate") if tls.certificate is None else ("certificate", "key")
        report(("server", "tls", one), f"set server.tls.{other} too", ("server", "tls", other))
    for name, path in (("certificate", tls.certificate), ("key", tls.key)):
        if path is None:
            continue
        try:
            missing = not stat.S_ISREG(path.stat().st_mode)  # since Python 3.14, `is_file` hides all errors
        except (FileNotFoundError, NotADirectoryError, ValueError):
            missing = True
        except OSError as error:  # others than root cannot read the folder of Let's Encrypt
            report(("server", "tls", name), f"{path}: {error.strerror}")
            continue
        if missing:
            report(("server", "tls", name), f"{path}: no such file")


def _check_for_tests(settings: Settings, report: Reporter) -> None:
    server = settings.server
    if server.for_tests and server.workers not in ("auto", 1):
        report(("server", "workers"), "a server with --for-tests can have only one worker")
    if settings.storage.cold_classes == "archive" and not server.for_tests:
        report(
            ("storage", "cold_classes"),
            "'archive' needs --for-tests; other servers can use 'accept'",
            _FOR_TESTS,
        )


def check_leniency(settings: Settings, report: Reporter) -> None:
    """Check that a lenient server is for tests, and listens only on loopback. Raises ConfigError.

    Websites and all APIs listen on ``server.host``.
    """
    if not settings.server.for_tests:
        report(("server", "lenient"), "only a server with --for-tests can be lenient", _FOR_TESTS)
    hosts = {("server", "host"): settings.server.host}
    if settings.console.enabled and not report.mistakes.affect(("console",)):
        hosts["console", "address"] = console_address(settings)[0]
    for name, host in hosts.items():
        address = read_address(host)
        if host != "localhost" and not (address and address.is_loopback):
            report(
                name,
                f"a lenient server accepts any credentials, so it must listen on a loopback "
                f"address, not on {host!r}: use 127.0.0.1, or remove --lenient (server.lenient)",
            )


def _check_websites(settings: Settings, report: Reporter) -> None:
    server = settings.server
    # The console and the commands call the S3 API at these names.
    taken = {"127.0.0.1", server.host, *server.domains, urlsplit(server.public_url).hostname or ""}
    for name in server.websites:
        if name.lower().rstrip(".") in map(str.lower, taken):
            report(("server", "websites", name), f"{name} is an address of the S3 API; use another host name")


def _check_console(settings: Settings, report: Reporter) -> None:
    try:
        console_address(settings)
    except ValueError as error:
        report(("console", "address"), f"{error}")
    for name, url in (("server", settings.server.public_url), ("console", settings.console.public_url)):
        if url and not _is_public_url(url, with_path=name == "console"):
            report((name, "public_url"), f"{url!r} is not a URL such as https://{name}.example.com")


def _is_public_url(url: str, *, with_path: bool) -> bool:
    try:
        parts = urlsplit(url)
        valid = parts.port != 0  # raises ValueError for an invalid port
    except ValueError:
        return False
    valid = valid and url.isascii() and url.isprintable() and " " not in url
    valid = valid and parts.scheme in ("http", "https") and bool(parts.hostname) and "@" not in parts.netloc
    return valid and not parts.query and not parts.fragment and (with_path or parts.path in ("", "/"))


def _check_encryption(settings: Settings, report: Reporter) -> None:
    # The key file is not checked: without it the server starts, and serves unencrypted objects.
    encryption = settings.encryption
    if encryption.root_kms_key and encryption.kms == LOCAL:
        report(("encryption", "root_kms_key"), "set encryption.kms too, such as transit", _KMS)
    names: dict[tuple[str, ...], str] = {("kms_key",): encryption.kms_key}
    names |= {("kms_keys", f"[{n}]"): name for n, name in enumerate(encryption.kms_keys) if name != ANY_KEY}
    for at, name in names.items() if encryption.kms == LOCAL else ():
        try:
            if name:
                key_name(name)
        except UnknownKey:
            text = "a key name can contain only letters, digits and _ . - /"
            report(("encryption", *at), f"{name!r}: {text}", _KMS)
    if encryption.root_key is not None and not encryption.has_root_key:
        # Compose passes a missing variable as an empty one, and objects would be stored unencrypted.
        report(("encryption", "root_key"), "is empty: set the key, or remove the setting")
    if encryption.root_key:
        try:
            parse_key(encryption.root_key.reveal().strip())
        except ValueError as error:
            report(("encryption", "root_key"), f"{error}")


def _check_accounts(settings: Settings, report: Reporter) -> None:
    auth = settings.auth
    taken: dict[str, dict[str, str]] = {"access_key": {}, "user_id": {}, "email": {}}
    accounts: list[tuple[tuple[str, ...], AuthSettings | UserSettings]] = [(("auth",), auth)]
    accounts += [(("auth", "users", f"[{n}]"), user) for n, user in enumerate(auth.users)]
    for at, account in accounts:
        for name, value in (("access_key", account.access_key), ("secret_key", account.secret_key)):
            if not value:
                report((*at, name), "must not be empty")
        # The root user of MinIO can have slashes. The dialect of the store is not known yet.
        marks, named = (" ,", "spaces or commas") if account is auth else (" ,/", "spaces, commas or slashes")
        if not account.access_key.isprintable() or any(mark in account.access_key for mark in marks):
            report((*at, "access_key"), f"must not contain {named}")
        if any("\ud800" <= character <= "\udfff" for character in account.user_id):
            report((*at, "user_id"), "must be valid UTF-8")
        one = dotted(report.mistakes.as_written(at))
        # An id that is derived from an access key also depends on the store: see auth.account_ids.
        derived = canonical_id(account.access_key)
        if account is auth or derived == auth.user_id:
            derived = ""
        for name, value, shown in (
            ("access_key", account.access_key, account.access_key),
            ("user_id", account.user_id or derived, account.user_id),
            ("email", account.email.lower(), account.email),
        ):
            other = taken[name].setdefault(value, one) if value else one
            if other != one:
                causes = [(*at, "access_key")] if name == "user_id" else []  # the id can derive from it
                report((*at, name), f"{shown!r} is already used by {other}", *causes)


def _is_token(text: str) -> bool:
    return text.isprintable() and not any(mark in text for mark in " ,/")
