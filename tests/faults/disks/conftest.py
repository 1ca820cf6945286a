import subprocess

import pytest

from tests.faults.disks.loop_disk import LoopDisk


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
