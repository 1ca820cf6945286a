"""Moves of more than a page, with cancel and with other writers. Limits are lowered in this process."""

import asyncio
import re
from types import SimpleNamespace

import pytest
from bleepstore.client import Client, ClientError, HttpTransport
from bleepstore.secret import Secret
from bleepstore_console.moving import journal, moves, plan, transfer
from bleepstore_console.moving.plan import read_plan
from bleepstore_console.moving.reversal import Reversal
from bleepstore_console.moving.transfer import Transfer
from bleepstore_console.objects import multipart_copy
from starlette.datastructures import FormData

from tests.support.accounts import FIRST

KEYS = [f"a/{number:02}" for number in range(60)]
CONDITIONS = ("if-match", "if-none-match")


class Interfering(Client):
    """``before(method, path, headers)`` can change the headers of a request, or raise an error."""

    def before(self, method, path, headers):
        pass

    async def request(self, method, path, query=None, headers=None, *arguments, **options):
        headers = dict(headers or {})
        self.before(method, path, headers)
        return await super().request(method, path, query, headers, *arguments, **options)


@pytest.fixture
def run(server, bucket):
    """``run(steps, keys)``: await ``steps(client, move)``, with a move of ``a/`` to ``to/``."""

    async def call(steps, keys):
        transport = HttpTransport(server.url)
        client = Interfering(transport, FIRST.access_key, Secret(FIRST.secret_key))
        try:
            for at in range(0, len(keys), 30):
                await asyncio.gather(*(client.put_object(bucket, key, b"xx") for key in keys[at : at + 30]))
            form = FormData({"action": "move", "folder": "a/", "to": f"{bucket}/to/"})
            await steps(client, Transfer(await read_plan(client, bucket, form)))
            client.before = lambda *_: None
            return [entry.key for entry in (await client.list_objects(bucket)).objects]
        finally:
            await transport.aclose()

    return lambda steps, keys=KEYS: asyncio.run(call(steps, keys))


def test_undo_after_cancel_takes_back_the_moved_part(run, monkeypatch):
    monkeypatch.setattr(journal, "CHUNK", 7)

    async def steps(client, move):
        client.before = lambda *_: move.done and move.cancel()
        await move.run(client, is_bleepstore=True)
        assert 0 < move.done < move.total == len(KEYS)
        assert move.state == "ended"
        assert len((await client.list_objects(move.bucket, "to/")).objects) == move.done
        await Reversal(move).run(client, is_bleepstore=True)

    assert run(steps) == KEYS


def test_many_taken_names_are_asked_about_early_and_once(run, monkeypatch):
    monkeypatch.setattr(transfer, "MAX_WAITING", 2)
    monkeypatch.setattr(plan, "PAGE", 2)

    async def steps(client, move):
        for name in "xyz":
            move.plan.add(name, f"to/{name}", is_folder=False)
        await move.run(client, is_bleepstore=True)
        assert move.state == "asking"
        assert move.is_listed is False
        assert len(move.waiting) == 2
        move.answer = "skip"
        await move.run(client, is_bleepstore=True)
        assert move.summary == "Moved 1 object to to/. Skipped 3 objects."

    taken = ["to/x", "to/y", "to/z", *"xyz"]
    assert run(steps, ["a/k", *taken]) == ["to/a/k", *taken]


@pytest.mark.full
def test_move_beyond_the_journal_finishes_without_undo(run, monkeypatch):
    monkeypatch.setattr(journal, "CHUNK", 7)
    monkeypatch.setattr(journal, "MAX_JOURNAL", 500)

    async def steps(client, move):
        await move.run(client, is_bleepstore=True)
        assert move.summary.startswith("Moved a/ to to/.")
        assert "too many" in move.summary
        assert move.memory == 0

    assert run(steps) == [f"to/{key}" for key in KEYS]


@pytest.mark.parametrize("conditions", ["obeyed", "ignored", "refused"])
def test_other_server_loses_nothing(run, s3, bucket, conditions):
    """One source is written while it is copied, and one name is taken."""

    def before(method, path, headers):
        if method == "PUT" and path.endswith("/to/a/written"):
            copied.append(path)
        elif copied and path.endswith(f"{bucket}/a/written"):
            s3.put_object(Bucket=bucket, Key="a/written", Body=b"later")
        for name in CONDITIONS if conditions != "obeyed" else ():
            if headers.pop(name, None) and conditions == "refused":
                raise ClientError(501, "NotImplemented", "")

    async def steps(client, move):
        client.before = before
        await move.run(client, is_bleepstore=False)
        assert move.done == 1
        assert move.waiting == [("a/taken", "to/a/taken")]
        assert [failure.key for failure in move.failures] == ["a/written"]

    copied = []
    keys = run(steps, ["a/plain", "a/taken", "a/written", "to/a/taken"])
    assert keys == ["a/taken", "a/written", "to/a/plain", "to/a/taken", "to/a/written"]


@pytest.mark.full
def test_gateway_that_cannot_rename_copies_and_deletes(run):
    def before(method, path, headers):
        if "x-amz-rename-source" in headers:
            raise ClientError(501, "NotImplemented", "")

    async def steps(client, move):
        client.before = before
        await move.run(client, is_bleepstore=True)

    assert run(steps) == [f"to/{key}" for key in KEYS]


def test_cancel_stops_a_copy_in_parts(run, s3, bucket, monkeypatch):
    monkeypatch.setattr(multipart_copy, "MAX_COPY", 1)
    monkeypatch.setattr(multipart_copy, "PART_SIZE", 1)

    async def steps(client, move):
        client.before = lambda method, path, headers: "x-amz-copy-source-range" in headers and move.cancel()
        await move.run(client, is_bleepstore=False)
        assert move.summary.startswith("Nothing was moved")
        assert "cancelled" in move.summary

    assert run(steps, ["a/k"]) == ["a/k"]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


@pytest.mark.parametrize(("can_rename", "key"), [(True, "to/a/k"), (False, "a/k")])
def test_object_with_a_customer_key_can_only_be_renamed(run, can_rename, key):
    def before(method, path, headers):
        if method == "HEAD" and path.endswith("/k"):  # as for SSE-C, which needs HTTPS
            raise ClientError(400 if "/to/" not in path else 404, "", "")

    async def steps(client, move):
        client.before = before
        await move.run(client, is_bleepstore=can_rename)
        assert ("encrypted with a customer's key" in str(move.failures)) != can_rename

    assert run(steps, ["a/k"]) == [key]


def test_failing_server_stops_the_move(run):
    def before(method, path, headers):
        if method == "PUT":
            raise ClientError(507, "InsufficientStorage", "The disk is full.")

    async def steps(client, move):
        client.before = before
        await move.run(client, is_bleepstore=True)
        assert move.stopped == "Stopped: The disk is full."
        assert move.failed < len(KEYS)

    assert run(steps) == KEYS


def test_person_has_few_operations_and_keeps_the_running_ones():
    session = SimpleNamespace(notes={})
    session.person = SimpleNamespace(sessions={"token": session})
    for number in range(moves.MAX_OPERATIONS + 1):
        state = "ended" if number == 1 else "running"
        moves._remember(session, SimpleNamespace(id=number, state=state, memory=0))
    with pytest.raises(ClientError, match="no longer knows"):
        moves._recall(session, 1)
    with pytest.raises(ClientError, match="too many moves"):
        moves._remember(session, SimpleNamespace(id="further", state="new", memory=0))


@pytest.mark.full
def test_folder_of_several_pages_moves_and_returns(run, console, s3, bucket):
    keys = [f"a/{number:04}" for number in range(plan.PAGE + 100)]

    async def steps(client, move):
        fields = {"action": "rename", "folder": "a/", "name": "b"}
        page = console.post(f"/buckets/{bucket}/moves", data=fields, follow_redirects=True).text
        assert [
            entry["Prefix"] for entry in s3.list_objects(Bucket=bucket, Delimiter="/")["CommonPrefixes"]
        ] == ["b/"]
        undo = re.search(r'action="(/moves/[^"]+)"', page)[1]
        assert f"Undid the rename of {len(keys):,} objects." in console.post(undo, follow_redirects=True).text

    assert run(steps, keys) == keys[: plan.PAGE]


def test_undo_restores_a_replaced_version_whose_acl_another_server_does_not_find(run, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})

    async def steps(client, move):
        move.answer = "replace"
        await move.run(client, is_bleepstore=False)
        document = client.document

        async def as_minio(method, path, query=None, *arguments, **options):
            if {"acl", "versionId"} <= set(query or ()):
                raise ClientError(404, "NoSuchKey", "")
            return await document(method, path, query, *arguments, **options)

        client.document = as_minio
        await Reversal(move).run(client, is_bleepstore=False)

    assert run(steps, ["a/k", "to/a/k"]) == ["a/k", "to/a/k"]
