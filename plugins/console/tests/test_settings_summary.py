"""The summary of a bucket shows each present value, and never more safety than the bucket has."""

import asyncio
import html
import re
from collections import Counter
from contextlib import aclosing

import pytest
from bleepstore.client import Client, HttpTransport, Reply
from bleepstore.secret import Secret
from bleepstore_console.sections import summary
from bleepstore_console.sections.cached_reads import with_cached_reads
from bleepstore_console.sections.store_facts import StoreFacts

from tests.support.accounts import FIRST, SECOND
from tests.support.console_forms import send_settings
from tests.support.emulators import upstreams
from tests.support.server import ServerProcess

SSE_S3 = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
FAILURE = (500, "<Error><Code>InternalError</Code><Message>The disk failed.</Message></Error>")


def words(markup):
    return " ".join(html.unescape(re.sub("<.*?>", " ", markup)).split())


def rows(console, bucket):
    reply = console.get(f"/buckets/{bucket}/settings")
    assert reply.status_code == 200, reply.text
    pairs = re.findall(r"<dt>(.*?)</dt>\s*<dd>(.*?)</dd>", reply.text.partition('id="summary"')[2], re.DOTALL)
    return {words(title): words(value) for title, value in pairs}


def save(console, bucket, tab, **fields):
    reply = send_settings(console, bucket, tab, **fields)
    assert reply.status_code == 200, reply.text
    return words(reply.text)


class ChangedReplies(HttpTransport):
    """Counts requests, and replaces the reply to those whose target contains a key of ``replies``."""

    def __init__(self, server, replies):
        super().__init__(server.url)
        self.replies = replies
        self.requests = Counter()

    async def send(self, request):
        self.requests[request.target] += 1
        for part, (status, body) in self.replies.items():
            if part in request.target:
                return Reply(status, {}, self._stream(body), self._close_nothing)
        return await super().send(request)

    async def _stream(self, body):
        yield body.encode()

    async def _close_nothing(self):
        pass


def admin_call(server, method, *path, content=None):
    async def call():
        async with aclosing(HttpTransport(server.url)) as transport:
            await Client(transport, FIRST.access_key, Secret(FIRST.secret_key)).admin(
                method, *path, content=content
            )

    asyncio.run(call())


def values_through(transport, bucket, *, is_bleepstore=True):
    async def read():
        client = with_cached_reads(Client(transport, FIRST.access_key, Secret(FIRST.secret_key)))
        try:
            return await summary.rows(
                client, bucket, StoreFacts(is_bleepstore, disabled_features=frozenset())
            )
        finally:
            await transport.aclose()

    return {row.title: row.value for row in asyncio.run(read())}


@pytest.fixture
def own_server(tmp_path):
    server = ServerProcess(tmp_path, settings={"buckets": ["photos", "copy"]})
    yield server
    server.kill()


def test_summary_of_new_bucket_begins_with_access_and_links_each_row(console, bucket):
    shown = rows(console, bucket)
    assert list(shown)[:3] == ["Who can read", "Who can write", "Versioning"]
    assert all(value.startswith(("Off", "No ")) for value in list(shown.values())[2:]), shown
    assert console.get(f"/buckets/{bucket}/settings").text.count("<dt><a href=") == len(shown) == 14


def test_summary_for_user_with_one_folder_is_unknown(sign_in_with, bucket):
    user = sign_in_with({"ListBucket": bucket, "GetObject": f"{bucket}/raw/*"}, folders="raw/*")
    shown = rows(user, bucket)
    assert {value.split()[0] for value in shown.values()} == {"Unknown"}
    assert shown["Quota"] == shown["Versioning"] == "Unknown"
    page = user.get(f"/buckets/{bucket}/settings").text
    assert page.count("no permission to read") == 1
    assert "could not be read" not in page
    assert 'class="hint" href="/users"' not in page


def test_save_quota_below_the_usage_says_so(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=bytes(200))
    assert "already used it up" in save(console, bucket, "quota", size="100")
    assert "already used it up" not in save(console, bucket, "quota", size="100 MB")


def test_summary_with_failing_reads_is_unknown(server, bucket):
    values = values_through(ChangedReplies(server, {bucket: FAILURE}), bucket)
    assert {value.text for value in values.values()} == {"Unknown"}
    (warning,) = values["Versioning"].warnings
    assert "could not be read" in warning
    assert warning.endswith("The disk failed.")


def test_summary_reads_each_document_once(server, console, bucket):
    save(console, bucket, "versioning", do="keep", days="30")
    transport = ChangedReplies(server, {})
    values_through(transport, bucket)
    assert set(transport.requests.values()) == {1}


def test_versioning_not_enabled_shows_no_days(s3, console, bucket):
    empty_field = re.compile('name="days"[^>]* value=""')
    assert empty_field.search(console.get(f"/buckets/{bucket}/settings/versioning").text)
    save(console, bucket, "versioning", do="keep", days="30")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    assert empty_field.search(console.get(f"/buckets/{bucket}/settings/versioning").text)
    assert rows(console, bucket)["Versioning"].startswith("Suspended")


def test_versioning_with_shorter_rule_does_not_promise_its_days(console, bucket):
    save(console, bucket, "versioning", do="keep", days="30")
    assert "removes older versions after 30 days" in rows(console, bucket)["Lifecycle"]
    save(console, bucket, "lifecycle", do="add", id="long", old_days="90")
    page = save(console, bucket, "lifecycle", do="add", id="short", prefix="a/", old_days="1", disabled="on")
    assert "were not checked" in page
    assert "kept for 30 days" in rows(console, bucket)["Versioning"]
    save(console, bucket, "lifecycle", do="enable", id="short")
    for text in (
        rows(console, bucket)["Versioning"],
        save(console, bucket, "versioning", do="keep", days="30"),
    ):
        assert "kept for 30 days" not in text
        assert "short removes older versions" in text
        assert "after 1 day" in text
        assert "below a/" in text


def test_versioning_with_unreadable_rules_has_unknown_duration(server, console, sign_in_with, bucket):
    save(console, bucket, "versioning", do="keep", days="30")
    unknown = "kept is unknown"
    assert unknown in rows(sign_in_with({"GetBucketVersioning": bucket}), bucket)["Versioning"]
    for part in ("?lifecycle", "/keep-deleted"):
        notes = values_through(ChangedReplies(server, {part: FAILURE}), bucket)["Versioning"].notes
        assert unknown in " ".join(notes)


def test_versioning_without_admin_api_promises_no_unlimited_time(server, console, bucket):
    save(console, bucket, "versioning", do="keep", days="1")
    transport = ChangedReplies(server, {"/_bleepstore/": (404, "")})
    values = values_through(transport, bucket, is_bleepstore=False)
    assert "Other time limits are unknown" in values["Versioning"].notes[0]


def test_versioning_with_excluded_prefixes_names_them(server, bucket):
    document = (
        "<VersioningConfiguration><Status>Enabled</Status>"
        "<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes></VersioningConfiguration>"
    )
    value = values_through(ChangedReplies(server, {"?versioning": (200, document)}), bucket)["Versioning"]
    (warning,) = value.warnings
    assert "No versions" in warning
    assert warning.endswith(": tmp/")


def test_turning_time_limit_off_says_if_versioning_stays(console, bucket):
    save(console, bucket, "versioning", do="enable")
    save(console, bucket, "versioning", do="keep", days="30")
    assert "Versioning stays on" in save(console, bucket, "versioning", do="off")


def test_lock_names_the_versions_that_it_does_not_protect(console, bucket):
    save(console, bucket, "versioning", do="enable")
    save(console, bucket, "object-lock", understood="on")
    assert rows(console, bucket)["Object lock"].startswith("No default retention")
    assert "can still delete them" in save(console, bucket, "object-lock", mode="GOVERNANCE", time="1")
    save(console, bucket, "object-lock", mode="COMPLIANCE", time="1")
    value = rows(console, bucket)["Object lock"]
    assert value.startswith("Compliance mode, 1 day ")
    assert "Existing versions might not be locked" in value


def test_encryption_without_root_key_does_not_look_safe(s3, console, sign_in_with, bucket):
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=SSE_S3)
    assert "anyone with the data directory" in rows(console, bucket)["Encryption"]
    user = sign_in_with({"GetEncryptionConfiguration": bucket})
    assert "disk is unknown" in rows(user, bucket)["Encryption"]


def test_replication_names_what_it_leaves_out(s3, console, bucket):
    s3.create_bucket(Bucket=f"{bucket}-copy")
    save(console, bucket, "replication", do="add", target=f"{bucket}-copy", prefix="a/", versioning="on")
    save(console, bucket, "encryption", algorithm="aws:kms")
    value = rows(console, bucket)["Replication"]
    s3.delete_bucket_replication(Bucket=bucket)
    for limit in ("begin with a/", "without older objects", "same server", "skips objects with SSE-KMS"):
        assert limit in value


def test_quota_of_zero_objects_is_used_up(console, bucket):
    save(console, bucket, "quota", objects="0")
    quota = rows(console, bucket)["Quota"]
    assert quota.startswith("0 objects ")
    assert "bucket is used up" in quota


def test_deleted_destination_is_reported(own_server, sign_in):
    console = sign_in(of=own_server.start())
    save(console, "photos", "replication", do="add", target="copy", versioning="on")
    save(console, "photos", "access-log", target="copy")
    save(console, "photos", "inventory", do="add", id="daily", target="copy")
    save(console, "copy", "delete", name="copy", content="on")
    shown = rows(console, "photos")
    for title in ("Replication", "Access log", "Inventory"):
        assert "The destination copy does not exist" in shown[title]


def test_settings_of_the_server_that_apply_to_the_bucket_are_shown(own_server, sign_in):
    own_server.settings |= {
        "storage": {"encrypted_at_rest": True},
        "server": {"cors_origins": ["https://a.example"]},
        "lifecycle": {"paused": True, "day": "10s"},
    }
    console = sign_in(of=own_server.start())
    quota = {"max_objects": 5, "max_bytes": None}
    admin_call(own_server, "PUT", "accounts", FIRST.access_key, "quota", content=quota)
    save(console, "photos", "lifecycle", do="add", id="old", days="1")
    save(console, "photos", "versioning", do="keep", days="30")
    admin_call(own_server, "GET", "status")  # runs the checks now
    shown = rows(console, "photos")
    own_server.s3.put_object(
        Bucket="photos", Key="a", Body=b"readable on the disk", ServerSideEncryption="AES256"
    )
    assert own_server.files_with(b"readable on the disk")
    assert "does not encrypt these objects" in shown["Encryption"]
    assert "https://a.example" in shown["CORS"]
    assert "share a quota of 5 objects" in shown["Quota"]
    assert "a day of expiry lasts 10s" in shown["Versioning"]
    assert "paused" in shown["Lifecycle"]


@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        (FAILURE, "delivered is unknown"),
        ((200, '{"targets": []}'), "is not configured"),
    ],
)
def test_notification_without_known_target_does_not_look_delivered(server, bucket, targets, expected):
    rule = "<QueueConfiguration><Queue>arn:bleepstore:sqs::jobs:webhook</Queue></QueueConfiguration>"
    document = f"<NotificationConfiguration>{rule}</NotificationConfiguration>"
    transport = ChangedReplies(server, {"?notification": (200, document), "events/targets": targets})
    assert expected in str(values_through(transport, bucket)["Notifications"])


@pytest.mark.full
@pytest.mark.parametrize("reason", ["is disabled", "test restore"])
def test_rule_that_does_not_run_is_without_effect_for_further_account(own_server, sign_in, tmp_path, reason):
    console = sign_in(SECOND, own_server.start())
    console.post("/buckets", data={"name": "second", "keep_deleted": "on"})
    save(console, "second", "lifecycle", do="add", id="old", days="1")
    own_server.stop()
    if reason == "test restore":
        (database,) = tmp_path.rglob("metadata.db")
        database.with_name("metadata.db.trial").touch()
    else:
        own_server.settings |= {"plugins": {"disabled": ["lifecycle"]}}
    shown = rows(sign_in(SECOND, own_server.start()), "second")
    assert shown["Lifecycle"].startswith("Set, but without effect")
    assert reason in shown["Lifecycle"]
    assert "no time limit is applied" in shown["Versioning"]


@pytest.mark.full
def test_summary_on_gateway_shows_versions_as_not_supported(tmp_path, sign_in):
    with upstreams.gateway("memory-native", tmp_path) as gateway:
        console = sign_in(of=gateway)
        console.post("/buckets", data={"name": "photos"})
        shown = rows(console, "photos")
        assert "has its own permissions" in console.get("/buckets/photos/settings").text
    for title in ("Versioning", "Object lock", "Replication"):
        assert shown[title].startswith("Not supported")
        assert "gateway" in shown[title]


@pytest.mark.full
def test_summary_in_served_folder_claims_no_encryption(own_server, tmp_path_factory, sign_in):
    files = {"path": str(tmp_path_factory.mktemp("share"))}
    own_server.settings |= {"storage": {"backend": "files", "files": files, "encrypted_at_rest": True}}
    shown = rows(sign_in(of=own_server.start()), "photos")
    assert "plain files" in shown["Encryption"]
    assert shown["Versioning"].startswith("Not supported")
    assert "served folder" in shown["Versioning"]
