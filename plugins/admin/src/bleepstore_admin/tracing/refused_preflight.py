"""The cause of a refused preflight request: the origin, method or header that no CORS rule allows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from bleepstore.auth.refusal_reasons import evidence_of
from bleepstore.exchange import Exchange

from bleepstore_admin.tracing.cause_text import joined, listed, quoted
from bleepstore_admin.tracing.permission_probes import without_waiting


class _Patterns(Protocol):
    texts: tuple[str, ...]

    def match(self, text: str) -> bool: ...


class _Rule(Protocol):
    """The shape of ``ParsedCorsRule`` of the S3 API, which this package cannot import."""

    origins: _Patterns
    methods: tuple[str, ...]
    headers: _Patterns


def refused_preflight(x: Exchange) -> str:
    """The cause of a refused CORS preflight.

    The evidence is the rules of the bucket, the requested headers, and their maximum number.
    """
    evidence = evidence_of(x)
    if x.method != "OPTIONS" or not isinstance(evidence, tuple):
        return ""
    rules, names, limit = evidence
    origin = x.headers["origin"]
    method = x.headers.get("access-control-request-method", "")
    if x.error == "BadRequest":
        return (
            method
            and f"No CORS rule can allow the method {quoted(method)}. Use GET, HEAD, PUT, POST or DELETE."
        )
    if len(names) > limit:
        return (
            f"The preflight lists {len(names)} headers, but at most {limit} are allowed. Send fewer headers."
        )
    with_star = [text for text in (origin, *names) if "*" in text]
    if with_star:
        # CORS rules have no escape, so the usual advice would allow other origins or headers.
        return (
            f"No CORS rule allows the preflight, which lists {listed(with_star)}. In a rule, `*` is a "
            "wildcard, so do not copy it there. Send the real origin and header names."
        )
    return _by_rules(rules, origin, method, names) if rules else _without_rules(x, origin, method, names)


def _without_rules(x: Exchange, origin: str, method: str, names: Sequence[str]) -> str:
    defaults = x.services.settings.server.cors_origins
    name = x.bucket_name
    refusal = f"so the origin {quoted(origin)} may not send {method}"
    setting = f"The setting server.cors_origins allows only {listed(defaults)}." if defaults else ""
    if name is None:
        cause = f"The request does not address a bucket that could have CORS rules, {refusal}."
        return joined(cause, setting, "Add the origin to server.cors_origins.")
    if without_waiting(_is_missing(x, name)):
        cause = f"The bucket {quoted(name)} does not exist and has no CORS rules, {refusal}."
        return joined(cause, setting, "Check the address, or create the bucket and give it a CORS rule.")
    headers = f" and the headers {listed(names)}" if names else ""
    return joined(
        f"The bucket {quoted(name)} has no CORS rules, {refusal}.",
        setting,
        f"Add a rule for this origin and method{headers} with PutBucketCors, "
        "or add the origin to server.cors_origins.",
    )


async def _is_missing(x: Exchange, bucket: str) -> bool:
    return await x.services.metadata.bucket(bucket) is None


def _by_rules(rules: Sequence[_Rule], origin: str, method: str, names: Sequence[str]) -> str:
    """Explain why no rule matches.

    The nearest rule has the origin, or else the method, or else most of the headers.
    """
    numbered = list(enumerate(rules, 1))
    of_origin = [(number, rule) for number, rule in numbered if rule.origins.match(origin)]
    candidates = of_origin or numbered
    candidates = [(number, rule) for number, rule in candidates if method in rule.methods] or candidates
    refused = {
        number: [name for name in names if not rule.headers.match(name)] for number, rule in candidates
    }
    number, rule = min(candidates, key=lambda candidate: len(refused[candidate[0]]))
    headers = f"the header{'s' if len(refused[number]) > 1 else ''} {listed(refused[number])}"
    additions = ["the origin to AllowedOrigins"] * (not of_origin)
    additions += [f"{method} to AllowedMethods"] * (method not in rule.methods)
    additions += [f"{headers} to AllowedHeaders"] * bool(refused[number])
    if not of_origin:
        cause = f"No CORS rule on the bucket allows the origin {quoted(origin)}."
        nearest = f"allows {listed(rule.origins.texts)}"
    elif method not in rule.methods:
        cause = f"No CORS rule on the bucket allows the method {method} for the origin {quoted(origin)}."
        nearest = f"allows {', '.join(dict.fromkeys(rule.methods))}"
    else:
        cause = (
            f"No CORS rule on the bucket allows {method} from {quoted(origin)} with the requested headers."
        )
        nearest = f"does not allow {headers}"
    return joined(
        cause,
        f"The closest match, rule {number}, {nearest}.",
        f"Add {', and '.join(additions)} with PutBucketCors.",
    )
