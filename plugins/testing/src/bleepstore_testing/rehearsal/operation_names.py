"""The names of operations by which tests select requests."""

from __future__ import annotations

from collections.abc import Collection

from bleepstore.admin_calls import AdminError
from bleepstore.config.parsing.setting_values import nearest
from bleepstore.exchange import Services
from bleepstore.s3.router import OperationTable


def s3_operations(services: Services) -> dict[str, str]:
    """The current name for each name and alias of an operation of S3."""
    rows = services.shared[OperationTable].rows
    return {name: row.name for row in rows for name in (row.name, *row.aliases)}


def recorded_operations(services: Services, names: Collection[str]) -> set[str]:
    """The current names of operations of any service. Raises AdminError InvalidArgument."""
    known = s3_operations(services)
    if not all(name in known for name in names):
        # Most tests do not use these services, which take long to import.
        from bleepstore.s3.control import control_rows
        from bleepstore_iam.query_service import ACTIONS

        known |= {name: name for actions in ACTIONS.values() for name in actions}
        known |= {row.operation.name: row.operation.name for row in control_rows(services)}
    for name in names:
        if name not in known:
            raise unknown_name("operation", name, known)
    return {known[name] for name in names}


def unknown_name(kind: str, name: str, names: Collection[str]) -> AdminError:
    """An error that suggests the nearest name."""
    message = f"There is no {kind} {name[:100]!r}{nearest(name[:100], names) or '.'}"
    return AdminError("InvalidArgument", message)
