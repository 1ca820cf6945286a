"""Machines with one network card each, between which packets are carried, delayed and lost as told.

Each machine is a network namespace of Linux with a TUN device; a process of ours, the carrier, reads the
packets of all and hands them on. So links can be cut one way, and the kernel needs no netem and no nftables.
It takes root, ``/dev/net/tun`` and ``ip``. Namespaces have no names: they end with the last process in them.

    machine 10.0.0.1  --tun--  carrier  --tun--  machine 10.0.0.2
"""

from __future__ import annotations

import ctypes
import fcntl
import heapq
import json
import os
import random
import selectors
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, TypeVar

T = TypeVar("T")

CLONE_NEWNET = 0x40000000
TUNSETIFF = 0x400454CA
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000
PACKET = 16_000
"""Bytes of a packet at most: fewer and larger ones than on a wire, as each costs the carrier as much."""


def _call(name: str, *arguments: int) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    if getattr(libc, name)(*arguments) != 0:
        error = ctypes.get_errno()
        raise OSError(error, f"{name}: {os.strerror(error)}")


class Machine:
    """One namespace. Raises OSError where there cannot be any."""

    def __init__(self, address: str) -> None:
        self.address = address
        self._namespace = -1
        self.card = -1
        """The TUN device: a read gives a packet that the machine sends, a write is one that it receives."""
        _in_thread(self._make)

    def _make(self) -> None:
        _call("unshare", CLONE_NEWNET)
        self.card = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(self.card, TUNSETIFF, struct.pack("16sH22x", b"net", IFF_TUN | IFF_NO_PI))
        commands = (
            "link set lo up",
            f"address add {self.address}/24 dev net",
            f"link set net mtu {PACKET} up",
        )
        for command in commands:
            subprocess.run(["ip", *command.split()], check=True)
        self._namespace = os.open("/proc/thread-self/ns/net", os.O_RDONLY)

    def enter(self) -> None:
        """Put the calling thread into the machine: its sockets, and the processes that it starts."""
        _call("setns", self._namespace, CLONE_NEWNET)

    @property
    def entering(self) -> str:
        """Python that puts any process into the machine."""
        namespace = f"/proc/{os.getpid()}/fd/{self._namespace}"
        return (
            f"import ctypes, os; "
            f"assert ctypes.CDLL(None).setns(os.open({namespace!r}, os.O_RDONLY), {CLONE_NEWNET}) == 0"
        )

    def run(self, function: Callable[[], T]) -> T:
        """Call a function in the machine."""

        def entered() -> T:
            self.enter()
            return function()

        return _in_thread(entered)

    def close(self) -> None:
        """Let go of it."""
        os.close(self.card)
        os.close(self._namespace)


def _in_thread(function: Callable[[], T]) -> T:
    """Call a function in a thread of its own, as a namespace is a thread's."""
    results: list[T] = []
    faults: list[BaseException] = []

    def call() -> None:
        try:
            results.append(function())
        except BaseException as error:
            faults.append(error)

    thread = threading.Thread(target=call)
    thread.start()
    thread.join()
    if faults:
        raise faults[0]
    return results[0]


class Network:
    """Machines 10.77.0.1 and on, with a carrier between them."""

    def __init__(self, count: int) -> None:
        self.machines = [Machine(f"10.77.0.{number}") for number in range(1, count + 1)]
        cards = [machine.card for machine in self.machines]
        self._carrier = subprocess.Popen(
            [sys.executable, __file__, *(f"{m.address}={m.card}" for m in self.machines)],
            stdin=subprocess.PIPE,
            pass_fds=cards,
        )

    def set(self, *, cut: Iterable[tuple[int, int]] = (), loss: float = 0, delay: float = 0) -> None:
        """Change all links.

        ``cut``: pairs of machines, by place, of which the second gets nothing from the first. ``loss``: share
        of packets, ``delay``: seconds that each takes.
        """
        pairs = [(self.machines[a].address, self.machines[b].address) for a, b in cut]
        assert self._carrier.stdin is not None
        self._carrier.stdin.write(json.dumps({"cut": pairs, "loss": loss, "delay": delay}).encode() + b"\n")
        self._carrier.stdin.flush()

    def close(self) -> None:
        """End the carrier."""
        self._carrier.communicate()
        for machine in self.machines:
            machine.close()


def make_network(count: int = 3) -> tuple[Network | None, str]:
    """The network, or nothing and why there cannot be one."""
    try:
        return Network(count), ""
    except (OSError, subprocess.CalledProcessError) as error:
        return None, str(error)


def carry(cards: dict[bytes, int]) -> None:
    """Carry packets between cards, by address, until standard input ends."""
    selector = selectors.DefaultSelector()
    selector.register(0, selectors.EVENT_READ)
    for card in cards.values():
        selector.register(card, selectors.EVENT_READ)
    chance = random.Random(0)
    rules: dict[str, Any] = {"loss": 0, "delay": 0}
    cut: set[tuple[bytes, bytes]] = set()
    late: list[tuple[float, int, int, bytes]] = []
    number = 0
    while True:
        for key, _ in selector.select(max(0, late[0][0] - time.monotonic()) if late else None):
            if key.fd == 0:
                line = sys.stdin.buffer.readline()
                if not line:
                    return
                rules = json.loads(line)
                cut = {(socket.inet_aton(a), socket.inet_aton(b)) for a, b in rules["cut"]}
                continue
            packet = os.read(key.fd, PACKET)
            to = cards.get(packet[16:20])
            if to is None or (packet[12:16], packet[16:20]) in cut or chance.random() < rules["loss"]:
                continue
            if rules["delay"]:
                number += 1
                due = time.monotonic() + rules["delay"]
                heapq.heappush(late, (due, number, to, packet))
            else:
                _deliver(to, packet)
        while late and late[0][0] <= time.monotonic():
            _, _, to, packet = heapq.heappop(late)
            _deliver(to, packet)


def _deliver(card: int, packet: bytes) -> None:
    with suppress(OSError):  # a full queue loses packets, as any network does
        os.write(card, packet)


def main(arguments: Sequence[str]) -> None:
    """Be the carrier; each argument is ``ADDRESS=FILE DESCRIPTOR``."""
    pairs = [argument.partition("=") for argument in arguments]
    carry({socket.inet_aton(address): int(card) for address, _, card in pairs})


if __name__ == "__main__":
    main(sys.argv[1:])
