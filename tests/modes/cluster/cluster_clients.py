"""Clients that read and write some keys through all nodes, and note what they were answered."""

from __future__ import annotations

import random
import re
import threading
import xml.etree.ElementTree as ET
from collections import defaultdict
from collections.abc import Callable, Iterator
from html import unescape
from math import inf
from typing import Any

from tests.modes.cluster.linearizability import ANYTHING, Operation, Promise, Value
from tests.modes.cluster.traffic import Traffic, content
from tests.support.cluster.cluster_nodes import Node
from tests.support.cluster.service_header import HEADER
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Answer, Lost, NotSent, S3Client

BUCKET = "torture"
SIZES = (100, 100, 1000, 40_000, 300_000)
"""Bytes of an object; some travel in the log, some are files."""
PART = 5 * 1024 * 1024
"""Bytes of the first part where there are two."""
CLIENTS = 2
"""The number of clients for each node."""
STRONG = {"x-bleepstore-consistency": "strong"}
EXPECTED = ("", "NoSuchKey", "PreconditionFailed", "SlowDown", "ServiceUnavailable", "InsufficientStorage")
"""Codes of errors that clients may see."""
NOT_SENT = 0
LOST = 1
"""These values replace a status if the request was never sent, or if its result is unknown."""


def _document(answer: Answer) -> ET.Element:
    return ET.fromstring(re.sub(rb' xmlns="[^"]*"', b"", answer.body))


class Client(threading.Thread):
    """Asks one node, one request at a time."""

    def __init__(self, traffic: Traffic, node: Node, name: str) -> None:
        super().__init__(name=f"{name}@{node.name}")
        self._traffic = traffic
        self._node = node
        self._chance = random.Random(name)
        self._number = 0
        self._etags: dict[str, str | None] = {}
        """The last ETag of a key that this client knows of; ``None``: there was no object."""
        self._s3: S3Client | None = None
        self.is_dismissed = False

    def run(self) -> None:
        """Ask until the traffic ends."""
        self._node.enter()
        actions: tuple[Callable[[str], object], ...] = (
            *(self.read, self.list_page, self.put, self.put_parts, self.copy, self.delete),
        )
        try:
            wait_for(lambda: self.is_dismissed or self.catch_up(), "bucket")
            while not (self.is_dismissed or self._traffic.ending.is_set()):
                (action,) = self._chance.choices(actions, (45, 5, 32, 5, 8, 5))
                action(self._traffic.key(self._chance))
        except Exception as error:
            self._traffic.faults.append(f"{self.name}: {error!r}")
        finally:
            self.close()

    def close(self) -> None:
        """Close its connection."""
        if self._s3 is not None:
            self._s3.close()
            self._s3 = None

    # --- before and after the others ----------------------------------------------------------------------

    def create_bucket(self) -> None:
        """Make the bucket of all."""
        wait_for(lambda: self._ask("PUT", "").status == 200, "bucket")

    def read_all(self) -> None:
        """Read every key that ever was, alone and in listings, until each is answered.

        After an unexpected error the run has failed, and no request is repeated.
        """
        keys = sorted(self._traffic.uses)
        for key in keys:
            wait_for(lambda key=key: self.read(key, strong=True) or self._traffic.faults, f"answer for {key}")
        for key in keys[::100]:
            wait_for(
                lambda key=key: self.list_page(key, strong=True) or self._traffic.faults,
                f"listing from {key}",
            )

    def delete_all(self) -> None:
        """Delete every key, and what was begun of uploads."""
        for key in self._traffic.uses:
            wait_for(lambda key=key: self._ask("DELETE", key).status == 204, f"deletion of {key}")
        wait_for(lambda: not list(self._abort_uploads()), "end of all uploads")

    def _abort_uploads(self) -> Iterator[str]:
        answer = self._ask("GET", "?uploads", headers=STRONG)
        if answer.status != 200:
            yield "no listing"
            return
        for upload in _document(answer).iterfind("Upload"):
            yield str(upload.findtext("Key"))
            self._ask("DELETE", f"{upload.findtext('Key')}?uploadId={upload.findtext('UploadId')}")

    # --- reads --------------------------------------------------------------------------------------------

    def catch_up(self) -> bool:
        """A strong HeadBucket; whether it was answered."""
        return self._ask("HEAD", "", headers=STRONG).status == 200

    def read(self, key: str, *, strong: bool | None = None) -> bool:
        """GetObject; whether it was answered."""
        strong = self._chance.random() < 0.4 if strong is None else strong
        start = self._traffic.now()
        answer = self._ask("GET", key, headers=STRONG if strong else {})
        if answer.status not in (200, 404):
            return False
        self._etags[key] = answer.etag if answer.status == 200 else None
        value = self._traffic.value(answer.etag, answer.body) if answer.status == 200 else None
        self._note_read(key, value, start, answer, strong=strong)
        return True

    def list_page(self, key: str, *, strong: bool | None = None) -> bool:
        """ListObjectsV2, which reads this key and those behind it; whether it was answered."""
        strong = self._chance.random() < 0.4 if strong is None else strong
        known = [one for one in self._traffic.uses.copy() if one >= key]
        start = self._traffic.now()
        # What a key begins with stands before it.
        answer = self._ask("GET", f"?list-type=2&start-after={key[:-1]}", headers=STRONG if strong else {})
        if answer.status != 200:
            return False
        page = _document(answer)
        found = {
            str(one.findtext("Key")): self._traffic.value(str(one.findtext("ETag")).strip('"'))
            for one in page.iterfind("Contents")
        }
        end = max(found) if page.findtext("IsTruncated") == "true" else "~"
        for one in known:
            if one <= end:
                self._note_read(one, found.get(one), start, answer, strong=strong)
        return True

    def _note_read(self, key: str, value: Value, start: float, answer: Answer, *, strong: bool) -> None:
        promise: Promise = "strong" if strong else "local" if answer.headers[HEADER] == "True" else "none"
        self._note(key, "read", value, start, promise=promise)

    # --- writes -------------------------------------------------------------------------------------------

    def put(self, key: str) -> None:
        """PutObject."""
        name, body = self._new_content(self._chance.choice(SIZES))
        self._traffic.learn(name, body)
        self._write("PUT", key, name, body, *self._condition(key))

    def put_new_key(self, size: int) -> bool:
        """PutObject for a key for which no other write waits; whether it was done."""
        name, body = self._new_content(size)
        self._traffic.learn(name, body)
        self._traffic.uses[name] += 1
        return self._write("PUT", name, name, body)

    def put_parts(self, key: str) -> None:
        """CreateMultipartUpload, UploadPart and CompleteMultipartUpload."""
        first = PART if self._chance.random() < 0.1 else 0
        name, body = self._new_content(first + self._chance.choice(SIZES))
        parts = [part for part in (body[:first], body[first:]) if part]
        self._traffic.learn(name, body, parts)
        found = re.search(rb"<UploadId>(.*)</UploadId>", self._ask("POST", f"{key}?uploads").body)
        if found is None:
            return
        upload = found[1].decode()
        text = ""
        for number, part in enumerate(parts, 1):
            answer = self._ask("PUT", f"{key}?partNumber={number}&uploadId={upload}", part)
            if answer.status != 200:
                return  # it is aborted in the end
            text += f'<Part><PartNumber>{number}</PartNumber><ETag>"{answer.etag}"</ETag></Part>'
        document = f"<CompleteMultipartUpload>{text}</CompleteMultipartUpload>".encode()
        expected, headers = self._condition(key)
        self._write("POST", key, f"{name}+", document, expected, headers, query=f"?uploadId={upload}")

    def copy(self, key: str) -> None:
        """CopyObject, which reads its source as it is then."""
        source = self._traffic.key(self._chance)
        etag = self._etags.get(source)
        if source == key or etag is None:
            return
        value = str(self._traffic.value(etag))
        headers = {"x-amz-copy-source": f"/{BUCKET}/{source}", "x-amz-copy-source-if-match": f'"{etag}"'}
        start = self._traffic.now()
        if self._write("PUT", key, value.rstrip("+"), headers=headers):
            self._note(source, "read", value, start)

    def delete(self, key: str) -> None:
        """DeleteObject."""
        expected, headers = self._condition(key)
        self._write("DELETE", key, None, b"", *((expected, headers) if expected else (ANYTHING, {})))

    def _new_content(self, size: int) -> tuple[str, bytes]:
        self._number += 1
        return self.last_name, content(self.last_name, size)

    @property
    def last_name(self) -> str:
        """The name of its last content. ``put_new_key`` also uses it as the key."""
        return f"{self.name.partition('@')[0]}-{self._number}"

    def _condition(self, key: str) -> tuple[Value, dict[str, str]]:
        """What a write expects of a key, and the headers that say so."""
        if self._chance.random() < 0.5:
            return ANYTHING, {}
        etag = self._etags.get(key)
        if etag is None:
            return None, {"If-None-Match": "*"}
        return self._traffic.value(etag), {"If-Match": f'"{etag}"'}

    def _write(
        self,
        method: str,
        key: str,
        value: Value,
        body: bytes = b"",
        expected: Value = ANYTHING,
        headers: dict[str, str] | None = None,
        query: str = "",
    ) -> bool:
        """Whether it was done."""
        start = self._traffic.now()
        answer = self._ask(method, key + query, body, headers)
        refused = answer.status == 404 or answer.code == "PreconditionFailed"
        done = answer.status in (200, 204) and not answer.code
        self._etags.pop(key, None)
        if done:
            etag = re.search(
                r'"([0-9a-f-]+)"', f"{answer.headers.get('etag')} {unescape(answer.body.decode())}"
            )
            self._etags[key] = etag and etag[1]
        if answer.status != NOT_SENT and not (refused and expected == ANYTHING):
            end = None if refused or done else inf
            self._note(key, "write", value, start, end, expected=expected, refused=refused)
        return done

    # --- requests -----------------------------------------------------------------------------------------

    def _note(
        self, key: str, kind: Any, value: Value, start: float, end: float | None = None, **more: Any
    ) -> None:
        end = self._traffic.now() if end is None else end
        self._traffic.history.append(Operation(key, kind, value, start, end, client=self.name, **more))

    def _ask(
        self, method: str, target: str, body: bytes = b"", headers: dict[str, str] | None = None
    ) -> Answer:
        """The reply; without one its status is NOT_SENT or LOST."""
        try:
            if self._s3 is None:
                self._s3 = S3Client(self._node.port)
            answer = self._s3.ask(method, f"/{BUCKET}/{target}", body, headers)
        except NotSent:
            self.close()  # the next life of the node has another port
            self._traffic.ending.wait(0.1)
            return Answer(NOT_SENT, {}, b"")
        except (Lost, TimeoutError):
            self._traffic.answers[f"{method} lost"] += 1
            return Answer(LOST, {}, b"")
        self._traffic.answers[f"{method} {answer.status}"] += 1
        if answer.code not in EXPECTED:
            what = f"{self._traffic.now():.1f} {self.name}: {method} {target}: {answer.status} {answer.code}"
            self._traffic.faults.append(f"{what}, request {answer.request_id}")
        if answer.status >= 500:
            self._traffic.ending.wait(0.1)
        return answer


class Load:
    """The clients of all members."""

    def __init__(self, traffic: Traffic) -> None:
        self.traffic = traffic
        self._clients: dict[str, list[Client]] = defaultdict(list)

    def add(self, node: Node) -> None:
        """Start the clients of a node."""
        for _ in range(CLIENTS):
            client = Client(self.traffic, node, f"c{sum(map(len, self._clients.values()))}")
            self._clients[node.name].append(client)
            client.start()

    def dismiss(self, node: Node) -> None:
        """Let the clients of a node end after their current requests."""
        for client in self._clients[node.name]:
            client.is_dismissed = True

    def end(self) -> None:
        """Wait until all clients have ended."""
        self.traffic.ending.set()
        for clients in self._clients.values():
            for client in clients:
                client.join()
