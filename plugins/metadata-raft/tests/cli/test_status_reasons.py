"""``cluster status`` says once why nodes refuse it. The nodes are stand-ins on the real internal HTTP."""

import asyncio
import json
from contextlib import AsyncExitStack

import pytest
from bleepstore.cli.main import main
from bleepstore.problems import NodeStatus, Problem
from bleepstore_metadata_raft.network.internal_http.server import InternalServer, as_json

pytestmark = pytest.mark.anyio
SECRET = "the-secret-of-the-test"
WARNING = Problem(kind="shared", severity="warning", text="All nodes have it.", remedy="Fix it.")


@pytest.fixture
def status_with(tmp_path, capsys):
    """Returns the output of the command for nodes with these secrets."""

    async def run(**secrets):
        members = []

        def routes(name):
            async def status(_):
                (member,) = (member for member in members if member["id"] == name)
                facts = {"version": "0.9", "applied": 1, "refusal": "", "log": None, "catching_up": False}
                return as_json({**member, **facts, "members": members})

            async def problems(_):
                return as_json(NodeStatus(problems=(WARNING,)).to_json())

            return {("GET", "/status"): status, ("GET", "/problems"): problems}

        async with AsyncExitStack() as listening:
            for name, secret in secrets.items():
                server = InternalServer(name, secret.encode(), routes(name))
                port = await listening.enter_async_context(server.listen("127.0.0.1:0"))
                members.append({"id": name, "address": f"127.0.0.1:{port}", "in_service": True})
            cluster = {"peers": [member["address"] for member in members], "secret": SECRET, "encrypt": False}
            file = tmp_path / "bleepstore.yaml"
            file.write_text(json.dumps({"metadata": {"engine": "raft"}, "cluster": cluster}))
            await asyncio.to_thread(main, ["cluster", "status", "--config", str(file)])
        return "".join(capsys.readouterr())

    return run


async def test_node_with_another_secret_is_listed_with_that_reason(status_with, tmp_path):
    text = await status_with(a=SECRET, b=SECRET, c="another")
    (silent,) = (line for line in text.splitlines() if "does not answer" in line and "node c" in line)
    assert "cluster.secret" in silent
    assert f"cluster remove c --config {tmp_path / 'bleepstore.yaml'}`" in text


async def test_problem_of_all_nodes_is_printed_once(status_with):
    text = await status_with(a=SECRET, b=SECRET)
    assert "warning: shared on a, b\n" in text
    assert text.count(WARNING.text) == 1


async def test_refusal_by_all_nodes_is_printed_once(status_with):
    text = await status_with(a="another", b="another")
    assert text.count("cluster.secret") == 1
