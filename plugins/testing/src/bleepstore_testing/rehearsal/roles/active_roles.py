"""The roles that exist now. Every server for tests imports this module, so it omits the policy language."""

from __future__ import annotations

from typing import TYPE_CHECKING

from bleepstore.app.feature import lazy
from bleepstore.exchange import Exchange, Handler, Reply, Services
from bleepstore.http.rehearsal_hooks import RehearsedPolicy

from bleepstore_testing.rehearsal.client_requests import is_of_test

if TYPE_CHECKING:
    from bleepstore_testing.rehearsal.roles.request_policy import RequestPolicy
    from bleepstore_testing.rehearsal.roles.role_kinds import RecordingRole, RestrictedRole

_run_in_roles = lazy(f"{__package__}.role_requests.run_in_roles")


class ActiveRoles(dict[str, "RecordingRole | RestrictedRole"]):
    """The roles by id, the oldest first."""

    @classmethod
    def of(cls, services: Services) -> ActiveRoles:
        return services.shared[cls]


async def with_roles(x: Exchange, handler: Handler) -> Reply:
    """The reply of ``handler`` under the roles that exist when the request arrives."""
    roles = ActiveRoles.of(x.services)
    if not roles or not is_of_test(x):
        return await handler(x)
    reply: Reply = await _run_in_roles(x, handler, list(roles.values()))
    return reply


def policy_of(x: Exchange) -> RequestPolicy | None:
    """The policy that the roles have added to a request."""
    limits = x.identity.limits if hasattr(x, "authentication") else ()
    if not limits or not isinstance(limits[-1][0], RehearsedPolicy):
        return None
    policy: RequestPolicy = limits[-1][0].compiled
    return policy


def role_refusal(x: Exchange) -> str:
    """Why a role has last refused an access of the request, or ``""``."""
    policy = policy_of(x)
    return "" if policy is None else next(reversed(policy.refusals.values()), "")
