"""What holds for each kind of target, with only its URL and the standard variables of its service."""

import pytest

from tests.faults.backups.saved_store import FILES
from tests.faults.backups.target_kinds import BUCKET, kinds
from tests.support.encryption import MIB, content
from tests.support.server import ServerProcess

pytestmark = pytest.mark.full
each_kind = pytest.mark.parametrize("service", kinds(), indirect=True)
MARKER = ".bleepstore/store"


@each_kind
def test_small_and_large_objects_are_restored(service, store):
    large = {"photos/film": content(20 * MIB)}
    service.receive(store).back_up()
    store.put(large)
    store.back_up()
    assert store.objects(store.restore()) == FILES | large
    bookkeeping = {name for name in service.files(store.url) if "bleepstore" in name}
    assert bookkeeping <= {MARKER, ".bleepstore/.gitignore"}


@each_kind
@pytest.mark.parametrize("has_marker", [True, False])
def test_copy_of_a_folder_is_restored_and_continued(service, store, has_marker):
    store.back_up()
    files = {path.relative_to(store.target).as_posix(): path for path in store.target.rglob("*")}
    service.receive(store)
    for name, path in files.items():
        if path.is_file() and (has_marker or not name.startswith(".")):
            service.put(store.url, name, path.read_bytes())
    before = service.files(store.url)
    assert store.objects(store.restore()) == FILES
    assert service.files(store.url) == before
    store.back_up("--take-over")
    assert service.files(store.url)[MARKER] == b"backups 1\n"


@each_kind
def test_place_with_other_files_is_refused(service, store):
    service.put(service.receive(store).url, "letters/one", b"text")
    refusal = store.back_up(status=2)
    assert "other files" in refusal
    assert "'letters'" in refusal
    assert "dedicated location" in refusal
    assert "holds no backups. Check the URL" in store.run("restore", "new", store.url, status=2)
    assert service.files(store.url) == {"letters/one": b"text"}


@each_kind
def test_place_of_a_gateway_is_refused(service, store):
    marker = b'{"store": "abc", "version": 1}' if service.root.startswith("s3:") else b"abc 1\n"
    service.put(service.receive(store).url, MARKER, marker)
    for output in (store.back_up(status=2), store.run("restore", "new", store.url, status=2)):
        assert "store (abc)" in output
        assert "not backups" in output
        assert "use another" in output
    assert service.files(store.url) == {MARKER: marker}


@each_kind
def test_gateway_refuses_a_target(service, store, tmp_path):
    service.receive(store).back_up()
    before = service.files(store.url)
    prefix = store.url.rpartition("/")[2]
    backend, section = {
        "folder": ("files", {"path": store.url.removeprefix("file://")}),
        "gcp": ("gcp", {"bucket": BUCKET, "prefix": prefix}),
        "azure": ("azure", {"container": BUCKET, "prefix": prefix}),
    }.get(service.kind, ("aws", {"bucket": BUCKET, "prefix": prefix}))
    settings = {"storage": {"backend": backend, backend: section}}
    gateway = ServerProcess(tmp_path / "gateway", settings=settings, environ=store.environ)
    try:
        with pytest.raises(RuntimeError, match="store backups"):
            gateway.start()
    finally:
        gateway.kill()
    assert service.files(store.url) == before
