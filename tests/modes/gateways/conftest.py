import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import count

import pytest

NUMBERS = count()


@pytest.fixture(scope="module")
def emulators(tmp_path_factory):
    """Starts each cloud once for a module."""
    from tests.support.emulators.upstreams import UPSTREAMS

    running = {}
    with ExitStack() as stack:

        def start(name):
            if name not in running:
                running[name] = stack.enter_context(UPSTREAMS[name](tmp_path_factory.mktemp("cloud")))
            return running[name]

        yield start


@pytest.fixture
def emulator(request, emulators):
    return emulators(getattr(request, "param", "aws(bleepstore)"))


@pytest.fixture
def used(emulator, tmp_path):
    """A new prefix in the cloud."""
    from tests.modes.gateways.used_buckets import UsedBucket

    with emulator.cloud() as cloud:
        bucket = UsedBucket(emulator, cloud, f"used-{next(NUMBERS)}/", tmp_path)
        yield bucket
        for server in bucket.servers:
            server.kill()


@pytest.fixture
def churn(used):
    """Another program keeps writing and deleting below ``busy/``, until the test calls the result."""
    done = threading.Event()

    def write():
        while not done.wait(0.05):
            used.put("busy/new")
            used.put("busy/log", str(time.monotonic()).encode())
            used.remove("busy/new")
        used.put("busy/log", b"last")

    def finish():
        done.set()
        writer.result()

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        yield finish
        finish()
