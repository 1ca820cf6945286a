"""``import`` reads a cloud bucket directly, whatever the order of its listings."""

import pytest

from tests.modes.gateways.foreign import PART, Held
from tests.modes.gateways.used_buckets import AZURE, GOOGLE, keys_of
from tests.support.commands import run
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

KEYS = {"a.csv", "a/x", "Photos/large.jpg"}


@pytest.mark.parametrize("emulator", [GOOGLE, AZURE, "aws(seaweedfs)"], indirect=True)
def test_import_copies_a_bucket_and_writes_nothing_there(used, tmp_path):
    large = Held(bytes(PART + 1), "image/jpeg", metadata={"camera": "x"})
    used.cloud.put(f"{used.prefix}Photos/large.jpg", large)
    used.put("a.csv")
    used.put("a/x")
    local = ServerProcess(tmp_path / "local")
    used.servers.append(local)
    command = (
        "import",
        local.data,
        f"{used.url}/",
        "--into",
        "moved",
        "--endpoint",
        used.endpoint,
        "--verify",
    )

    assert "3 imported" in run(*command, environ=used.upstream.environ)
    assert "3 here already" in run(*command, environ=used.upstream.environ)
    assert used.names() == KEYS
    assert keys_of(local.start(), "moved") == KEYS
    moved = local.s3.get_object(Bucket="moved", Key="Photos/large.jpg")
    assert moved["Body"].read() == large.body
    assert (moved["ContentType"], moved["Metadata"]) == (large.content_type, large.metadata)


@pytest.mark.parametrize("emulator", [AZURE], indirect=True)
def test_import_skips_folders_and_names_what_it_cannot_copy(used, tmp_path):
    used.cloud.put(f"{used.prefix}folder", Held(b"", "text/plain", metadata={"hdi_isfolder": "true"}))
    used.cloud.put(f"{used.prefix}verbose", Held(b"", "text/plain", metadata={"note": "x" * 3000}))
    used.put("Acme Inc./invoice")
    used.put("folder/file")
    command = ("import", tmp_path / "local", used.url, "--endpoint", used.endpoint)
    output = run(*command, environ=used.upstream.environ, status=1)
    for text in ("2 imported", "1 skipped", "incomplete upstream/verbose: ", "Acme Inc./invoice: skipped"):
        assert text in output


@pytest.mark.parametrize("emulator", [GOOGLE], indirect=True)
def test_gateway_does_not_import_its_own_place(used):
    gateway = used.gateway().start()
    gateway.stop()
    assert "into itself" in gateway.run("import", then=[used.url, "--endpoint", used.endpoint], status=2)
