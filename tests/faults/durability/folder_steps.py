"""Each kind of write to a served folder, and what the folder and the server must have after a crash."""

from __future__ import annotations

import hashlib
import random
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import unquote

from tests.faults.durability.store_model import Violation
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Answer, S3Client

DRAFTS = ".bleepstore-tmp"
OLD = random.Random(1).randbytes(9000)
NEW = random.Random(2).randbytes(9000)
"""They have one size, so that only a comparison of the bytes tells them apart."""
COMPLETE = (
    "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
    f"<ETag>{hashlib.md5(NEW).hexdigest()}</ETag></Part></CompleteMultipartUpload>"
).encode()


@dataclass(frozen=True)
class State:
    """One bucket. Only the object ``k`` has uploads."""

    files: Mapping[str, bytes] | None = None
    """``None``: the bucket has no folder."""
    has_part: bool = False


@dataclass(frozen=True)
class Step:
    """A request. ``BUCKET`` and ``UPLOAD`` in its texts are replaced."""

    method: str
    target: str
    result: State
    body: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict)
    between: Sequence[State] = ()
    """The states that only a crash leaves."""


def put(key: str, body: bytes, **others: bytes) -> Step:
    headers = {"x-amz-meta-md5": hashlib.md5(body).hexdigest()}
    return Step("PUT", f"/{key}", State({**others, key: body}), body, headers)


CREATE = Step("PUT", "", State({}))
BEGUN = (CREATE, put("k", OLD), Step("POST", "/k?uploads", State({"k": OLD})))
PART = Step("PUT", "/k?partNumber=1&uploadId=UPLOAD", State({"k": OLD}, has_part=True), NEW)
COPY = Step("PUT", "/k", State({"k": NEW, "from": NEW}), headers={"x-amz-copy-source": "/BUCKET/from"})
RENAME = Step(
    "PUT",
    "/b/c/k?renameObject",
    State({"b/c/k": NEW}),
    headers={"x-amz-rename-source": "a/k"},
    between=(State({"a/k": NEW, "b/c/k": NEW}),),
)
STORIES: Mapping[str, Sequence[Step]] = {
    "create-bucket": (CREATE,),
    "new-key": (CREATE, put("k", NEW)),
    "overwrite": (CREATE, put("k", OLD), put("k", NEW)),
    "new-folders": (CREATE, put("a/b/k", NEW)),
    "copy": (CREATE, put("k", OLD), put("from", NEW, k=OLD), COPY),
    "part": (*BEGUN, PART),
    "complete": (*BEGUN, PART, Step("POST", "/k?uploadId=UPLOAD", State({"k": NEW}), COMPLETE)),
    "rename": (CREATE, put("a/k", NEW), RENAME),
    "delete": (CREATE, put("a/b/k", OLD), Step("DELETE", "/a/b/k", State({}))),
    "delete-bucket": (CREATE, Step("DELETE", "", State())),
}
"""The requests for one bucket. A story is named after its last step."""


def ask(client: S3Client, bucket: str, step: Step) -> Answer:
    """Raises Lost."""
    target = f"/{bucket}{step.target}"
    if "UPLOAD" in target:
        target = target.replace("UPLOAD", _uploads(client, bucket)[0])
    headers = {name: value.replace("BUCKET", bucket) for name, value in step.headers.items()}
    return client.ask(step.method, target, step.body, headers)


def is_done(answer: Answer) -> bool:
    return answer.status in (200, 204) and not answer.code


def do(client: S3Client, bucket: str, step: Step) -> Answer:
    answer = ask(client, bucket, step)
    assert is_done(answer), answer
    return answer


def files_of(folder: Path) -> dict[str, bytes] | None:
    """The files of a bucket, without drafts and parts."""
    if not folder.is_dir():
        return None
    return {str(path.relative_to(folder)): path.read_bytes() for path in _files(folder)}


def _files(folder: Path) -> Iterator[Path]:
    for path in folder.iterdir():
        if path.name != DRAFTS:
            yield from _files(path) if path.is_dir() else (path,)


def check_files(folder: Path, allowed: Sequence[State]) -> None:
    """The folder of a bucket has one of these states. Raises Violation."""
    files = files_of(folder)
    if not any(files == state.files and (not state.has_part or _has_part(folder)) for state in allowed):
        names = {OLD: "old", NEW: "new"}
        found = files and {key: names.get(body, f"{len(body)} other bytes") for key, body in files.items()}
        raise Violation(f"{folder.name} has {found}, or has lost its part")


def _has_part(folder: Path) -> bool:
    """Ask only for an open upload: a server removes the parts of others in the background."""
    return any(path.read_bytes() == NEW for path in folder.glob(f"{DRAFTS}/*/*"))


def check_server(client: S3Client, folder: Path, allowed: Sequence[State], *, has_attributes: bool) -> None:
    """The server shows exactly the files, and can complete an acknowledged part. Raises Violation."""
    check_files(folder, allowed)
    bucket = folder.name
    files = files_of(folder)
    listings: list[object] = [_sizes(files or {})]
    if any(state.files is None for state in allowed):  # the folder may be there without the bucket
        listings.append(None)
    wait_for(lambda: _listing(client, bucket) in listings, f"the rows of {bucket}")
    for key, body in (files or {}).items():
        answer = client.ask("GET", f"/{bucket}/{key}")
        digest = hashlib.md5(body).hexdigest()
        if answer.body != body or (answer.etag != digest and not answer.etag.endswith("-1")):
            raise Violation(f"{bucket}/{key} differs from its file: {answer.status} {answer.headers}")
        if has_attributes and answer.etag == digest and answer.headers.get("x-amz-meta-md5") != digest:
            raise Violation(f"{bucket}/{key} has the metadata of another write: {answer.headers}")
    if any(state.has_part for state in allowed) and files != {"k": NEW}:
        is_completed = is_done(ask(client, bucket, STORIES["complete"][-1]))
        if is_completed != (files_of(folder) == {"k": NEW}) or (allowed[0].has_part and not is_completed):
            raise Violation(f"the upload of {bucket} has lost its part")
    check_files(folder, [State(files), State({"k": NEW})])


def _sizes(files: Mapping[str, bytes]) -> dict[str, int]:
    return {key: len(body) for key, body in files.items()}


def _listing(client: S3Client, bucket: str) -> dict[str, int] | str | None:
    """``None``: there is no such bucket. After another error, its code."""
    answer = client.ask("GET", f"/{bucket}?list-type=2")
    if answer.status != 200:
        return None if answer.status == 404 else answer.code
    rows = re.findall(r"<Key>(.*?)</Key>.*?<Size>(\d+)</Size>", answer.body.decode())
    return {unquote(key): int(size) for key, size in rows}


def _uploads(client: S3Client, bucket: str) -> list[str]:
    return re.findall(r"<UploadId>(.+?)</UploadId>", client.ask("GET", f"/{bucket}?uploads").body.decode())
