"""One person cannot end the sessions of others, fill the memory, or keep the event loop."""

import asyncio
import gc
import io
import time
import zipfile
from contextlib import asynccontextmanager

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.client import AsgiTransport, Client
from bleepstore.secret import Secret
from bleepstore.settings import Settings
from bleepstore_console import allowance
from bleepstore_console.folders import deletions, zip_directory
from bleepstore_console.own_server import own_server
from bleepstore_console.signing_in import sessions
from bleepstore_console.signing_in.sessions import MAX_OWN_SESSIONS, MAX_SESSIONS, Sessions

from tests.support.waiting import PATIENCE

URL = "http://127.0.0.1:9001"
FORM = {"content-type": "application/x-www-form-urlencoded"}
NONE = Secret("")
pytestmark = pytest.mark.anyio


@pytest.fixture
def anyio_backend():
    return "asyncio"


class Scene:
    """A server in this process with the bucket ``bucket``, its administrator, and the user ``ada``."""

    def __init__(self, app):
        auth = app.services.settings.auth
        self.s3 = Client(AsgiTransport(app.services.application), auth.access_key, auth.secret_key)
        self.console = own_server(app.services)

    async def sign_in(self, keys):
        browser = httpx.AsyncClient(
            transport=httpx.ASGITransport(self.console), base_url=URL, headers={"origin": URL}
        )
        assert (await browser.post("/sign-in", data=keys)).status_code == 303
        return browser

    async def new_key(self):
        key = await self.s3.iam("CreateAccessKey", UserName="ada")
        names = {"access_key": "AccessKeyId", "secret_key": "SecretAccessKey"}
        return {field: key.findtext(f".//{{*}}{name}") for field, name in names.items()}


@pytest.fixture
async def scene(tmp_path):
    app = create_app(Settings(), data=tmp_path)
    async with app.lifespan():
        scene = Scene(app)
        await scene.s3.create_bucket("bucket")
        await scene.s3.iam("CreateUser", UserName="ada")
        policy = '{"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}'
        await scene.s3.iam("PutUserPolicy", UserName="ada", PolicyName="all", PolicyDocument=policy)
        scene.administrator = await scene.sign_in({"default": "yes"})
        scene.ada = await scene.sign_in(await scene.new_key())
        yield scene


def test_sign_ins_of_one_person_end_only_sessions_of_this_person():
    table = Sessions()
    administrator = table.open("administrator", "key", NONE, NONE)
    tokens = [table.open("other", "key", NONE, NONE).token for _ in range(MAX_SESSIONS + 1)]
    assert table.find([administrator.token], NONE) is administrator
    assert [token for token in tokens if table.find([token], NONE)] == tokens[-MAX_OWN_SESSIONS:]


def test_full_table_ends_sessions_of_the_people_with_the_most():
    table = Sessions()
    administrator = table.open("administrator", "key", NONE, NONE)
    tokens = [table.open(f"user {n % 200}", "key", NONE, NONE).token for n in range(MAX_SESSIONS + 500)]
    assert table.find([administrator.token], NONE) is administrator
    assert sum(table.find([token], NONE) is not None for token in tokens) == MAX_SESSIONS - 1


async def test_all_keys_of_a_user_share_one_limit_of_sessions(scene, monkeypatch):
    monkeypatch.setattr(sessions, "MAX_OWN_SESSIONS", 1)
    again = await scene.sign_in(await scene.new_key())
    replies = [await browser.get("/") for browser in (scene.administrator, scene.ada, again)]
    assert [reply.status_code for reply in replies] == [200, 303, 200]


@asynccontextmanager
async def unfinished_forms(browser, count, start):
    """Requests whose bodies stop after ``start``, until the block ends."""
    begun = asyncio.Semaphore(0)
    finish = asyncio.Event()

    async def body():
        yield start
        begun.release()
        await finish.wait()

    headers = {**FORM, "content-length": str(len(start))}
    path = "/buckets/bucket/ask-before-deletion"
    requests = asyncio.gather(*(browser.post(path, content=body(), headers=headers) for _ in range(count)))
    for _ in range(count):
        await begun.acquire()
    yield
    finish.set()
    await requests


@pytest.mark.full
async def test_too_many_requests_are_refused_only_for_their_person(scene):
    async with unfinished_forms(scene.ada, allowance.MAX_REQUESTS, b"key=a"):
        replies = [await browser.get("/") for browser in (scene.ada, scene.administrator)]
    assert [reply.status_code for reply in (*replies, await scene.ada.get("/"))] == [429, 200, 200]


@pytest.mark.full
async def test_forms_without_memory_are_refused_only_for_their_person(scene, monkeypatch):
    monkeypatch.setattr(allowance, "MAX_MEMORY", 25_000)
    form = {"key": "a" * 10_000}
    path = "/buckets/bucket/ask-before-deletion"
    async with unfinished_forms(scene.ada, 2, b"key=" + b"a" * 10_000):
        replies = [await browser.post(path, data=form) for browser in (scene.ada, scene.administrator)]
    replies.append(await scene.ada.post(path, data=form))
    assert [reply.status_code for reply in replies] == [429, 200, 200]


async def test_archive_without_memory_ends_and_names_the_first_missing_object(scene, monkeypatch):
    for key in ("a", "b/" * 500 + "deep", "c"):
        await scene.s3.put_object("bucket", key, b"content")
    monkeypatch.setattr(allowance, "MAX_MEMORY", 25_000)
    archive = zipfile.ZipFile(io.BytesIO((await scene.ada.get("/buckets/bucket/archive")).content))
    assert archive.namelist() == ["a", "About this archive.txt"]
    assert b"It ends before b/b/" in archive.read("About this archive.txt")


async def test_archive_with_large_offsets_has_a_directory_of_zip64(scene, monkeypatch):
    monkeypatch.setattr(zip_directory, "MAX_SIZE", 100)
    contents = {"a": b"1", "b": bytes(200), "ü": b"3"}
    for key, content in contents.items():
        await scene.s3.put_object("bucket", key, content)
    sent = (await scene.ada.get("/buckets/bucket/archive")).content
    archive = zipfile.ZipFile(io.BytesIO(sent))
    assert b"PK\6\6" in sent
    assert {name: archive.read(name) for name in archive.namelist()} == contents


@pytest.mark.full
async def test_only_one_session_of_a_person_remembers_a_large_deletion(scene, monkeypatch):
    monkeypatch.setattr(deletions, "MAX_SMALL_DELETION", 0)
    await scene.s3.admin("PUT", "buckets", "bucket", "keep-deleted", content={"days": 1})
    browsers = (scene.administrator, scene.ada, await scene.sign_in(await scene.new_key()))
    for browser in browsers:
        await scene.s3.put_object("bucket", "k", b"")
        await browser.post("/buckets/bucket/delete", data={"key": "k"})
    restored = []
    for browser in reversed(browsers):
        await browser.post("/buckets/bucket/deleted", data={"undo": "1"})
        restored += [bool((await scene.s3.list_objects("bucket")).objects)]
        await scene.s3.put_object("bucket", "k", b"")
        await scene.s3.delete_objects("bucket", ["k"])
    assert restored == [True, False, True]


@pytest.fixture
def frozen_heap():
    """A full collection of pytest's own objects would take longer than the waits that are measured."""
    gc.freeze()
    yield
    gc.unfreeze()


PART = b'--b\r\nContent-Disposition: form-data; name="a"\r\n\r\n\r\n'
MANY_PARTS = PART * 20_000 + b"--b--\r\n"
LONG_WORK = {
    "many fields": (1, "/ask-before-deletion", FORM, b"key=%41&" * 50_000),
    "escapes": (1, "/settings/tags", FORM, b"do=add&a=" + b"%" * 1_000_000),
    "many parts": (1, "/upload", {"content-type": "multipart/form-data; boundary=b"}, MANY_PARTS),
    "previews": (3, "?object=json", {}, b""),
}


@pytest.mark.full
@pytest.mark.usefixtures("frozen_heap")
@pytest.mark.parametrize(("count", "page", "headers", "body"), LONG_WORK.values(), ids=LONG_WORK)
async def test_long_work_of_one_person_delays_another_less_than_200_ms(scene, count, page, headers, body):
    """The delay is measured in processor time of the event loop, which a busy machine does not change."""
    await scene.s3.put_object("bucket", "json", b"[" + b"1," * 40_000)
    await scene.ada.post("/buckets/bucket/ask-before-deletion", data={"key": "loads the template"})
    await scene.ada.get("/buckets/bucket?object=json")  # compiles the templates of listings and previews
    path = f"/buckets/bucket{page}"
    waits = []
    method = "POST" if body else "GET"
    work = asyncio.gather(
        *(scene.ada.request(method, path, content=body, headers=headers) for _ in range(count))
    )
    await asyncio.sleep(0)  # httpx prepares the requests in the same thread
    while not work.done():
        for request in (scene.s3.list_buckets, lambda: scene.administrator.get("/buckets/bucket")):
            begun = time.thread_time()
            await request()
            waits.append(time.thread_time() - begun)
    assert {reply.status_code for reply in await work} <= {200, 303}
    assert len(waits) > 2
    assert max(waits) < 0.2


@pytest.mark.full
async def test_page_ends_when_the_browser_leaves_and_counts_until_its_call_has_ended(scene, monkeypatch):
    called = asyncio.Event()
    answered = asyncio.Event()
    call_may_end = asyncio.Event()

    async def slow_server(*_):
        called.set()
        await call_may_end.wait()

    async def receive():
        await called.wait()
        return {"type": "http.disconnect"}

    async def send(_):
        answered.set()

    monkeypatch.setattr(allowance, "MAX_REQUESTS", 1)
    cookie = "; ".join(map("=".join, scene.ada.cookies.items())).encode()
    headers = [(b"host", b"127.0.0.1:9001"), (b"cookie", cookie)]
    scope = {"type": "http", "method": "GET", "path": "/", "query_string": b"", "headers": headers}
    with monkeypatch.context() as patch:
        patch.setattr(scene.console._application._application.state.server, "_application", slow_server)
        request = asyncio.create_task(scene.console(scope, receive, send))
        await asyncio.wait_for(answered.wait(), PATIENCE)
    during = await scene.ada.get("/")
    call_may_end.set()
    await request
    assert during.status_code == 429
    assert (await scene.ada.get("/")).status_code == 200
