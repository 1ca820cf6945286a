"""The shortest way from a store to a target and back."""

from tests.faults.backups.saved_store import FILES


def test_backup_to_a_folder_restores_all_objects(store):
    store.back_up()
    assert store.objects(store.restore()) == FILES
