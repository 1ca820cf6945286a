"""Real nodes, of which one is small or loses a disk."""

import itertools
import os
import re
import shutil
import subprocess
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from bleepstore_backend_local.disk_commands.adding import add_disk
from botocore.exceptions import BotoCoreError, ClientError

from tests.faults.disks.disk_server import content, files_on, move_file, root_of
from tests.faults.disks.loop_disk import MB
from tests.support.cluster.cluster_commands import PATIENCE, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import command
from tests.support.shell import environment
from tests.support.status_client import problems
from tests.support.stored_versions import client as impatient_client
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system


def run(node, name, *arguments):
    line = [*command(), *name.split(), node.directory / "data", *arguments, "--config", node.configure()]
    result = subprocess.run(line, env=environment(), capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def write(node, sizes):
    """The client repeats a request during an election, but not after 507."""
    s3 = client(node)
    with ThreadPoolExecutor(4) as pool:
        list(
            pool.map(
                lambda key: s3.put_object(Bucket="bucket", Key=key, Body=content(key, sizes[key])), sizes
            )
        )
    return sizes


def read_all(node, sizes):
    s3 = client(node)
    wait_for(lambda: sizes.keys() <= listed(s3), "all objects in the metadata")
    for key, size in sizes.items():
        assert s3.get_object(Bucket="bucket", Key=key)["Body"].read() == content(key, size)


def listed(s3):
    return {item["Key"] for item in s3.list_objects_v2(Bucket="bucket").get("Contents", ())}


def copies(*disks):
    """How many files have each number of copies."""
    return Counter(Counter(name for disk in disks for name in files_on(disk)).values())


def kinds(node):
    return {problem["kind"] for problem in problems(node)}


def occupy(disk, leave):
    with (disk / "other data").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - leave)


def kill_during_writes(node):
    """Returns the sizes of the objects that were acknowledged."""
    s3 = impatient_client(node)
    sizes = {}
    has_written = threading.Event()

    def write_until_killed(prefix):
        for key in (f"{prefix}-{number}" for number in itertools.count()):
            try:
                s3.put_object(Bucket="bucket", Key=key, Body=content(key, 2 * MB))
            except BotoCoreError:
                return
            except ClientError:  # an election
                continue
            sizes[key] = 2 * MB
            has_written.set()

    with ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(write_until_killed, prefix) for prefix in "xyz"]
        has_written.wait(PATIENCE)
        node.kill()
    for writer in writers:
        writer.result()
    return sizes


@pytest.mark.full
def test_small_node_takes_three_times_its_size_and_later_gets_its_files(loop_disk, tmp_path):
    """The added disk has more free bytes than the first, and a smaller free share."""
    loop_disk("node-1/data", 64 * MB)
    mount = loop_disk("added", 2000 * MB).folder
    occupy(mount, leave=400 * MB)
    (added := mount / "objects").mkdir()
    with running(tmp_path, None, workers=2) as nodes:
        small, second, _ = nodes
        roots = [root_of(node) for node in nodes]
        client(small).create_bucket(Bucket="bucket")
        wait_until_green(small)
        sizes = write(small, {f"first-{number}": (1 + number % 7) * MB for number in range(49)})
        sizes |= write(second, {f"second-{number}": MB for number in range(9)})
        assert files_on(roots[0])
        wait_for(lambda: copies(*roots).keys() <= {2, 3}, "two copies of each file", PATIENCE)
        assert "disks add" in wait_for_kind(second, "node-full")["remedy"]
        wait_for(lambda: kinds(small) <= {"node-full", "disk-nearly-full"}, "end of other problems", PATIENCE)

        run(small, "scrub")
        run(small, "backup", tmp_path / "backup")
        assert len(files_on(tmp_path / "backup" / "objects")) >= len(sizes)

        sizes |= kill_during_writes(small)
        small.start()
        for key in list(sizes)[:49:4]:
            client(small).delete_object(Bucket="bucket", Key=key)
            del sizes[key]
        read_all(small, sizes)

        run(small, "disks add", added)
        wait_for(
            lambda: files_on(added) and "node-full" not in kinds(small), "files on the new disk", PATIENCE
        )
        s3 = client(small)
        sizes |= write(small, {f"later-{number}": 4 * MB for number in range(6)})
        wait_for(lambda: copies(added, *roots) == {2: len(listed(s3))}, "two copies of each object", PATIENCE)
        read_all(second, sizes)
        assert "disk-full" not in kinds(small)
        assert [node.tracebacks for node in nodes] == [[]] * 3


def drain_root(node, disk):
    """Repair takes no notice of files that move between the disks of its node."""
    disk.mkdir()
    wait_until_green(node)
    names = files_on(root_of(node))
    before = len(node.log.read_text())
    add_disk(root_of(node), disk)
    run(node, "disks drain", root_of(node))
    assert files_on(disk) == names
    assert "repair: fetched" not in node.log.read_text()[before:]
    assert "belongs to no object" not in node.log.read_text()[before:]


@pytest.mark.full
def test_lost_disk_is_read_around_and_repaired_after_it_is_forgotten(tmp_path):
    with running(tmp_path, None) as nodes:
        first, second, third = nodes
        roots = [root_of(node) for node in nodes]
        client(first).create_bucket(Bucket="bucket")
        wait_until_green(first)
        sizes = {}
        for node in nodes:
            sizes |= write(node, {f"{node.name}-{number}": 100_000 for number in range(8)})
        drain_root(third, roots[2].with_name("other"))
        roots[2] = roots[2].with_name("other")
        (disk := tmp_path / "second").mkdir()
        add_disk(roots[0], disk)
        for name in sorted(files_on(roots[0]))[::2]:
            move_file(name, roots[0], disk)
        disk.rename(tmp_path / "lost")

        wait_for(
            lambda: any(str(disk) in one["text"] for one in problems(second, "too-few-copies")), "problem"
        )
        for node in nodes:
            read_all(node, sizes)
            assert not re.search("blob .* cannot be read", node.log.read_text())
        sizes |= write(first, {"later": 100_000})
        for key in list(sizes)[:4]:
            client(first).delete_object(Bucket="bucket", Key=key)
            del sizes[key]
        wait_for(lambda: copies(*roots[1:]).total() == len(sizes), "removal of garbage", PATIENCE)

        run(first, "disks forget", disk, "--yes")
        wait_for(lambda: copies(*roots) == {2: len(sizes)}, "two copies of each object", PATIENCE)
        wait_until_green(first)
        third.kill()
        read_all(first, sizes)
        assert [node.tracebacks for node in nodes] == [[]] * 3
