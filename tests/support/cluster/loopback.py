"""Addresses for the nodes of a test. All nodes use the same ports, so each needs its own address."""

import os
import random

MAX_WORKERS = 25


def loopback_network() -> str:
    """The first three numbers of an address. Tests in other pytest workers never get the same ones."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    second = random.randrange(1 + worker % MAX_WORKERS, 251, MAX_WORKERS)
    return f"127.{second}.{random.randint(0, 250)}"
