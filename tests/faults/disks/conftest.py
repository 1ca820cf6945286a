import subprocess
from contextlib import closing

import pytest

from tests.faults.disks.loop_disk import LoopDisk
from tests.faults.durability.disk_faults import DiskFaults
from tests.support.forking import Warm


@pytest.fixture(scope="session")
def counters(tmp_path_factory):
    """Counts the direct writes of the servers that ``counted`` forks."""
    folder = tmp_path_factory.mktemp("counters")
    return DiskFaults(folder, folder)


@pytest.fixture(scope="session")
def counted(counters):
    with closing(Warm(counters.environment)) as warm:
        yield warm


@pytest.fixture
def loop_disk(tmp_path):
    """Mounts a file system of ``size`` bytes at ``tmp_path / name``. Name it before a server's fixture."""
    disks = []

    def mount(name, size):
        try:
            disks.append(LoopDisk(tmp_path / name, size))
        except (OSError, subprocess.CalledProcessError) as error:
            pytest.skip(f"file systems cannot be mounted here: {error}")
        return disks[-1]

    yield mount
    for disk in disks:
        disk.unmount()
        disk.image.unlink()
