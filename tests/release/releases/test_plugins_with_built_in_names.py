"""Plugins of earlier releases keep the names that BleepStore has taken since, and their kinds of events."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.release.releases.test_release_plugins import DIRECT
from tests.support.commands import command
from tests.support.releases.archives import FIRST
from tests.support.releases.release_code import environment_of
from tests.support.releases.store_clients import client, request
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import wait_for

PLUGIN = """
from dataclasses import dataclass
from pathlib import Path

from bleepstore.events import EventSink
from bleepstore.exchange import Reply
from bleepstore.plugin import CommandSpec, SectionSpec, hookimpl

requires_api = {version}

if requires_api == (1, 0):
    from bleepstore.commands import PutBucketDocument
    from bleepstore.operations import AclRight, Operation, Permission, Scope
else:
    from bleepstore.access import AclRight, Permission, Scope
    from bleepstore.exchange import Operation
    from bleepstore.metadata.commands import PutBucketDocument

@dataclass(frozen=True)
class Section:
    word: str = "default"

async def answer(x):
    document = dict(bucket=x.bucket.id, name="website", body=b"the format of the plugin")
    await x.services.metadata.apply(PutBucketDocument(id=x.services.new_id(), at=x.now, **document))
    return Reply(body=" ".join(x.services.settings.sections[name].word for name in {sections}).encode())

class Sink(EventSink):
    name = __name__

    async def deliver(self, events):
        with Path(__file__).with_suffix(".events").open("a") as file:
            file.writelines(event.name + "\\n" for event in events)

@hookimpl
def bleepstore_event_sinks(context):
    return [Sink()]

@hookimpl
def bleepstore_sections():
    return [SectionSpec(name=name, section=Section) for name in {sections}]

@hookimpl
def bleepstore_commands():
    run = lambda options: print("the command of the plugin") or 0
    return [CommandSpec(name=name, help="", configure=lambda parser: None, run=run) for name in {commands}]

@hookimpl
def bleepstore_operations(context):
    permission = Permission(action="s3:PutBucketWebsite", right=AclRight.OWNER, on=Scope.BUCKET)
    return [
        Operation(name=name, method="PUT", scope=Scope.BUCKET, query=(query,), permission=permission, handler=answer)
        for name, query in {operations}.items()
    ]
"""  # noqa: E501
VERSIONS = {"f5aed7d": (1, 0), "e4efe20": (2, 0), "d012972": (2, 4), "bc53116": (2, 5)}
WEBSITE = {"PutBucketWebsite": "website"}
SECTIONS = ("replication", "select", "lifecycle", "console", "encryption", "notifications", "bucket_logging")


def install(folder: Path, name: str, version: tuple[int, int], **names: Any) -> dict[str, str]:
    """Write the distribution ``shop-NAME``. Returns the variables with which a server finds it."""
    info = folder / "site" / f"shop_{name}-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: shop-{name}\nVersion: 1\n")
    (info / "entry_points.txt").write_text(f"[bleepstore]\n{name} = shop_{name}\n")
    names = {"sections": (), "commands": (), "operations": {}, **names}
    (info.parent / f"shop_{name}.py").write_text(PLUGIN.format(version=version, **names))
    return {"PYTHONPATH": str(info.parent)}


@contextmanager
def running(server: ServerProcess) -> Iterator[Any]:
    server.start()
    try:
        yield client(server.url)
    finally:
        assert server.stop() == 0


def run(server: ServerProcess, *arguments: str) -> tuple[str, str]:
    variables = {**environment(), **server.environ, "BLEEPSTORE_CONFIG": str(server.configure())}
    done = subprocess.run(
        [*command(), *arguments], env=variables, capture_output=True, text=True, check=False
    )
    return done.stdout, done.stderr


@pytest.mark.parametrize("release", ["f5aed7d", "e4efe20"])
def test_plugin_keeps_its_names_after_an_upgrade(release, tmp_path, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_COMMAND", f"{shlex.quote(sys.executable)} -m bleepstore")
    environ = install(
        tmp_path, "notifications", VERSIONS[release], operations=WEBSITE, commands=["mv"], sections=SECTIONS
    )
    settings = {name: {"word": name} for name in SECTIONS}
    server = ServerProcess(tmp_path, accounts=[FIRST], settings=settings, environ=environ, forked=False)
    old = environment_of(release, tmp_path / "code")
    # The old release must not see the entry point of the later plugin ``notifications``.
    operations = {"PutBucketWord": "word"} if release == "f5aed7d" else WEBSITE  # it kept its rows with 501
    renamed = install(tmp_path / "old", "sites", VERSIONS[release], operations=operations, sections=SECTIONS)
    server.code = {**old, "PYTHONPATH": f"{old['PYTHONPATH']}:{renamed['PYTHONPATH']}"}
    with running(server) as s3:
        s3.create_bucket(Bucket="site")
        (query,) = operations.values()
        assert request(f"{server.url}/site?{query}", "PUT").decode() == " ".join(SECTIONS)
    server.code = {}
    server.environ = {**environ, "MINIO_BROWSER": "on"}
    with running(server) as s3:
        assert request(f"{server.url}/site?website", "PUT").decode() == " ".join(SECTIONS)
        queue = {"QueueArn": "arn:aws:sqs:us-east-1::absent", "Events": ["s3:ObjectCreated:*"]}
        with pytest.raises(ClientError, match="InvalidArgument"):
            s3.put_bucket_notification_configuration(
                Bucket="site", NotificationConfiguration={"QueueConfigurations": [queue]}
            )
    log = server.log.read_text()
    for name in (
        "operation PutBucketWebsite",
        "command mv",
        *(f"configuration section {s}" for s in SECTIONS),
    ):
        assert log.count(f"plugin shop-notifications:notifications replaces the built-in {name},") == 1
    assert "Traceback" not in log
    assert run(server, "mv") == ("the command of the plugin\n", "")
    shown, errors = run(server, "config", "show")
    assert shown.count("\nlifecycle:") == 1
    assert shown.count("\nencryption:") == 1
    assert errors == ""
    assert 'word: "lifecycle"' in shown


def test_plugin_that_is_not_older_keeps_neither_operation_nor_command(tmp_path):
    environ = install(tmp_path, "jobs", VERSIONS["d012972"], commands=["mv", "serve"])
    server = ServerProcess(tmp_path, accounts=[FIRST], environ=environ, forked=False)
    with running(server):
        assert re.search("command mv .*used by plugin admin", server.log.read_text())
    assert "usage: bleepstore mv" in run(server, "mv")[1]
    install(tmp_path, "sites", VERSIONS["d012972"], operations=WEBSITE)
    with pytest.raises(RuntimeError, match="the operation PutBucketWebsite is registered twice"):
        server.start()


def test_plugin_is_refused_if_the_store_uses_the_built_in_feature(tmp_path):
    server = ServerProcess(tmp_path, accounts=[FIRST], forked=False)
    with running(server) as s3:
        s3.create_bucket(Bucket="site")
        s3.put_bucket_website(Bucket="site", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    server.environ = install(tmp_path, "sites", VERSIONS["e4efe20"], operations=WEBSITE)
    with pytest.raises(RuntimeError) as caught:
        server.start()
    refusal = str(caught.value)
    assert re.search("plugin sites: .*PutBucketWebsite .*built in", refusal)
    assert "(bucket site)" in refusal
    assert "plugins.disabled: [sites]" in refusal


def test_sinks_get_the_kinds_of_events_of_their_version(tmp_path):
    for release, version in VERSIONS.items():
        environ = install(tmp_path, release, version)
    server = ServerProcess(tmp_path, accounts=[FIRST], environ=environ, forked=False)

    def events(release: str) -> list[str]:
        file = tmp_path / "site" / f"shop_{release}.events"
        names = file.read_text().split() if file.exists() else []
        return [name.removeprefix("s3:Object") for name in names]

    with running(server) as s3:
        s3.create_bucket(Bucket="site")
        s3.put_bucket_metrics_configuration(Bucket="site", Id="all", MetricsConfiguration={"Id": "all"})
        wait_for(lambda: s3.put_object(Bucket="site", Key="a", Body=b"") and all(map(events, VERSIONS)))
        s3.put_object_tagging(Bucket="site", Key="a", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
        s3.copy_object(Bucket="site", Key="b", CopySource="site/a")
        form = s3.generate_presigned_post("site", "c")
        parts = [f'name="{name}"\r\n\r\n{value}' for name, value in form["fields"].items()]
        parts.append('name="file"; filename="c"\r\n\r\nc')
        body = (
            "".join(f"--cut\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + "--cut--\r\n"
        )
        headers = {"content-type": "multipart/form-data; boundary=cut"}
        DIRECT.open(urllib.request.Request(form["url"], body.encode(), headers)).close()
        s3.delete_object(Bucket="site", Key="a")
        wait_for(lambda: all(events(release)[-1] == "Removed:Delete" for release in VERSIONS))
    early = ["Created:Put", "Created:Copy", "Created:Put", "Removed:Delete"]
    assert events("f5aed7d")[-4:] == early
    assert events("e4efe20")[-4:] == early
    later = ["Tagging:Put", "Created:Copy", "Created:Post", "Removed:Delete"]
    assert events("d012972")[-4:] == later
    assert events("bc53116")[-4:] == later
