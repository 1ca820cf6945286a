"""The server makes its own backups."""

from tests.faults.backups.saved_store import FILES
from tests.faults.backups.scheduled import backing_up, wait_for_backup


def test_server_with_three_settings_backs_up_each_change(store):
    with backing_up(store, buckets=["new"]) as server:
        server.s3.put_object(Bucket="new", Key="k", Body=b"written while it runs" * 9000)
        wait_for_backup(server)
    assert store.objects(store.restore()) == FILES | {"new/k": b"written while it runs" * 9000}
