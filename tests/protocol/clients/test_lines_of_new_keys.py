"""The lines that the console and ``bleepstore user`` offer with a new key work with the key's own rights."""

import html
import re
import shlex
import uuid
from collections.abc import Iterator
from pathlib import Path

import boto3
import httpx
import pytest
from bleepstore.cli.main import main

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

FOLDER = "lake/Anna's files/"
RIGHTS = {
    "read-write": "lake",
    "read-only:lake": "Anna's files/",
    f"read-write:{FOLDER}": "old.txt",
    f"write-only:{FOLDER}": None,
    "write-only": None,
}
"""The rights, each with a name that the first listing shows."""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path_factory.mktemp("lines"))
    try:
        server.start()
        keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
        s3 = boto3.session.Session(**keys, region_name=server.region).client("s3", endpoint_url=server.url)
        s3.create_bucket(Bucket="lake")
        s3.put_object(Bucket="lake", Key="Anna's files/old.txt", Body=b"old")
        s3.close()
        yield server
    finally:
        server.kill()


@pytest.fixture
def shell(server: ServerProcess, tmp_path: Path) -> Tool:
    """A shell with the clients and the file ``FILE``, and without keys."""
    (tmp_path / "FILE").write_text("new")
    endpoint = Endpoint("http", server.port, "", "", server.region, None)
    environment = endpoint.environment(tmp_path, "lake")
    del environment["AWS_ACCESS_KEY_ID"], environment["AWS_SECRET_ACCESS_KEY"]
    environment["PATH"] = f"{TOOLS / 'programs' / 'bin'}:{environment['PATH']}"
    environment["RCLONE_CONFIG"] = str(tmp_path / "rclone.conf")
    return Tool(["/bin/sh", "-ec"], environment, tmp_path)


def page_of_new_user(server: ServerProcess, rights: str) -> dict[str, list[str]]:
    """The settings of each program, and the command after them if there is one."""
    name, _, place = rights.partition(":")
    with httpx.Client(
        base_url=server.console, headers={"Origin": server.console}, trust_env=False
    ) as console:
        console.post("/sign-in", data={"access_key": FIRST.access_key, "secret_key": FIRST.secret_key})
        form = {"name": f"u-{uuid.uuid4().hex[:8]}", "rights": name, "bucket": place}
        page = console.post("/users", data=form, follow_redirects=True, timeout=60).text
    parts = re.findall(r"<summary>([^<]+)</summary>(.*?)</details>", page, re.DOTALL)
    texts = re.compile(r"<(?:pre|code)[^>]*>([^<]*)")
    return {program: [html.unescape(text) for text in texts.findall(part)] for program, part in parts}


@pytest.mark.parametrize("rights", RIGHTS)
def test_lines_of_the_console_work_for_the_rights(server: ServerProcess, shell: Tool, rights: str) -> None:
    page = page_of_new_user(server, rights)
    listed = RIGHTS[rights]
    output = shell("\n".join(page["AWS CLI"]).replace("BUCKET", "lake"))
    assert (listed or ":user/") in output
    assert ("upload:" in output) is ("write" in rights)
    settings, command = page["rclone"]
    (shell.folder / "rclone.conf").write_text(settings)
    assert (listed or "") in shell(command.replace("BUCKET", "lake"))
    if rights.startswith("read-write"):
        (shell.folder / "FILE").write_text(rights)  # rclone skips a file that is unchanged
        shell(f"rclone copy FILE {shlex.quote(f'bleepstore:{FOLDER}')}")


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (("add", "reader", "--rights", f"read-only:{FOLDER}"), "old.txt"),
        (("session", "--rights", f"write-only:{FOLDER}"), "upload:"),
    ],
)
def test_command_after_new_keys_works_for_the_rights(
    server: ServerProcess,
    shell: Tool,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    arguments: tuple[str, ...],
    expected: str,
) -> None:
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(server.directory / "bleepstore.yaml"))
    assert main(("user", *arguments, "--endpoint", server.url)) == 0
    printed = capsys.readouterr()
    (command,) = re.findall(r"to try the credentials, run: (.+)", printed.err)
    assert expected in shell(printed.out + command)
