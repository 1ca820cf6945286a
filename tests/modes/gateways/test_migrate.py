"""The steps of the page "Migrate", for each kind of source, beside an independent comparison."""

import random

import pytest

from tests.modes.gateways.foreign import PART, Held
from tests.modes.gateways.used_buckets import AZURE, GOOGLE, keys_of
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.shell import environment

pytestmark = pytest.mark.system

UNTIDY = [
    *("a.csv", "a/x", "a-1", "Photos/IMG 1.JPG", "photos/img 1.jpg", " leading space", "plus+and%20percent"),
    *("query?x=1&y#z", "<tag> & 'quote\"", "caf\u00e9", "cafe\u0301", "\U0001f600", "\uff21", "x" * 200),
]
LAST_PASS = ("--overwrite", "--delete", "--verify")


@pytest.mark.parametrize("emulator", ["aws(moto)", GOOGLE, AZURE, "aws(minio)"], indirect=True)
def test_bucket_is_moved_while_another_program_writes(used, churn, tmp_path):
    store = ServerProcess(tmp_path / "store")
    used.servers.append(store)
    store.start()

    def run_pass(*options):
        source = (f"{used.url}/", "--into", "moved", "--endpoint", used.endpoint)
        done = run_command("import", store.data, *source, *options, env=environment() | used.upstream.environ)
        assert done.returncode in (0, 1), done.stderr
        *findings, last_line = done.stdout.splitlines()
        return done.returncode, "\n".join(findings), last_line

    def here():
        keys = keys_of(store, "moved")
        return {key: store.s3.get_object(Bucket="moved", Key=key)["Body"].read() for key in keys}

    def there():
        return {name: used.get(name) for name in used.names()}

    large = random.Random(1).randbytes(PART + 1)
    for name in (*UNTIDY, "deleted", "same size", "changed here", "deleted here"):
        used.put(name, name.encode())
    used.put("large", large)
    used.put("empty", b"")
    for options in (["--verify"], ["--overwrite"], LAST_PASS):
        _, findings, _ = run_pass(*options)
        assert "unreadable" not in findings
    churn()
    assert run_pass(*LAST_PASS)[0] == 0

    used.remove("deleted")
    used.put("same size", b"SAME SIZE")
    used.put("large", large[::-1])
    used.put("new")
    used.cloud.put(f"{used.prefix}a.csv", Held(b"a.csv", "text/csv"))
    store.s3.put_object(Bucket="moved", Key="changed here", Body=b"CHANGED HERE")
    store.s3.put_object(Bucket="moved", Key="only here", Body=b"mine")
    store.s3.delete_object(Bucket="moved", Key="deleted here")
    planted = {
        "extra": ("deleted", "only here"),
        "changed": ("same size", "large", "a.csv", "changed here"),
        "to import": ("new", "deleted here"),
    }
    before = here()
    code, findings, verdict = run_pass("--verify", "--dry-run")
    assert code == 1
    assert verdict == "source and copy differ: 4 changed, 2 extra, 2 to import"
    for kind, keys in planted.items():
        for key in keys:
            assert f"{kind} moved/{key}: " in findings
    assert here() == before

    assert run_pass(*LAST_PASS)[::2] == (1, "source and copy differ: 1 extra")
    source = there()
    assert here() == source | {"only here": b"mine"}
    assert store.s3.head_object(Bucket="moved", Key="a.csv")["ContentType"] == "text/csv"

    store.s3.delete_object(Bucket="moved", Key="only here")
    totals = f"{len(source)} objects, {sum(map(len, source.values())):,} bytes"
    assert run_pass(*LAST_PASS)[::2] == (0, f"source and copy are identical: {totals}")
