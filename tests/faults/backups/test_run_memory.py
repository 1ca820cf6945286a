"""Large blobs fill the buffers of a cloud's backend, and a run sends several at the same time."""

import random
import subprocess
import sys

import pytest

from tests.faults.backups.target_kinds import kinds
from tests.support.shell import environment

pytestmark = pytest.mark.full

MIB = 2**20
MEASURED = """
import pathlib, re, sys
from bleepstore.cli.main import main
code = main(sys.argv[1:])
print(re.search(r"VmHWM:\\s+(\\d+)", pathlib.Path("/proc/self/status").read_text())[1])
sys.exit(code)
"""


@pytest.mark.parametrize("service", kinds("bleepstore", "gcp", "azure"), indirect=True)
def test_run_with_many_large_blobs_needs_less_than_200_mb(store, service):
    content = random.Random(1).randbytes(32 * MIB)
    store.put({f"photos/{number}": content[: (4 if number % 2 else 32) * MIB] for number in range(16)})
    service.receive(store)
    line = [sys.executable, "-c", MEASURED, "backup", store.data, "--config", store.configure()]
    done = subprocess.run(
        line, env=environment() | store.environ, capture_output=True, text=True, timeout=600
    )
    assert done.returncode == 0, done.stderr
    print(memory := 1024 * int(done.stdout.split()[-1]))
    assert memory < 200e6
