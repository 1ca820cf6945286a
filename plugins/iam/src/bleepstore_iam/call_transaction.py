"""Several actions of IAM for the sender of one request, whose changes are written together or not at all."""

from __future__ import annotations

import json
from collections.abc import Mapping
from copy import copy
from dataclasses import replace
from typing import Any

from bleepstore.access import Authentication, Decision, Identity, PolicyText
from bleepstore.auth.policies.decision import decide_by_policies
from bleepstore.auth.signatures.signers import renewed_identity
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Exchange

from bleepstore_iam.call import Call, Changes
from bleepstore_iam.call_authorization import authorize
from bleepstore_iam.iam_errors import iam_error
from bleepstore_iam.query_service import ACTIONS, operation_of

OWN_KEY_ACTIONS = (
    *("iam:GetUser", "iam:ListAttachedUserPolicies", "iam:ListGroupsForUser", "iam:ListAccessKeys"),
    *("iam:CreateAccessKey", "iam:AddAccessKey", "iam:ChangeAccessKey", "iam:DeleteAccessKey"),
)


class Transaction:
    """An action reads the changes of earlier ones, unless it lists all users, groups or policies."""

    def __init__(self, x: Exchange) -> None:
        self._x = x
        self._changes = Changes()

    async def run(
        self, action: str, parameters: Mapping[str, str], *, own_keys: bool, extra: str
    ) -> dict[str, Any]:
        """Authorize and run an action. If it raises IamError, it has changed nothing."""
        call = await self.authorized(action, parameters, own_keys=own_keys, extra=extra)
        try:
            result = await ACTIONS["iam"][action](call)
        except S3Error as error:
            raise iam_error(error) from None
        call.stage()
        return dict(result or {})

    async def authorized(
        self, action: str, parameters: Mapping[str, str], *, own_keys: bool, extra: str
    ) -> Call:
        """Create and authorize a call. ``extra`` is a further policy of the caller, or ``""``.

        Raises IamError AccessDenied, and S3Error if the caller's key is no longer valid.
        """
        identity = await renewed_identity(self._x)
        self._x.authentication.identity = identity
        if extra:
            identity = _with_policy(identity, PolicyText("the permissions for this call", extra))
        x = copy(self._x)
        x.operation = operation_of("iam", action, x.method)
        x.authentication = Authentication(identity=_with_own_keys(identity) if own_keys else identity)
        call = Call(x, parameters, changes=self._changes)
        await authorize(call)
        return call

    async def decision(self, action: str) -> Decision:
        """Decide about an action by the caller's policies.

        Raises S3Error if the caller's key is no longer valid.
        """
        identity = await renewed_identity(self._x)
        self._x.authentication.identity = identity
        if identity.account is None:
            return Decision.ABSTAIN
        permission = replace(self._x.operation.permission, action=action)
        access = Access(identity=identity, permission=permission, exchange=self._x)
        return await decide_by_policies(access, "*")

    async def commit(self) -> None:
        """Write the changes of all calls.

        Raises Refused IAM_CHANGED if another call was faster, and engine errors.
        """
        await self._changes.write(self._x)


def _with_policy(identity: Identity, text: PolicyText) -> Identity:
    """Add a policy to the user, and to each limit of its key or session."""
    user = identity.user
    if user is not None:
        user = replace(user, policies=(*user.policies, text))
    limits = tuple((*texts, text) for texts in identity.limits)
    return replace(identity, user=user, limits=limits)


def _with_own_keys(identity: Identity) -> Identity:
    """Allow a user to manage its own keys. Denies, its boundary and the limits of its key still apply."""
    user = identity.user
    if user is None:
        return identity
    # Any path: the real one could contain wildcards, and the name is unique.
    account = user.arn.partition(":user/")[0]
    resources = [f"{account}:user/{user.name}", f"{account}:user/*/{user.name}"]
    statement = {"Effect": "Allow", "Action": OWN_KEY_ACTIONS, "Resource": resources}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    policies = (*user.policies, PolicyText("the permission to manage one's own access keys", document))
    return replace(identity, user=replace(user, policies=policies))
