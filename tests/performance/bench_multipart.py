#!/usr/bin/env python3
"""Measures a large object, by default 1 GB: multipart upload, download, and download in ranges.

    python tests/performance/bench_multipart.py [--size 1024] [--part 16] [--clients 4] [--servers NAME...]

The upload starts with CreateMultipartUpload and ends with the response to CompleteMultipartUpload. Several
clients send the parts at once. Afterwards, size and ETag are checked.
"""

from __future__ import annotations

import hashlib
import os
import time
from dataclasses import replace
from functools import partial

import buckets
import clients
import page_cache
import report
from bench import BUCKET, Bench, arguments
from clients import Sent
from figures import Figure
from load import Load
from servers import Server

MIB = 1024 * 1024
PATIENCE = 600.0


class Content:
    """Different parts from one buffer: each starts one byte later."""

    def __init__(self, size: int, part: int) -> None:
        self.count = size // part
        self.part = part
        self.size = self.count * part
        buffer = memoryview(os.urandom(part + self.count))
        self.parts = [buffer[number : number + part] for number in range(self.count)]
        self.etags = [hashlib.md5(part).digest() for part in self.parts]

    @property
    def etag(self) -> str:
        """The ETag that AWS would give the object."""
        return f"{hashlib.md5(b''.join(self.etags)).hexdigest()}-{self.count}"


def up(server: Server, content: Content, key: str, count: int) -> Load:
    """Upload the object, counted as one request."""
    s3 = buckets.client(server)
    signer = server.presigner()
    s3.list_buckets()  # loads the model of boto3 before the measurement
    begun = time.perf_counter()
    upload = s3.create_multipart_upload(Bucket=BUCKET, Key=key)["UploadId"]
    queries = [{"partNumber": str(number), "uploadId": upload} for number in range(1, content.count + 1)]
    sent = [
        Sent(signer.request("PUT", f"{BUCKET}/{key}", query), body)
        for query, body in zip(queries, content.parts, strict=True)
    ]
    done = clients.run(server.url, sent, connections=count, seconds=PATIENCE, once=True)
    if done.errors:
        return replace(done, requests=0)
    parts = [{"PartNumber": n, "ETag": f'"{etag.hex()}"'} for n, etag in enumerate(content.etags, 1)]
    s3.complete_multipart_upload(Bucket=BUCKET, Key=key, UploadId=upload, MultipartUpload={"Parts": parts})
    seconds = time.perf_counter() - begun
    found = s3.head_object(Bucket=BUCKET, Key=key)
    if found["ContentLength"] != content.size:
        raise RuntimeError(f"{server.name}: what is stored has {found['ContentLength']} bytes")
    told = "" if found["ETag"].strip('"') == content.etag else f"its ETag is {found['ETag']}"
    return replace(done, requests=1, seconds=seconds, told=told)


def down(server: Server, content: Content, key: str, count: int) -> Load:
    """Download the object with one GET, or with several clients in one range for each part."""
    request = server.presigner().request("GET", f"{BUCKET}/{key}")
    if count == 1:
        sent = [Sent(request)]
    else:
        spans = [(n * content.part, (n + 1) * content.part - 1) for n in range(content.count)]
        sent = [Sent(replace(request, headers=(("Range", f"bytes={a}-{b}"),))) for a, b in spans]
    done = clients.run(server.url, sent, connections=count, seconds=PATIENCE, once=True)
    if done.errors or done.bytes < content.size:
        return replace(done, requests=0, errors=max(done.errors, 1))
    return replace(done, requests=1)


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--size", type=int, default=1024, help="size of the object in MiB")
    parser.add_argument("--part", type=int, default=16, help="size of a part in MiB")
    parser.add_argument(
        "--clients", type=int, default=4, help="number of clients that send parts or request ranges"
    )
    parser.set_defaults(rounds=5)
    options = parser.parse_args()
    content = Content(options.size * MIB, options.part * MIB)
    name = f"{content.size / MIB:,.0f} MiB"
    first_download = f"down, {name}, 1 client"
    with Bench(options, medians=True) as bench:
        for server in bench.servers:
            buckets.make(server, BUCKET)
        for round_ in bench.turns():
            key = f"large-{round_}"
            cases = (
                (f"up, {name}, {options.clients} clients", partial(up, count=options.clients)),
                (first_download, partial(down, count=1)),
                (f"down in ranges, {name}, {options.clients} clients", partial(down, count=options.clients)),
            )
            for case, work in cases:
                for server in bench.servers:
                    if case == first_download:
                        page_cache.drop(server.directory)
                    bench.run(server, case, round_, partial(work, server, content, key), size=content.size)
            for server in bench.servers:
                buckets.client(server).delete_object(Bucket=BUCKET, Key=key)
        finish(bench)


def finish(bench: Bench) -> None:
    found = bench.found()
    servers = [server.name for server in bench.servers]
    bench.notes.append(
        f"In each of {bench.options.rounds} rounds, a new object is uploaded, downloaded, and then "
        "downloaded in ranges. Before the first download, the files of each server that the program has "
        f"started are dropped from the page cache. {report.SPREAD_NOTE}"
    )
    text = report.table(found, servers, report.cell_with_spread)
    text += "\n\n## Peak memory in MiB\n\n"
    memory = [Figure(f.case, f.server, f.peak, "MiB") for f in found if f.peak]
    text += report.table(memory, servers, generator=False)
    report.write(bench, "multipart", "Multipart uploads", text, found)


if __name__ == "__main__":
    main()
