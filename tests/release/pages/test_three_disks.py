"""The three nodes of docs/operate/mirrors.md, each on a file system of its own, of which one dies."""

import random
import shlex
import socket
import subprocess
from contextlib import ExitStack, suppress

import boto3
import pytest
from botocore.config import Config

from tests.faults.disks.loop_disk import MB, LoopDisk
from tests.release.pages.manual_pages import ROOT, blocks
from tests.release.pages.page_run import free_port
from tests.support.commands import command, run, run_command
from tests.support.shell import environment
from tests.support.waiting import PATIENCE, wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

FILES = {block.language: block.code for block in blocks(ROOT / "docs/operate/mirrors.md")}


def free_hundreds():
    """A number N such that the 140 ports from 100 * N are free."""
    while True:
        number = free_port() // 100
        with suppress(OSError), ExitStack() as probes:
            for port in range(number * 100, number * 100 + 140):
                probes.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return number


class Machine:
    """Runs the unit of the page in place of systemd."""

    def __init__(self, folder):
        self.folder = folder
        self.ports = free_hundreds()
        self.disks = {}
        self.nodes = {}
        self.configuration = folder / "bleepstore.yaml"
        self.configuration.write_text(self._local(FILES["yaml"]))
        (folder / "users.key").touch(0o600)
        (folder / "users.key").write_text("a random text of 32 characters or more")
        (folder / "users.key").chmod(0o600)

    def _local(self, text):
        text = text.replace("/mnt/", f"{self.folder}/").replace("/etc/bleepstore/", f"{self.folder}/")
        return text.replace("--port 90", f"--port {self.ports}").replace(":91", f":{self.ports + 1}")

    def url(self, number):
        return f"http://127.0.0.1:{self.ports}{number}0"

    def start_with_new_disk(self, number):
        try:
            self.disks[number] = LoopDisk(self.folder / f"disk{number}", 20_000 * MB)
        except (OSError, subprocess.CalledProcessError) as error:
            pytest.skip(f"file systems cannot be mounted here: {error}")
        lines = self._local(FILES["ini"]).replace("%i", str(number)).splitlines()
        unit = dict(line.split("=", 1) for line in lines if "=" in line)
        variables = dict([unit["Environment"].split("=")], BLEEPSTORE_SERVER_WORKERS="1")
        with (self.folder / f"log{number}").open("a") as log:
            line = [*command(), *shlex.split(unit["ExecStart"])[1:]]
            self.nodes[number] = subprocess.Popen(line, env=environment() | variables, stdout=log, stderr=log)

    def remove(self, number):
        if node := self.nodes.pop(number, None):
            node.terminate()
            with suppress(subprocess.TimeoutExpired):
                node.wait(PATIENCE)
            node.kill()
            node.wait()
        disk = self.disks.pop(number)
        disk.unmount()
        disk.image.unlink()

    def s3(self, number):
        keys = {"aws_access_key_id": "team", "aws_secret_access_key": "a-secret-of-yours"}
        config = Config(region_name="us-east-1", proxies={})
        return boto3.client("s3", endpoint_url=self.url(number), config=config, **keys)

    def status(self, number):
        return run_command(
            "status", "--endpoint", self.url(number), "--config", self.configuration
        ).returncode

    def wait_for_files(self, number):
        run("health", "--files", "--wait", "2m", "--endpoint", self.url(number))


@pytest.fixture
def machine(tmp_path):
    machine = Machine(tmp_path)
    yield machine
    for number in list(machine.disks):
        machine.remove(number)


def test_clients_continue_while_a_disk_is_dead_and_after_it_is_replaced(machine):
    stored = {}
    chance = random.Random(1)

    def write_and_read_all(number):
        s3 = machine.s3(number)
        for size in (100, 200_000) * 8:
            key = str(len(stored))
            body = chance.randbytes(size)
            s3.put_object(Bucket="photos", Key=key, Body=body)
            stored[key] = body
        assert {key: s3.get_object(Bucket="photos", Key=key)["Body"].read() for key in stored} == stored

    for number in (1, 2, 3):
        machine.start_with_new_disk(number)
    for number in (1, 2, 3):
        machine.wait_for_files(number)
    machine.s3(1).create_bucket(Bucket="photos")
    write_and_read_all(1)
    for dying, other in ((1, 2), (2, 3)):
        wait_for(lambda other=other: machine.status(other) == 0, "a store without problems", timeout=180)
        machine.disks[dying].die()
        write_and_read_all(other)
        wait_for(lambda other=other: machine.status(other) == 1, "a problem")
        machine.remove(dying)
        machine.start_with_new_disk(dying)
        machine.wait_for_files(dying)
        write_and_read_all(dying)
