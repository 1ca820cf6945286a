"""The usual mistakes with signatures. Each guess is what a client may have signed, with its explanation."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, islice
from typing import TypeAlias
from urllib.parse import unquote, urlsplit

from bleepstore.auth.signatures.canonical import canonical_path
from bleepstore.exchange import Exchange
from bleepstore.http.address import hostname
from bleepstore.secret import Secret
from bleepstore.storage.guessed_types import guess_content_type

from bleepstore_admin.tracing.cause_text import listed, quoted

MAX_HOSTS = 14
USUAL_TYPES = (
    "application/octet-stream",
    "image/png",
    "image/jpeg",
    "application/pdf",
    "text/plain",
    "application/json",
)
USUAL_PREFIXES = ("/s3", "/storage", "/minio")
KEEP_HOST = (
    "Configure the proxy to preserve the Host header with its port (nginx: `proxy_set_header Host "
    "$http_host;`)."
)
KEEP_METHOD = "A proxy must preserve the method (nginx: `proxy_cache_convert_head off;`)."
KEEP_PATH = (
    "Configure the proxy to pass the path unchanged (nginx: `proxy_pass` without a path after the port)."
)


@dataclass(frozen=True, slots=True)
class Signed:
    """The parts of a request that its signature covers."""

    method: str
    path: str
    query: str = field(repr=False)
    """Path and query are encoded, as in the request line."""
    headers: Mapping[str, str | None] = field(repr=False)
    """``None``: the request does not have this header."""
    secret: Secret
    signature: str = field(repr=False)
    is_link: bool
    version: int

    def with_header(self, name: str, value: str | None) -> Signed:
        return replace(self, headers={**self.headers, name: value})


Guess: TypeAlias = tuple[Signed, str]


def guesses(x: Exchange, sent: Signed, hosts_of_key: Sequence[str]) -> Iterator[Guess]:
    """Single mistakes, and then pairs that are usual. The caller stops at its limit."""
    hosts = list(islice(_hosts(x, sent, hosts_of_key), MAX_HOSTS))
    yield from chain(secret_guesses(sent), _methods(sent), _headers(x, sent), hosts[:6])
    yield from chain(_prefixes(x, sent), _paths(sent), _queries(sent), hosts[6:], _slashes(sent))
    # A careless proxy changes the host and the path. A link for an upload is opened in a browser.
    pairs = [(guess, _prefixes) for guess in hosts[:2]]
    pairs += [(guess, _headers) for guess in _methods(sent) if sent.is_link and guess[0].method != "HEAD"]
    for (first, cause), further in pairs:
        for second, further_cause in islice(further(x, first), 2):
            yield second, f"{cause} {further_cause}"


def secret_guesses(sent: Signed) -> Iterator[Guess]:
    secret = sent.secret.reveal()
    from_file = "ends with a line break. Remove it where the client reads the key from a file or a command."
    for variants, mistake in (
        ((f"{secret}\n", f"{secret}\r\n", f"{secret}\r"), from_file),
        ((f"{secret} ",), "ends with a space. Remove the space."),
        (
            (f"\ufeff{secret}", f"\ufeff{secret}\r\n"),
            "begins with a BOM. Save its file as UTF-8 without a BOM.",
        ),
        ((f'"{secret}"\n',), "is in quotes and ends with a line break. Remove both."),
        ((f" {secret}",), "begins with a space. Remove the space."),
        ((f'"{secret}"', f"'{secret}'"), "is in quotes. Remove them: `docker run --env-file` keeps them."),
    ):
        for variant in variants:
            yield replace(sent, secret=Secret(variant)), f"The client's secret key {mistake}"
    yield (
        replace(sent, secret=Secret(secret.strip(" \t\r\n\"'"))),
        "The server's secret key has quotes or whitespace around it, but the client's does not. Remove them "
        "where the key is configured.",
    )


def _methods(sent: Signed) -> Iterator[Guess]:
    if sent.is_link:
        for method in ("GET", "HEAD", "PUT"):
            if method != sent.method:
                cause = f"The link was signed for {method} and used with {sent.method}."
                remedy = "Sign a link for each method."
                if (method, sent.method) == ("HEAD", "GET"):
                    remedy += f" {KEEP_METHOD}"
                yield replace(sent, method=method), f"{cause} {remedy}"
    elif sent.method == "GET":
        yield replace(sent, method="HEAD"), f"It was signed for HEAD and arrived as GET. {KEEP_METHOD}"


# --- headers ------------------------------------------------------------------------------------------


def _headers(x: Exchange, sent: Signed) -> Iterator[Guess]:
    if "content-type" in sent.headers:
        yield from _types(x, sent)
    if "accept-encoding" in sent.headers:
        actual = sent.headers["accept-encoding"]
        for value in ("gzip", "gzip, deflate", "gzip, deflate, br"):
            if value != actual:
                change = f"to {quoted(actual)}" if actual else "by removing it"
                cause = f"A proxy changed `Accept-Encoding` from `{value}` {change}."
                # ``identity`` needs no guess, because the server accepts it.
                yield (
                    sent.with_header("accept-encoding", value),
                    f"{cause} Configure the proxy to preserve this header.",
                )
    if sent.version == 2 and sent.is_link:
        yield from _headers_of_link_v2(x, sent)
    # Node sends the characters of a value as ISO-8859-1, and its SDK signs them as UTF-8.
    if foreign := {name: value for name, value in sent.headers.items() if value and not value.isascii()}:
        headers = {
            **sent.headers,
            **{name: text.encode().decode("latin-1") for name, text in foreign.items()},
        }
        cause = f"The value of {listed([*foreign])} was signed as UTF-8 and sent as ISO-8859-1."
        yield replace(sent, headers=headers), f"{cause} Use only ASCII in headers: percent-encode the value."


def _headers_of_link_v2(x: Exchange, sent: Signed) -> Iterator[Guess]:
    """Guess which headers of a Version 2 link differ from the signed ones.

    The signature covers headers that the link does not name. The signed ones are in its query.
    """
    signed = {name.lower(): value.encode().decode("latin-1") for name, value in x.query.items()}
    names = [name for name, value in sent.headers.items() if value and value != signed.get(name)]
    if names := [name for name in names if name != "content-type"]:
        changed = [name for name in names if name in signed]
        added = [name for name in names if name not in signed]
        cause = f"The link was signed with a different value of {listed(changed)}. " if changed else ""
        cause += f"The link was signed without {listed(added)}, and used with it. " if added else ""
        headers = {**sent.headers, **dict.fromkeys(names)}
        yield replace(sent, headers=headers), f"{cause}Sign the link with the headers that are sent."


def _types(x: Exchange, sent: Signed) -> Iterator[Guess]:
    actual = sent.headers["content-type"] or ""
    plain = actual.partition(";")[0].strip()
    of_key = guess_content_type(x.key or "")
    # boto3 writes the type into the query of a link with Version 2.
    in_query = x.query.get("content-type") or x.query.get("Content-Type")
    candidates = ["" if sent.version == 2 else None, in_query, plain or None, of_key, *USUAL_TYPES]
    is_form = plain == "multipart/form-data"
    shown = quoted(plain if is_form else actual)  # the boundary is random
    for value in dict.fromkeys(candidates):
        if value is None or value == actual or not value.isascii():
            continue
        cause = f"It was signed with {quoted(f'Content-Type: {value}')} and sent "
        cause += f"with {shown}." if actual else "without this header."
        remedy = "Send the type that was signed, or sign the type that is sent."
        if not value:
            cause = f"It was signed with an empty `Content-Type` and sent with {shown}."
            remedy = "Sign the type too (boto3: `ContentType`), or use Signature Version 4 (boto3: `s3v4`)."
        if not value and sent.method != "PUT":
            remedy = "Do not send this header, or use Signature Version 4 (boto3: `s3v4`)."
        elif is_form:
            remedy = f"Send the file itself as the body, not a FormData. {remedy}"
        yield sent.with_header("content-type", value), f"{cause} {remedy}"


def _hosts(x: Exchange, sent: Signed, hosts_of_key: Sequence[str]) -> Iterator[Guess]:
    if (actual := sent.headers.get("host")) is None:
        return
    forwarded = x.headers.get("x-forwarded-host", "").rpartition(",")[2].strip()
    is_proxied = bool(forwarded) or not x.headers.keys().isdisjoint(("x-forwarded-for", "x-real-ip", "via"))
    for host in dict.fromkeys(_host_candidates(x, actual, forwarded, hosts_of_key)):
        if not host or host == actual or not host.isascii():
            continue
        lost_port = host.startswith(f"{actual}:")
        if sent.is_link:
            cause = f"The link was signed for the host {quoted(host)} and opened as {quoted(actual)}."
        else:
            cause = f"The request was signed for the host {quoted(host)} and arrived with {quoted(actual)}."
        if lost_port and host.endswith((":80", ":443")):
            remedy = "Leave the default port out of the client's endpoint."
        elif lost_port:
            remedy = f"A proxy dropped the port. {KEEP_HOST}"
        elif is_proxied or not sent.is_link:
            remedy = KEEP_HOST if not sent.is_link or host == forwarded else f"{_SIGN_FOR_HOST} {KEEP_HOST}"
        else:
            remedy = f"{_SIGN_FOR_HOST} A proxy must preserve the Host header."
        yield sent.with_header("host", host), f"{cause} {remedy}"


_SIGN_FOR_HOST = "Sign links with a client whose endpoint is the address at which they are opened."


def _host_candidates(x: Exchange, actual: str, forwarded: str, hosts_of_key: Sequence[str]) -> Iterator[str]:
    server = x.services.settings.server
    name = hostname(actual)
    port = actual[len(name) :]
    own_port = f":{urlsplit(server.url).port or server.port}"
    # With the bucket in the host, the other names begin with it too.
    bucket = f"{x.bucket_name}." if name.startswith(f"{x.bucket_name}.") else ""
    yield forwarded
    if forwarded_port := x.headers.get("x-forwarded-port"):
        yield f"{hostname(forwarded or actual)}:{forwarded_port}"
    yield from re.findall(r'(?i)\bhost="?([^";,]+)', x.headers.get("forwarded", ""))[:1]
    known = [urlsplit(server.public_url).netloc, *hosts_of_key]
    yield from (bucket + host for host in known if host)
    yield from (name + own_port, name)
    if forwarded:
        yield hostname(forwarded) + own_port
    yield from (bucket + domain + end for domain in server.domains[:3] for end in (own_port, port, ""))
    local = dict.fromkeys(("localhost", "127.0.0.1", hostname(urlsplit(server.url).netloc) or "localhost"))
    yield from (bucket + other + end for end in (port, own_port) for other in local)
    if not port:
        yield from (f"{name}:{usual}" for usual in (443, 80, 9000, 8080))


# --- path and query -----------------------------------------------------------------------------------


def _prefixes(x: Exchange, sent: Signed) -> Iterator[Guess]:
    named = (x.headers.get("x-forwarded-prefix", ""), urlsplit(x.services.settings.server.public_url).path)
    for prefix in dict.fromkeys(prefix.rstrip("/") for prefix in (*named, *USUAL_PREFIXES)):
        if prefix and prefix.isascii():
            cause = f"A proxy removed {quoted(prefix)} from the path."
            cause += " The signature covers the path, so give the server its own host name or port."
            yield replace(sent, path=prefix + sent.path), cause
            if sent.path == "/":  # botocore adds no slash to the path of an endpoint
                yield replace(sent, path=prefix), cause


def _paths(sent: Signed) -> Iterator[Guess]:
    path = sent.path
    encoded = canonical_path(path)
    bucket, _, key = path[1:].partition("/")
    decoded = (
        f"The path was decoded after it was signed, or the client encoded it twice to sign it. {KEEP_PATH}"
    )
    plus = "A `+` and a space were swapped in the path. Encode them as `%2B` and `%20`."
    variants = {
        path.replace("%20", "%2B"): plus,
        encoded.replace("%2B", "%20"): plus,
        encoded.replace("%", "%25"): decoded,
        path.replace("%", "%25"): decoded,
        f"/{bucket}/{key.replace('/', '%2F')}" if key else path: decoded,
        encoded if sent.version == 2 else path: decoded,  # Version 2 signs the encoding as it is
        path.replace("%25", "%"): "The path was encoded twice. Use the address as it was signed.",
    }
    unchanged = (path,) if sent.version == 2 else (path, encoded)
    yield from ((replace(sent, path=new), cause) for new, cause in variants.items() if new not in unchanged)


def _slashes(sent: Signed) -> Iterator[Guess]:
    path = sent.path
    if "//" in path:
        cause = "The path has a doubled slash, and was signed with a single one."
        yield (
            replace(sent, path=re.sub("/+", "/", path)),
            f"{cause} Check the slashes in the endpoint and key.",
        )
    cause = f"The path was signed with a doubled slash, which was merged into one. {KEEP_PATH}"
    slashes = [at for at, character in enumerate(path[:1024]) if character == "/"]
    for at in (*slashes[1:4], 0):
        yield replace(sent, path=f"{path[:at]}/{path[at:]}"), cause


def _queries(sent: Signed) -> Iterator[Guess]:
    query = sent.query
    signature = sent.signature
    decoded = "The query was decoded after it was signed, so a `+` became a space. Use the address unchanged."
    twice = "The query was encoded twice. Use the address as it was signed."
    for variant, cause in (
        (replace(sent, query=query.replace("+", "%2B"), signature=signature.replace(" ", "+")), decoded),
        (replace(sent, query=query.replace("%25", "%"), signature=unquote(signature)), twice),
    ):
        if variant != sent:
            yield variant, cause
    if sent.is_link:  # applications append a name for the download, or a number against caches
        parts = query.split("&")
        for count in (1, 2):
            names = [part.partition("=")[0] for part in parts[-count:]]
            if {"X-Amz-Signature", "Signature", "Expires"}.isdisjoint(names):
                cause = f"The parameter {' and '.join(map(quoted, names))} was added to the signed link."
                yield replace(sent, query="&".join(parts[:-count])), f"{cause} Add it before signing."
