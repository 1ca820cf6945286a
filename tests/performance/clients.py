"""A load generator in Python for requests that wrk cannot handle.

These are HEAD, requests to several nodes, large bodies, and runs whose latencies must not include failed
requests. Each process handles its connections with one epoll object. Requests are created before the
measurement, and all bodies share one buffer. A process can therefore transfer several GB/s and does not limit
the result.
"""

from __future__ import annotations

import math
import multiprocessing
import os
import re
import resource
import selectors
import signal
import socket
import ssl
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection as Pipe
from urllib.parse import urlsplit

from load import Load, percentiles
from presigned import Request

PATIENCE = 60.0
"""Seconds without an event after which a run is aborted."""
PIECE = 1024 * 1024
FIRST = 16 * 1024
"""Maximum bytes to receive at once before the headers are complete, because this data is copied."""
MAX_CONNECTIONS = 500
"""Connections of one process. They stay well below the usual limit of 1,024 open files."""
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.I)
_CHUNKED = re.compile(rb"\r\ntransfer-encoding: *chunked", re.I)
_CLOSES = re.compile(rb"^HTTP/1\.0|\r\nconnection: *close", re.I)


@dataclass
class Sent:
    """A request with its body, which several requests can share."""

    request: Request
    body: bytes | memoryview | None = None


@dataclass
class Share:
    """The work of one process of the generator."""

    url: str
    requests: Sequence[Sent]
    connections: int


def _connect(address: tuple[str, int], tls: ssl.SSLContext | None) -> socket.socket:
    connection = socket.create_connection(address, PATIENCE)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if tls:
        connection = tls.wrap_socket(connection, server_hostname=address[0])
    connection.setblocking(False)
    return connection


def _connector(url: str) -> Callable[[], socket.socket]:
    """A function that opens a connection to this endpoint."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    if parts.scheme == "https":
        return partial(_connect, (host, parts.port or 443), ssl.create_default_context())
    return partial(_connect, (host, parts.port or 80), None)


class _Exchange:
    """A connection that sends one request after the other."""

    def __init__(self, connection: socket.socket, scratch: bytearray) -> None:
        self.socket = connection
        self.scratch = scratch
        self.out: list[memoryview] = []
        self.began = 0.0
        self.head = b""
        self.left = -1
        """Missing bytes of the body. -1 until the headers are complete, and for chunked bodies."""
        self.status = 0
        self.no_body = False

    def begin(self, head: bytes, sent: Sent) -> None:
        """Prepare the next request."""
        self.out = [memoryview(head)]
        if sent.body is not None:
            self.out.append(memoryview(sent.body))
        self.head = b""
        self.left = -1
        self.status = 0
        self.no_body = sent.request.method == "HEAD"
        self.began = time.perf_counter()

    def write(self) -> bool:
        """Send as much as possible. Return whether the request is complete."""
        while self.out:
            try:
                if isinstance(self.socket, ssl.SSLSocket):  # it has no sendmsg
                    count = self.socket.send(self.out[0])
                else:
                    count = self.socket.sendmsg(self.out)
            except _WOULD_BLOCK:
                return False
            while self.out and count >= len(self.out[0]):
                count -= len(self.out.pop(0))
            if self.out:
                self.out[0] = self.out[0][count:]
        return True

    def read(self) -> tuple[bool, int]:
        """Receive available data. Return whether the response is complete, and the number of bytes."""
        try:
            count = self.socket.recv_into(self.scratch, FIRST if self.left == -1 else PIECE)
        except _WOULD_BLOCK:
            return False, 0
        if not count:
            raise EOFError("the server closed the connection")
        if self.left >= 0:
            self.left -= count
            return self.left <= 0, count
        self.head += memoryview(self.scratch)[:count]
        end = self.head.find(b"\r\n\r\n")
        if end < 0:
            return False, count
        self.status = int(self.head[9:12])
        if self.status == 100:
            self.head = self.head[end + 4 :]
            return False, count
        length = _LENGTH.search(self.head, 0, end + 2)
        if self.no_body or self.status in (204, 304):
            return True, count
        if length is None and _CHUNKED.search(self.head, 0, end + 2):
            return self.head.endswith(b"\r\n0\r\n\r\n"), count
        self.left = int(length[1] if length else 0) - (len(self.head) - end - 4)
        if self.status < 300:
            self.head = self.head[: end + 2]
        return self.left <= 0, count


def _describe(response: bytes) -> str:
    """The status line of an error, with S3's code and message if they have arrived."""
    status_line = response.partition(b"\r\n")[0]
    details = re.findall(rb"<(?:Code|Message)>([^<]*)", response)
    return b": ".join([status_line, *details]).decode("latin-1")


def _process(
    pipe: Pipe,
    url: str,
    requests: Sequence[Sent],
    connections: int,
    seconds: float,
    once: bool,
) -> None:
    """A process of the generator. It sends an error or an empty text, and waits for the start signal."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # after Ctrl-C, the parent ends this process
    made = [(s.request.head(None if s.body is None else len(s.body)), s) for s in requests]
    scratch = bytearray(PIECE)
    connect = _connector(url)
    # One after the other, the first connections to a distant server would time out before the run starts.
    threads = ThreadPoolExecutor(32)
    attempts = [threads.submit(connect) for _ in range(min(connections, len(made)))]
    try:
        exchanges = [_Exchange(attempt.result(), scratch) for attempt in attempts]
    except OSError as error:
        pipe.send(f"cannot connect to {url}: {error}")
        return
    finally:
        threads.shutdown(cancel_futures=True)
    pipe.send("")
    pipe.recv()
    used = resource.getrusage(resource.RUSAGE_SELF)
    taken = 0
    latencies = []
    errors = 0
    received = 0
    told = ""
    begun = time.perf_counter()
    end = begun + seconds
    with selectors.DefaultSelector() as selector:
        running = 0
        for exchange in exchanges:
            exchange.begin(*made[taken])
            taken += 1
            running += 1
            selector.register(exchange.socket, selectors.EVENT_READ | selectors.EVENT_WRITE, exchange)
        while running:
            events = selector.select(PATIENCE)
            if not events:
                errors = errors + running
                told = f"no event in {PATIENCE:g} s"
                break
            for key, mask in events:
                exchange = key.data
                try:
                    if mask & selectors.EVENT_WRITE and exchange.write():
                        selector.modify(exchange.socket, selectors.EVENT_READ, exchange)
                    if not mask & selectors.EVENT_READ:
                        continue
                    complete, count = exchange.read()
                except (OSError, EOFError) as error:
                    errors = errors + 1
                    told = told or str(error)
                    complete = True
                    count = 0
                    closes = True
                    exchange.status = 0
                else:
                    # After an early response, the server would read the next request as part of the body.
                    closes = complete and bool(exchange.out or _CLOSES.search(exchange.head))
                received += count
                if not complete:
                    continue
                if 200 <= exchange.status < 300:
                    latencies.append(time.perf_counter() - exchange.began)
                elif exchange.status:
                    errors += 1
                    told = told or _describe(exchange.head)
                if taken == len(made):
                    taken = taken if once else 0
                if taken == len(made) or time.perf_counter() > end or errors > 100:
                    selector.unregister(exchange.socket)
                    running -= 1
                    continue
                if closes:  # replace the connection
                    selector.unregister(exchange.socket)
                    exchange.socket.close()
                    try:
                        exchange = _Exchange(connect(), scratch)
                    except OSError as error:
                        errors += 1
                        told = told or str(error)
                        running -= 1
                        continue
                    selector.register(exchange.socket, selectors.EVENT_READ, exchange)
                exchange.begin(*made[taken])
                taken += 1
                try:
                    is_sent = exchange.write()
                except OSError:
                    is_sent = False  # the next event repeats the error, and counts it
                if not is_sent:
                    selector.modify(exchange.socket, selectors.EVENT_READ | selectors.EVENT_WRITE, exchange)
    took = time.perf_counter() - begun
    now = resource.getrusage(resource.RUSAGE_SELF)
    cpu = now.ru_utime + now.ru_stime - used.ru_utime - used.ru_stime
    pipe.send((latencies, errors, received, took, cpu, told))
    pipe.close()


def run(
    url: str,
    requests: Sequence[Sent],
    *,
    connections: int,
    seconds: float,
    once: bool = False,
    processes: int | None = None,
) -> Load:
    """Distribute ``requests`` to processes that use ``connections`` connections in total."""
    count = min(connections, len(requests), processes or max(1, (os.cpu_count() or 1) // 2))
    count = max(count, math.ceil(min(connections, len(requests)) / MAX_CONNECTIONS))
    shares = [
        Share(url, requests[number::count], connections // count + (number < connections % count))
        for number in range(count)
    ]
    return run_shares(shares, seconds=seconds, once=once)


def run_shares(shares: Sequence[Share], *, seconds: float, once: bool = False) -> Load:
    """Run a process for each share. All of them start to send at the same time."""
    context = multiprocessing.get_context("fork")  # so requests and bodies are not copied
    pipes = []
    workers = []
    for share in shares:
        ours, theirs = context.Pipe()
        arguments = (theirs, share.url, share.requests, share.connections, seconds, once)
        workers.append(context.Process(target=_process, args=arguments))
        workers[-1].start()
        theirs.close()
        pipes.append(ours)
    try:
        for pipe in pipes:
            if failure := pipe.recv():
                return Load(requests=0, seconds=0.0, bytes=0, errors=1, generator_cpu=0.0, told=failure)
        for pipe in pipes:
            pipe.send("go")
        results = [pipe.recv() for pipe in pipes]
    except EOFError:
        raise RuntimeError("a process of the load generator ended unexpectedly") from None
    finally:
        for worker in workers:
            worker.kill()
            worker.join()
    latencies = [value for result in results for value in result[0]]
    return Load(
        requests=len(latencies),
        seconds=max(result[3] for result in results),
        bytes=sum(result[2] for result in results),
        errors=sum(result[1] for result in results),
        generator_cpu=sum(result[4] for result in results),
        latency=percentiles(latencies),
        told=next((result[5] for result in results if result[5]), ""),
    )
