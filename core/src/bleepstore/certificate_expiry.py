"""Reports certificates that end soon or have ended.

Authority: RFC 7468, section 5 (PEM), and RFC 5280, section 4.1 (the fields of a certificate). The dates are
read here, because ``cryptography`` needs several MiB of memory and ``ssl`` decodes only authorities.
"""

from __future__ import annotations

import base64
import contextlib
import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from bleepstore.problems import Problem
from bleepstore.terminal import format_time

_MAX_NOTICE = timedelta(days=30)
_NOTICE_SHARE = 5
"""A certificate is near its end in the last of this many parts of its life, but at most for _MAX_NOTICE. So a
certificate that lives for days, and is renewed when a third is left, is never reported."""
_PEM = re.compile(rb"-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----([^-]+)-----END ")
# Tags of DER.
_VERSION = 0xA0
_UTC_TIME = 0x17


class _Validity(NamedTuple):
    """The period in which a certificate is valid."""

    start: datetime
    end: datetime

    def ends_soon(self, now: datetime) -> bool:
        """Whether it is near its end, or has ended."""
        return self.end - now < min(_MAX_NOTICE, (self.end - self.start) / _NOTICE_SHARE)


class LoadedCertificates:
    """The certificates that a file had when this process loaded it. Clients see these, not the file."""

    def __init__(self, file: Path) -> None:
        """Create it when the process loads the PEM file. It raises nothing."""
        self._file = file
        self._loaded = _read_validities(file)

    def reload(self) -> None:
        """Read the dates again. Call this after the process has reloaded the file."""
        self._loaded = _read_validities(self._file)

    def problems(self, now: int, section: str, reload: str, *, serves_clients: bool) -> Iterator[Problem]:
        """The problem of the certificate that ends first, if it has one.

        ``now``: milliseconds since 1970. ``section``: its settings. ``reload``: the step that makes the
        server read the file again. ``serves_clients``: requests of clients fail without the certificate.
        """
        time = datetime.fromtimestamp(now / 1000, UTC)
        ending = [(one.end, number) for number, one in enumerate(self._loaded, 1) if one.ends_soon(time)]
        if not ending:
            return
        end, number = min(ending)
        name = f"Certificate {number} in" if len(self._loaded) > 1 else "The certificate in"
        in_file = _read_validities(self._file)
        if in_file and not any(one.ends_soon(time) for one in in_file):
            remedy = f"The file has been renewed, but the server still uses the old certificate: {reload}."
        else:
            alternative = ", or remove it from the file if it is not needed" if number > 1 else ""
            remedy = f"Renew the certificate{alternative}. Then {reload}."
        has_ended = end <= time
        peers = "Clients" if serves_clients else "Other nodes"
        yield Problem(
            kind="certificate-expired" if has_ended else "certificate-expiring",
            subject=section,
            severity="critical" if has_ended else "warning",
            text=f"{name} {self._file} ({section}.certificate) {'expired' if has_ended else 'expires'} at "
            f"{format_time(end)}. {peers} {'cannot' if has_ended else 'will fail to'} verify it.",
            remedy=remedy,
            fails_requests=serves_clients and self._loaded[0].end <= time,
        )


def _read_validities(file: Path) -> Sequence[_Validity]:
    """The periods of the certificates in a PEM file, in its order. Unreadable ones are left out."""
    try:
        content = file.read_bytes() if file.is_file() else b""  # reading a pipe would wait for its writer
    except OSError:
        return ()
    validities = []
    for encoded in _PEM.findall(content):
        with contextlib.suppress(ValueError, IndexError):
            validities.append(_validity(base64.b64decode(encoded)))
    return validities


def _validity(der: bytes) -> _Validity:
    """Read the validity period of a certificate. Raises ValueError, IndexError."""
    certificate = _elements(der)[0][1]
    signed_part = _elements(certificate)[0][1]
    fields = [content for tag, content in _elements(signed_part) if tag != _VERSION]
    start, end = _elements(fields[3])  # after the serial number, the algorithm and the issuer
    return _Validity(_time(*start), _time(*end))


def _elements(der: bytes) -> Sequence[tuple[int, bytes]]:
    """Tag and content of consecutive elements. Raises IndexError."""
    elements = []
    at = 0
    while at < len(der):
        tag, length, at = der[at], der[at + 1], at + 2
        if length > 0x7F:  # the long form: the number of bytes that contain the length
            count = length & 0x7F
            length, at = int.from_bytes(der[at : at + count]), at + count
        elements.append((tag, der[at : at + length]))
        at += length
    return elements


def _time(tag: int, digits: bytes) -> datetime:
    """Parse ``YYMMDDHHMMSSZ``, or ``YYYYMMDDHHMMSSZ`` from the year 2050 on. Raises ValueError."""
    text = digits.decode("ascii")
    if tag == _UTC_TIME:
        text = ("19" if text >= "50" else "20") + text
    return datetime.fromisoformat(f"{text[:8]}T{text[8:14]}Z")
