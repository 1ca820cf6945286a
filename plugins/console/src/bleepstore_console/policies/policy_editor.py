"""The editor of one policy. Each of its buttons sends the text, and each refusal shows the text again."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from bleepstore.client import ClientError
from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.forms import KIB, FormLimits
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.policies import examples
from bleepstore_console.policies.explanations import ACTIONS, Answer, Draft, Question, explain, may_ask
from bleepstore_console.policies.policy_text import (
    Mistake,
    fingerprint,
    for_editing,
    for_saving,
    is_about_document,
    mistake_in,
)
from bleepstore_console.policies.stored_policies import BUILT_IN, LIST, PolicyPlace
from bleepstore_console.users.account_details import AccountDetails, read_account
from bleepstore_console.users.iam_permissions import iam_permissions
from bleepstore_console.users.users_page import sentence_of
from bleepstore_console.visitor import Visitor, screen

FORM = FormLimits(fields=16, size=512 * KIB, field_size=480 * KIB)
"""The limit is far above a policy's, so that the server refuses a long text and the page keeps it."""


@dataclass
class Editor:
    """What the page shows."""

    place: PolicyPlace
    account: AccountDetails | None
    text: str = ""
    based_on: str = ""
    """The fingerprint of the saved policy from which the text was made."""
    form: Mapping[str, str] = field(default_factory=dict)
    is_configured: bool = False
    status: int = 200
    mistake: Mistake | None = None
    answer: Answer | None = None
    question_cause: str = ""
    other_text: str = ""
    """The policy as another person has saved it."""

    @property
    def examples(self) -> Mapping[str, examples.Example]:
        return examples.FOR_BUCKETS if self.place.kind == "bucket" else examples.FOR_USERS

    @property
    def named_place(self) -> PolicyPlace:
        """The place, with the name that was typed if the policy is new."""
        return (
            self.place._replace(name=self.form.get("name", "").strip()) if self.place.is_new else self.place
        )

    def refuse(self, result: str, error: ClientError | ValueError) -> None:
        self.status = error.status if isinstance(error, ClientError) else 400
        if isinstance(error, ClientError) and is_about_document(error):
            mistake = mistake_in(self.text, error)
        else:
            mistake = Mistake(sentence_of(error))
        self.mistake = mistake._replace(message=f"{result}. {mistake.message}")


async def _open(visitor: Visitor) -> Editor:
    is_of_bucket = "bucket" in visitor.request.path_params
    place = PolicyPlace("bucket", visitor.bucket) if is_of_bucket else PolicyPlace.of(visitor.query)
    account = None
    if visitor.server.is_bleepstore:
        with suppress_error(403):
            account = await read_account(visitor.client)
    if account and place.kind in ("user", "group"):
        # Names ignore case, but the server's explanations have them as they are stored.
        holder = account.user(place.holder) if place.kind == "user" else account.group(place.holder)
        if holder is not None:
            return Editor(place._replace(holder=holder.name), account, is_configured=holder.is_configured)
    configured = {policy.arn for policy in (account.policies if account else ()) if policy.is_configured}
    return Editor(place, account, is_configured=place.arn in configured)


async def show(visitor: Visitor) -> Response:
    editor = await _open(visitor)
    if editor.account is None and editor.place.is_new:
        raise ClientError(403, "AccessDenied", "You may not see the users and policies of this server.")
    stored = await editor.place.read(visitor.client)
    editor.text = for_editing(stored.document)
    editor.based_on = fingerprint(stored.document)
    editor.is_configured |= stored.is_configured
    return await _page(visitor, editor)


async def submit(visitor: Visitor) -> Response:
    form = {name: str(text) for name, text in (await visitor.fields(FORM)).items()}
    editor = await _open(visitor)
    editor.form = form
    editor.based_on = form.get("based_on", "")
    editor.text = form.get("document", "").replace("\r\n", "\n").lstrip("\ufeff").strip()
    result = "The example was not added" if form.get("do") == "example" else "Nothing was changed"
    try:
        match form.get("do"):
            case "save":
                return await _save(visitor, editor)
            case "delete":
                await _check_unchanged(visitor, editor)
                await editor.place.delete(visitor.client)
                visitor.tell(f"Deleted {_title(editor.place)}.")
                return RedirectResponse(editor.place.parent, 303)
            case "example":
                _add_example(editor)
            case _:
                await _ask(visitor, editor)
    except (ClientError, ValueError) as error:
        editor.refuse(result, error)
    return await _page(visitor, editor)


async def _save(visitor: Visitor, editor: Editor) -> Response:
    place = editor.named_place
    if place.is_new:
        raise ValueError("enter a name for the policy")
    if not editor.text:
        raise ValueError("the text is empty. Add an example to begin with")
    await _check_unchanged(visitor, editor)
    place = await place.save(visitor.client, for_saving(editor.text))
    hint = " Add it to the permissions of a user or a group." if editor.place.is_new and place.arn else ""
    visitor.tell(f"Saved {_title(place)}.{hint}")
    return RedirectResponse(place.address(saved="1"), 303)


async def _check_unchanged(visitor: Visitor, editor: Editor) -> None:
    """Refuse to overwrite a policy that the visitor has not seen, or a configured one. Raises ValueError."""
    stored = await editor.named_place.read(visitor.client)
    if editor.is_configured or stored.is_configured:
        raise ValueError("this is in the configuration of the server, and is changed there")
    if editor.place.is_new and stored.document:
        raise ValueError("a policy with this name exists. Enter another name")
    if not editor.place.is_new and fingerprint(stored.document) != editor.based_on:
        editor.other_text = for_editing(stored.document)
        editor.based_on = fingerprint(stored.document)
        change = "changed" if stored.document else "deleted"
        raise ValueError(
            f"the policy was {change} after you opened it. To replace it, press the button again"
        )


def _add_example(editor: Editor) -> None:
    example = editor.examples.get(editor.form.get("example", ""))
    place = editor.form.get("example_place", "")
    if example is None:
        raise ValueError("select one")
    editor.text = examples.with_example(editor.text, example, place.strip().removeprefix("s3://"))


async def _ask(visitor: Visitor, editor: Editor) -> None:
    place = editor.named_place
    draft = Draft(place._replace(name="(new)") if place.is_new else place, editor.text)
    try:
        editor.answer = await explain(visitor, editor.account, Question.of(editor.form), draft)
    except (ClientError, ValueError) as error:
        if isinstance(error, ClientError) and is_about_document(error):
            editor.refuse("The request was not checked", error)
        else:
            editor.question_cause = sentence_of(error)


def _title(place: PolicyPlace) -> str:
    return f"the policy of {place.holder}" if place.kind == "bucket" else f"the {place.origin}"


async def _may_save_and_delete(visitor: Visitor, editor: Editor) -> tuple[bool, bool]:
    place = editor.place
    account = editor.account
    if place.kind == "bucket":
        may_change = "s3:PutBucketPolicy" in await allowed_actions(visitor.client, place.holder)
        return may_change, may_change
    if place.kind == "managed":
        may = await iam_permissions(visitor, place.arn)
        return may("CreatePolicyVersion" if place.arn else "CreatePolicy"), may("DeletePolicy")
    holder = account and (account.user if place.kind == "user" else account.group)(place.holder)
    may = await iam_permissions(visitor, holder.arn if holder else "")
    return may(f"Put{place.kind.title()}Policy"), may(f"Delete{place.kind.title()}Policy")


async def _page(visitor: Visitor, editor: Editor) -> Response:
    place = editor.place
    may_change, may_delete = await _may_save_and_delete(visitor, editor)
    is_built_in = place.arn.startswith(BUILT_IN)
    question = Question.of(editor.form)
    if not editor.form:
        who = place.holder if place.kind == "user" else ""
        question = Question(who, "s3:GetObject", f"{place.holder}/" if place.kind == "bucket" else "")
    return await visitor.page(
        "policies/editor.html",
        editor.status,
        bucket=place.holder if place.kind == "bucket" else None,
        editor=editor,
        place=place,
        account=editor.account,
        holders=editor.account.holders().get(place.arn, []) if editor.account else [],
        is_built_in=is_built_in,
        is_editable=may_change and not is_built_in and not editor.is_configured,
        may_delete=may_delete,
        may_ask=await may_ask(visitor),
        actions=ACTIONS,
        question=question,
        answer=editor.answer,
        question_cause=editor.question_cause,
    )


routes = [
    route
    for path in (f"{LIST}/edit", "/buckets/{bucket}/policy")
    for route in (screen(path, show), screen(path, submit, methods=["POST"]))
]
