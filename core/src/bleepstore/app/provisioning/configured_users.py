"""Decides whether a start must apply users. Most servers never import the code that does so."""

from __future__ import annotations

from typing import TYPE_CHECKING

from bleepstore.auth.users.stored_users import APPLIED
from bleepstore.exchange import Services

if TYPE_CHECKING:
    from bleepstore.app.provisioning.user_provisioning import UserProvisioning


async def user_provisioning(services: Services) -> UserProvisioning | None:
    """Prepare to apply the configured users, groups and policies.

    Returns ``None`` if the configuration has none, and had none. Raises ConfigError.
    """
    settings = services.settings
    applied = await services.metadata.iam_documents(APPLIED, limit=1)
    if not (settings.users or settings.groups or settings.policies or applied.entries):
        return None
    from bleepstore.app.provisioning.user_provisioning import UserProvisioning

    return UserProvisioning(services)
