"""Finds the operation of a request.

Each operation has a *row* with its name, method, *scope* (service, bucket or object), query names, permission
and handler. So route and permission cannot drift apart. The most specific row that matches a request is used;
the order of the rows does not matter. If two rows match the same requests, the server does not start.

A *sub-resource* is a query name that selects a part of a bucket or object, such as ``?acl``. An unimplemented
one has a row without a handler, which answers 501, so that its requests never list or delete the bucket or
object.
"""

from __future__ import annotations

from collections.abc import Awaitable, Iterable, Mapping
from operator import attrgetter

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.exchange import Exchange, Handler, Load, Operation, Reply
from bleepstore.monitoring.replaced_code import import_at_first_use

SERVICE = Scope.SERVICE
BUCKET = Scope.BUCKET
OBJECT = Scope.OBJECT
READ = AclRight.READ
WRITE = AclRight.WRITE
READ_ACP = AclRight.READ_ACP
WRITE_ACP = AclRight.WRITE_ACP
OWNER = AclRight.OWNER
SIGNED = AclRight.SIGNED


class LazyHandler:
    """A handler whose module is imported by its first request. Most servers use only a few operations."""

    __slots__ = ("_function", "_handler", "module")

    def __init__(self, name: str) -> None:
        """Refer to ``MODULE.FUNCTION`` or ``MODULE:OBJECT.METHOD``, below ``bleepstore.s3``."""
        separator = ":" if ":" in name else "."
        self.module, _, self._function = f"bleepstore.s3.{name}".rpartition(separator)
        self._handler: Handler | None = None

    def __call__(self, x: Exchange) -> Awaitable[Reply]:
        handler = self._handler or self.load()
        return handler(x)

    def load(self) -> Handler:
        handler: Handler = attrgetter(self._function)(import_at_first_use(self.module))
        self._handler = handler
        return handler


def row(
    name: str,
    method: str,
    scope: Scope,
    *query: str,
    right: AclRight = OWNER,
    action: str | None = None,
    data: bool = False,
    copies: bool = False,
    per_key: bool = False,
    handler: Handler | str | None = None,
    aliases: tuple[str, ...] = (),
) -> Operation:
    """Create a row. Without ``right``, only the owner is allowed. Without ``handler``, the reply is a 501.

    ``data``: the handler needs the inline bytes of the object. ``copies``: the request has a copy source,
    which the client must be allowed to read. A ``handler`` can be the name of a :class:`LazyHandler`.
    """
    # ``right`` is the grant in an ACL that allows the operation. It decides whose ACL must be loaded.
    if right is SIGNED:
        resource = SERVICE
        loads = Load.NOTHING
    elif scope is OBJECT and right is not WRITE:  # the bucket's ACL grants WRITE
        resource = OBJECT
        loads = Load.OBJECT_DATA if data else Load.OBJECT
    else:
        resource = BUCKET
        loads = Load.UPLOAD if "uploadId" in query else Load.BUCKET

    return Operation(
        name=name,
        method=method,
        scope=scope,
        query=query,
        headers=("x-amz-copy-source",) if copies else (),
        permission=Permission(action=f"s3:{action or _iam_action(name)}", right=right, on=resource),
        source=Permission(action="s3:GetObject", right=READ, on=OBJECT) if copies else None,
        per_key=per_key,
        loads=loads,
        handler=LazyHandler(handler) if isinstance(handler, str) else handler,
        aliases=aliases,
    )


_IAM_NOUNS = {
    "BucketEncryption": "EncryptionConfiguration",
    "BucketNotificationConfiguration": "BucketNotification",
    "BucketOwnershipControls": "BucketOwnershipControls",
    "BucketReplication": "ReplicationConfiguration",
    "ObjectLockConfiguration": "BucketObjectLockConfiguration",
    "PublicAccessBlock": "BucketPublicAccessBlock",
}


def _iam_action(name: str) -> str:
    """The IAM action of an operation. A configuration has one to read it, and one to change or delete it."""
    for verb, iam_verb in (("Get", "Get"), ("List", "Get"), ("Put", "Put"), ("Delete", "Put")):
        if not name.startswith(verb):
            continue
        noun = name.removeprefix(verb)
        if noun.endswith("Configurations"):
            noun = noun.removesuffix("s")

        if noun in _IAM_NOUNS:
            return iam_verb + _IAM_NOUNS[noun]
        if noun.startswith("Bucket") and noun.endswith("Configuration"):
            return iam_verb + noun.removeprefix("Bucket")
    return name


class RouteConflict(Exception):
    """Two rows match the same requests. The message names both."""


_QueryItem = tuple[str, str | None]
"""A query name, and the required value, if any."""


class OperationTable:
    """The compiled rows."""

    def __init__(self, rows: Iterable[Operation], replaced: Iterable[Operation] = ()) -> None:
        """Index the rows. Raises :class:`RouteConflict` if two have the same name or the same requests.

        ``replaced``: rows that plugins have replaced. Their sub-resources still match no other operation.
        """
        rows = tuple(rows)

        # A row with a handler replaces a row of the same name without one, so that a plugin can implement an
        # operation that the core answers with 501.
        implemented = {name for row in rows if row.handler is not None for name in (row.name, *row.aliases)}
        self.rows = tuple(
            row for row in rows if row.handler is not None or implemented.isdisjoint((row.name, *row.aliases))
        )
        _check_unique_names(self.rows)

        self._routes: dict[tuple[str, Scope], list[_Route]] = {}
        for row in self.rows:
            self._routes.setdefault((row.method, row.scope), []).append(_Route(row))
        for routes in self._routes.values():
            # ``find`` takes the first match, so the most specific route must come first.
            routes.sort(key=lambda route: (-route.specificity, route.row.name))
            _check_conflicts(routes)

        # Most requests have no query that rows name, and are compared only with the rows without one.
        self._plain_routes = {
            method_and_scope: [route for route in routes if not route.query]
            for method_and_scope, routes in self._routes.items()
        }

        # Replaced rows count here, because a plugin's row of the same name may match different requests.
        rows = (*rows, *replaced)
        self.names = frozenset(item.partition("=")[0] for row in rows for item in row.query)
        """The query names of all rows."""
        self.subresources = frozenset(row.query[0] for row in rows if row.query and "=" not in row.query[0])
        """The first query name of each row, unless the row requires a value for it."""
        for routes in self._routes.values():
            for route in routes:
                route.has_subresource = not self.subresources.isdisjoint(name for name, _ in route.query)

    def find(
        self, method: str, scope: Scope, query: Mapping[str, str], headers: Mapping[str, str]
    ) -> Operation | None:
        """The most specific row that matches, or ``None`` (405 MethodNotAllowed).

        A row without a sub-resource never matches a request with one: a request to delete the ACL of an
        object must not delete the object.
        """
        if not query or self.names.isdisjoint(query):
            for route in self._plain_routes.get((method, scope), ()):
                if not route.headers or route.matches(query, headers):
                    return route.row
            return None

        names_subresource = not self.subresources.isdisjoint(query)
        row = None
        for route in self._routes.get((method, scope), ()):
            if names_subresource and not route.has_subresource:
                continue
            if route.matches(query, headers):
                row = route.row
                break

        # Links such as video.mp4?part=2 are older than GetPart, whose sub-resource ``part`` has no value.
        # They must keep working, so the parameter is ignored unless another operation has matched.
        if query.get("part") and "uploadId" not in query:
            is_get_part = row is not None and row.name == "GetPart"
            if row is None or is_get_part:
                without_part = {name: value for name, value in query.items() if name != "part"}
                return self.find(method, scope, without_part, headers)
        return row


class _Route:
    """What a request must contain to match a row."""

    __slots__ = ("has_subresource", "headers", "query", "row", "specificity")

    def __init__(self, row: Operation) -> None:
        self.row = row
        self.headers = row.headers
        self.query: tuple[_QueryItem, ...] = tuple(
            (name, value if equals else None)
            for name, equals, value in (item.partition("=") for item in row.query)
        )
        self.has_subresource = False
        """Whether its query names a sub-resource of any row. Set after all rows are known."""

        # A name with a value is more specific than a name, and a query name is more specific than a header.
        required_values = [value for _, value in self.query if value is not None]
        self.specificity = 100 * len(self.query) + len(required_values) + len(self.headers)

    def matches(self, query: Mapping[str, str], headers: Mapping[str, str]) -> bool:
        for name, value in self.query:
            if name not in query:
                return False
            if value is not None and query[name] != value:
                return False
        return not self.headers or all(name in headers for name in self.headers)

    @property
    def key(self) -> tuple[frozenset[_QueryItem], frozenset[str]]:
        return frozenset(self.query), frozenset(self.headers)


def _check_unique_names(rows: Iterable[Operation]) -> None:
    names: set[str] = set()
    for row in rows:
        for name in (row.name, *row.aliases):
            if name in names:
                raise RouteConflict(f"the operation {name} is registered twice")
            names.add(name)


def _check_conflicts(routes: list[_Route]) -> None:
    seen: dict[tuple[frozenset[_QueryItem], frozenset[str]], Operation] = {}
    for route in routes:
        other = seen.setdefault(route.key, route.row)
        if other is not route.row:
            raise RouteConflict(f"the operations {other.name} and {route.row.name} match the same requests")
