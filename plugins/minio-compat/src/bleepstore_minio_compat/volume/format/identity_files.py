"""The users, groups, policies and service accounts in `.minio.sys/config/iam`.

    users/NAME/identity.json              policydb/users/NAME.json     the names of its policies
    groups/NAME/members.json              policydb/groups/NAME.json
    service-accounts/KEY/identity.json    policies/NAME/policy.json

The temporary credentials in `sts/` are not read. No problem quotes a document, because they contain secrets.
"""

import json
import stat
from base64 import b64decode, urlsafe_b64decode
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, TypeVar

from bleepstore.secret import Secret

from bleepstore_minio_compat.volume.format import kms_documents
from bleepstore_minio_compat.volume.format.reader import Volume
from bleepstore_minio_compat.volume.format.reasons import Problem, UnreadableError, damaged, unknown_format
from bleepstore_minio_compat.volume.format.volume_files import entries, folder_exists

T = TypeVar("T")

ALL = "*"
"""The name for a problem of a whole folder, such as `users`."""
_IAM = (".minio.sys", "config", "iam")
_FILES = {
    "users": "identity.json",
    "service-accounts": "identity.json",
    "groups": "members.json",
    "policies": "policy.json",
}
_STATUSES = {"on": True, "enabled": True, "off": False, "disabled": False}
_CLAIMS_OF_PROVIDERS = frozenset({"ldapUser", "ldapUsername", "sub", "iss", "roleArn", "policy"})


@dataclass(slots=True)
class Key:
    """The key pair of a user or a service account."""

    access_key: str
    secret_key: Secret
    is_enabled: bool
    expires: datetime | None
    parent: str = ""
    name: str = ""
    description: str = ""
    policy: dict[str, Any] = field(default_factory=dict)
    """Narrows the permissions of the parent, unless it is empty."""
    groups: list[str] = field(default_factory=list)
    problem: Problem | None = None
    """Why the policy of a service account is unknown."""


@dataclass(slots=True)
class Group:
    is_enabled: bool
    members: list[str]


@dataclass(frozen=True, slots=True)
class IdentityFiles:
    """The methods block. They return problems and do not raise."""

    volume: Volume
    kms_key: bytes | None = field(default=None, repr=False)

    def exist(self) -> bool:
        return any(next(self._names(folder), None) for folder in _FILES)

    def users(self) -> dict[str, Key | Problem]:
        return self._all("users", _key)

    def service_accounts(self) -> dict[str, Key | Problem]:
        return self._all("service-accounts", _service_account)

    def groups(self) -> dict[str, Group | Problem]:
        return self._all("groups", _group)

    def policies(self) -> dict[str, dict[str, Any] | Problem]:
        """The policies by name. MinIO stores a built-in policy only if it was replaced."""
        return self._all("policies", _policy)

    def attached(self, kind: str, name: str) -> list[str] | Problem:
        """The names of the policies of a `user` or a `group`."""
        try:
            document = self._document(f"policydb/{kind}s/{name}.json")
            names = [] if document is None else _member(document, "policy", str).split(",")
        except UnreadableError as error:
            return error.problem
        return sorted({name.strip() for name in names} - {""})

    def _all(self, folder: str, parse: Callable[[str, dict[str, Any]], T]) -> dict[str, T | Problem]:
        records: dict[str, T | Problem] = {}
        for name, problem in self._names(folder):
            try:
                records[name] = problem or parse(
                    name, self._document(f"{folder}/{name}/{_FILES[folder]}") or {}
                )
            except UnreadableError as error:
                records[name] = error.problem
        return dict(sorted(records.items()))

    def _names(self, folder: str) -> Iterator[tuple[str, Problem | None]]:
        """The paths below `folder` that have its file, or cannot be listed. A name can contain `/`."""
        root = self.volume.root
        top = (*_IAM, folder)
        paths = [tuple[str, ...]()]
        while paths:
            path = paths.pop()
            try:
                listed = list(entries(root, (*top, *path))) if folder_exists(root, (*top, *path)) else []
            except UnreadableError as error:
                yield "/".join(path) or ALL, error.problem
                continue
            for name, file_type in listed:
                if path and name == _FILES[folder]:
                    yield "/".join(path), None
                elif file_type != stat.S_IFREG:
                    paths.append((*path, name))

    def _document(self, path: str) -> dict[str, Any] | None:
        """Read a JSON document; `None` if it is missing. Raises `UnreadableError`."""
        names = (*_IAM, *path.split("/"))
        data = self.volume.system_document(*names[1:])
        if data is None:
            return None
        if kms_documents.is_encrypted(data):
            data = kms_documents.decrypt(data, "/".join(names), self.kms_key)
        return _json_object(
            data, f"{path} is not a JSON object; older releases encrypt it with the root credentials"
        )


def _json_object(data: bytes, fault: str) -> dict[str, Any]:
    try:
        document = json.loads(data)
        json.dumps(document, ensure_ascii=False).encode()  # refuses lone surrogates
    except (ValueError, RecursionError):
        document = None
    if not isinstance(document, dict):
        raise damaged(fault)
    return document


def _member(document: dict[str, Any], name: str, kind: type[T], *, optional: bool = False) -> T:
    value = document.get(name)
    if value is None and optional:
        return kind()
    if not isinstance(value, kind):
        raise unknown_format(f"the field {name} is missing or has the wrong type")
    return value


def _texts(document: dict[str, Any], name: str) -> list[str]:
    texts = _member(document, name, list, optional=True)
    if not all(isinstance(text, str) for text in texts):
        raise unknown_format(f"the field {name} is not a list of names")
    return texts


def _is_enabled(document: dict[str, Any]) -> bool:
    if (status := _member(document, "status", str)) not in _STATUSES:
        raise unknown_format("the status is neither on nor off")
    return _STATUSES[status]


def _expiry(credentials: dict[str, Any]) -> datetime | None:
    """When a key expires, or `None` for never, which MinIO stores as the year 1 or 1970."""
    text = _member(credentials, "expiration", str, optional=True)
    try:
        moment = datetime.fromisoformat(text or "0001-01-01T00:00:00Z")
    except ValueError:
        moment = None
    if moment is None or moment.tzinfo is None:
        raise unknown_format("the expiration is not a valid timestamp")
    return None if moment.year == 1 or moment.timestamp() == 0 else moment


def _key(name: str, document: dict[str, Any]) -> Key:
    credentials = _member(document, "credentials", dict)
    if _member(credentials, "accessKey", str, optional=True) not in ("", name):
        raise damaged("the document belongs to another access key")
    secret_key = Secret(_member(credentials, "secretKey", str))
    return Key(name, secret_key, _is_enabled(credentials), _expiry(credentials))


def _service_account(name: str, document: dict[str, Any]) -> Key:
    key = _key(name, document)
    credentials = document["credentials"]
    key.parent = _member(credentials, "parentUser", str)
    key.groups = _texts(credentials, "groups")
    key.name = _member(credentials, "name", str, optional=True)
    key.description = _member(credentials, "description", str, optional=True)
    try:
        key.policy = _policy_in_token(_member(credentials, "sessionToken", str), key.parent)
    except UnreadableError as error:
        key.problem = error.problem
    return key


def _policy_in_token(token: str, parent: str) -> dict[str, Any]:
    """The policy in the token of a service account.

    The token is a JWT. The field `claims` next to it is outdated after `mc admin user svcacct edit`.
    """
    try:
        _, payload, _ = token.split(".")
        claims = _json_object(urlsafe_b64decode(f"{payload}=="), "the token is not a JWT")
        policy = b64decode(_member(claims, "sessionPolicy", str, optional=True), validate=True)
    except ValueError:
        raise damaged("the token is not a JWT with a policy in Base64") from None
    if claims.get("parent") != parent:
        raise damaged("the token refers to a different parent")
    if claims.keys() & _CLAIMS_OF_PROVIDERS:
        raise unknown_format("the token is from an LDAP or OpenID sign-in")
    if not policy and claims.get("sa-policy") == "inherited-policy":
        return {}
    return _json_object(policy, "the policy in the token is missing or not a JSON object")


def _group(_: str, document: dict[str, Any]) -> Group:
    if "members" not in document:
        raise unknown_format("the members field is missing")
    return Group(_is_enabled(document), _texts(document, "members"))


def _policy(_: str, document: dict[str, Any]) -> dict[str, Any]:
    """A document without the field `Policy` is the policy itself."""
    return _member(document, "Policy", dict) if "Policy" in document else document
