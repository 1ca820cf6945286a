"""Decides which plugin gets the name and the path of an admin call (``specs/plugin-api.md``, "Names")."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from bleepstore.access import Scope
from bleepstore.admin.shared_actions import shared_action_refusal
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json
from bleepstore.app.plugins.hook_results import WrongContribution
from bleepstore.app.plugins.plugin_manager import Manager, Replacement
from bleepstore.auth.policies.actions import OWN_SERVICE
from bleepstore.exchange import Access

KIND = "admin call"
ACTIONS_WITHOUT_CALL = ("TraceRequests",)
"""A handler checks these itself, and must also ask ``shared_action_refusal``."""


class ChosenCalls(NamedTuple):
    calls: Sequence[CallSpec]
    shared_actions: frozenset[str]
    """The actions of built-in calls that a third party uses too, in lower case."""
    notices: Sequence[str]
    """Lines for the log."""


class WrongCall(WrongContribution):
    def __init__(self, plugin: str, message: str) -> None:
        super().__init__(message)
        self.plugin = plugin


def choose_calls(manager: Manager, specs: Sequence[tuple[str, CallSpec]]) -> ChosenCalls:
    """Choose the admin calls to serve from pairs of a plugin and its call. Raises WrongCall.

    A built-in call gives way to an earlier plugin with its path. If only the name is the same, both answer.
    """
    built_in = [(plugin, spec) for plugin, spec in specs if plugin in manager.built_ins]
    foreign = [(plugin, spec) for plugin, spec in specs if plugin not in manager.built_ins]
    _check(built_in)
    _check(foreign)
    older = list[CallSpec]()
    newer = list[CallSpec]()
    shared = set[str]()
    notices = list[str]()
    for owner, spec in built_in:
        is_replaced = False
        is_disabled = owner in manager.disabled_features
        for plugin, other in foreign:
            claims = [claim for claim in _claims(spec) if claim in _claims(other)]
            if claims and not (is_disabled or manager.predates(plugin, KIND, spec.name)):
                raise WrongCall(plugin, f"plugin {owner} already defines the admin call {claims[0]}")
            if _requests(spec) in claims:
                is_replaced = True
                notices += [] if is_disabled else [str(Replacement(plugin, KIND, spec.name))]
            elif claims:
                notices.append(
                    f"plugin {plugin} shares the name of the built-in admin call {spec.name}: both are served"
                )
            if _has_action_for_itself(manager, plugin, other, _action(spec)):
                shared.add(_action(spec).lower())
                notices.append(_shared_action_notice(plugin, _action(spec)))
        if not is_replaced:
            is_newer = any(manager.predates(plugin, KIND, spec.name) for plugin, _ in foreign)
            (newer if is_newer else older).append(_guarded(spec) if _action(spec).lower() in shared else spec)
    for name in ACTIONS_WITHOUT_CALL:
        action = OWN_SERVICE + name
        for plugin, other in foreign:
            if _has_action_for_itself(manager, plugin, other, action):
                shared.add(action.lower())
                notices.append(_shared_action_notice(plugin, action))
    # The first call that matches a request answers it, and a name in braces matches each built-in word.
    calls = [*older, *(spec for _, spec in foreign), *newer]
    return ChosenCalls(calls, frozenset(shared), [*dict.fromkeys(notices)])


def _shared_action_notice(plugin: str, action: str) -> str:
    return (
        f"plugin {plugin} also defines the action {action}, so users need {OWN_SERVICE}* for the built-in one"
    )


def _check(specs: Sequence[tuple[str, CallSpec]]) -> None:
    """Check that the calls are valid, and unique by path and by name, which is their action in policies."""
    owners: dict[str, str] = {}
    for plugin, spec in specs:
        if not spec.path.startswith("/") or "" in spec.path[1:].split("/"):
            raise WrongCall(plugin, f"the path of the admin call {spec.name} must have the form /a/{{b}}")
        if spec.permission and not (spec.permission.on is Scope.BUCKET and "{bucket}" in spec.path):
            rule = "has a permission, which must be for the {bucket} in its path"
            raise WrongCall(plugin, f"the admin call {spec.name} {rule}")
        for claim in _claims(spec):
            if claim in owners:
                raise WrongCall(plugin, f"plugin {owners[claim]} already defines the admin call {claim}")
            owners[claim] = plugin


def _claims(spec: CallSpec) -> tuple[str, str]:
    return spec.name, _requests(spec)


def _requests(spec: CallSpec) -> str:
    return f"{spec.method} " + "/".join("*" if part[:1] == "{" else part for part in spec.path.split("/"))


def _action(spec: CallSpec) -> str:
    """The action in policies that the call needs. It is empty if the call needs none."""
    if spec.permission is not None:
        return spec.permission.action
    return "" if spec.for_everybody else OWN_SERVICE + spec.name


def _has_action_for_itself(manager: Manager, plugin: str, spec: CallSpec, action: str) -> bool:
    """Whether a call has a built-in action with another meaning. A later plugin may mean ours."""
    if not action.startswith(OWN_SERVICE) or _action(spec).lower() != action.lower():
        return False
    return spec.permission is None or manager.predates(plugin, KIND, action.removeprefix(OWN_SERVICE))


def _guarded(spec: CallSpec) -> CallSpec:
    async def handler(call: Call) -> Json:
        x = call.exchange
        access = Access(
            identity=x.identity, permission=x.operation.permission, bucket=call.authorized, exchange=x
        )
        if reason := await shared_action_refusal(access):
            raise AdminError("AccessDenied", f"Refused: {reason}.")
        return await spec.handler(call)

    return replace(spec, handler=handler)
