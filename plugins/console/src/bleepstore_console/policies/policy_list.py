"""The page of all policies of users and groups, with a form that explains a request."""

from __future__ import annotations

from bleepstore.client import ClientError
from starlette.responses import Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.policies.explanations import ACTIONS, Question, explain, may_ask
from bleepstore_console.policies.stored_policies import LIST, PolicyPlace
from bleepstore_console.users.account_details import ManagedPolicy, read_account
from bleepstore_console.users.iam_permissions import iam_permissions
from bleepstore_console.users.users_page import sentence_of
from bleepstore_console.visitor import Visitor, screen


async def show(visitor: Visitor) -> Response:
    account, built_in = await read_account(visitor.client), []
    with suppress_error(403):
        listed = visitor.client.iam_members("ListPolicies", "Policies", Scope="AWS")
        built_in = [ManagedPolicy.of(each) async for each in listed]
    holders = [("user", user.name, user.permissions) for user in account.users]
    holders += [("group", group.name, group.permissions) for group in account.groups]
    question = Question.of(visitor.query)
    answer = None
    cause = ""
    try:
        answer = await explain(visitor, account, question) if any(question) else None
    except (ClientError, ValueError) as error:
        cause = sentence_of(error)
    return await visitor.page(
        "policies/policies.html",
        account=account,
        built_in=built_in,
        holders=account.holders(),
        # Permissions such as "read-only in lake" are policies too. The pages of users and groups show them.
        inline=[
            PolicyPlace(kind, name, permission.value)
            for kind, name, permissions in holders
            for permission in permissions
            if permission.is_inline and not permission.named
        ],
        may=await iam_permissions(visitor),
        may_ask=await may_ask(visitor),
        actions=ACTIONS,
        question=question,
        answer=answer,
        question_cause=cause,
    )


routes = [screen(LIST, show)]
