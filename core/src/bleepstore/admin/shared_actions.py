"""Keeps a permission for the admin call of a plugin from opening a built-in feature with the same action."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.access import Decision
from bleepstore.admin.call_registry import CallRegistry
from bleepstore.auth.policies.actions import OWN_SERVICE
from bleepstore.auth.policies.decision import decide, decide_by_policies
from bleepstore.exchange import Access


async def shared_action_refusal(access: Access) -> str | None:
    """Why a caller who has the action of a built-in feature may still not use it; ``None`` if it may.

    A policy that names the action may mean the plugin. One that allows all our actions means both.
    """
    action = access.permission.action
    if action.lower() not in access.exchange.services.shared[CallRegistry].shared_actions():
        return None
    for_all = replace(access, permission=replace(access.permission, action=f"{OWN_SERVICE}*"), rule="")
    decision = await (decide_by_policies(for_all, "*") if access.bucket is None else decide(for_all))
    if decision is Decision.ALLOW:
        return None
    return f"a plugin also defines the action {action}, so the built-in one needs {OWN_SERVICE}*"
