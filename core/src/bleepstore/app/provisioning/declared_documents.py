"""Passes ``lifecycle``, ``notifications`` and ``policy`` of an entry through the checks of the operations.

These checks read no metadata, so they also run without a store.
"""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import Any

from bleepstore.app.plugins.hooks import Hooks
from bleepstore.auth.policies.named_buckets import NamedBucket, documents_of_owner
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import BucketRecord
from bleepstore.settings import BucketDocument, BucketSettings
from bleepstore.xml.json_form import InvalidJson

OPTIONS = ("lifecycle", "notifications", "policy")
_ID_KEYS = {"lifecycle": "ID", "notifications": "Id"}
_PRINCIPAL_ARN = re.compile(r'"arn:aws:iam::(?P<account>[^:"]*):(?P<resource>root|user/(?P<user>[^"]+))"')

_Check = Callable[[dict[str, Any]], Awaitable[bytes | None]]


def planned_bucket(services: Services, entry: BucketSettings) -> BucketRecord:
    """The bucket of an entry before it exists."""
    named = NamedBucket.parse(entry.name)
    owner = named.account(services.accounts) or services.accounts.first
    documents = frozenset(documents_of_owner(owner))
    return BucketRecord(id=0, name=named.name, owner=owner.id, region="", created=0, documents=documents)


def place_of(entry: BucketSettings, option: str, at: tuple[str, ...] = ()) -> str:
    """The beginning of a message about an option, or about a rule in its document."""
    places: dict[tuple[str, ...], str] = getattr(getattr(entry, option), "places", {})
    return places.get(at) or places.get(()) or f"buckets: {entry.name}: {option}"


async def declared_documents(
    services: Services, entry: BucketSettings, errors: list[str], *, has_store: bool
) -> dict[str, bytes]:
    """The documents to store, by option. An invalid one is left out, and its ``errors`` are added."""
    bucket = planned_bucket(services, entry)
    documents = {}
    for option in OPTIONS:
        text: BucketDocument | None = getattr(entry, option)
        if text is None:
            continue
        document = json.loads(text)
        check: _Check
        if option == "policy":
            # Without the store, the numbers of its accounts are unknown.
            check = partial(_check_policy, services, bucket, any_name=not has_store or is_lenient(services))
        elif services.is_trial:
            continue  # a test restore neither expires nor sends anything
        elif option in services.disabled_features:
            if any(_rules(document)):
                errors.append(f"{place_of(entry, option)}: {_why_inactive(services, option)}")
            continue
        else:
            _add_ids(document, _ID_KEYS[option])
            check = partial(services.shared[Hooks].feature(option).check_declared, services, bucket)

        try:
            body = await check(document)
        except (S3Error, InvalidJson) as error:
            faults = await _invalid_rules(check, document) or {(): error_text(error)}
            errors += dict.fromkeys(f"{place_of(entry, option, at)}: {fault}" for at, fault in faults.items())
        else:
            if body is not None:
                documents[option] = body
    return documents


def _why_inactive(services: Services, feature: str) -> str:
    if feature in services.settings.plugins.disabled:
        return f"the feature {feature} is disabled: remove it from plugins.disabled, or remove these rules"
    return f"the feature {feature} is not installed: install bleepstore-features, or remove these rules"


def _rules(document: dict[str, Any]) -> Iterator[tuple[str, int, Any]]:
    """Each rule or statement, after the key of its list and its index."""
    for key, items in document.items():
        for n, rule in enumerate(items if isinstance(items, list) else ()):
            yield key, n, rule


def _add_ids(document: dict[str, Any], id_key: str) -> None:
    """Add ids that are the same at each start. They identify the rules when their entry is removed."""
    for number, (_, _, rule) in enumerate(_rules(document), 1):
        rule[id_key] = rule.get(id_key) or f"configuration-{number}"


async def _check_policy(
    services: Services, bucket: BucketRecord, document: dict[str, Any], *, any_name: bool
) -> bytes:
    from bleepstore.auth.policies.bucket_policy import check

    text = _with_own_account(services, json.dumps(document, ensure_ascii=False, separators=(",", ":")))
    body = text.encode(errors="surrogatepass")  # the check refuses a lone surrogate
    check(body, bucket.name, services.accounts, services.dialect, any_name=any_name)
    return body


def _with_own_account(services: Services, policy: str) -> str:
    """The policy with this store's account number in the ARNs of declared users, and in those without one.

    The number differs between stores, so one file could not name a user on all of them. Raises S3Error.
    """
    declared = {user.user_name for user in services.settings.users}
    number = services.accounts.first.number

    def own_arn(arn: re.Match[str]) -> str:
        is_own = arn["user"] in declared or (arn["user"] is None and not arn["account"])
        if not (is_own or arn["account"]):
            raise S3Error("MalformedPolicy", f"{arn[0]} names a user that is not in `users`")
        return f'"arn:aws:iam::{number}:{arn["resource"]}"' if is_own else arn[0]

    return _PRINCIPAL_ARN.sub(own_arn, policy)


async def _invalid_rules(check: _Check, document: dict[str, Any]) -> dict[tuple[str, ...], str]:
    """Check each rule alone, to find the lines of all mistakes."""
    others = {key: value for key, value in document.items() if not isinstance(value, list)}
    faults: dict[tuple[str, ...], str] = {}
    for key, n, rule in _rules(document):
        try:
            await check({**others, key: [rule]})
        except (S3Error, InvalidJson) as error:
            faults[key, f"[{n}]"] = error_text(error)
    return faults


def error_text(error: S3Error | InvalidJson) -> str:
    if isinstance(error, InvalidJson):
        return f"{'.'.join(error.at)}: {error}"
    # Clients get neither the reason of a refusal nor the detail in the message.
    parts = (error.message.removesuffix("."), error.elements.get("Detail"), *getattr(error, "__notes__", ()))
    return f"{': '.join(filter(None, parts))} ({error.code})"
