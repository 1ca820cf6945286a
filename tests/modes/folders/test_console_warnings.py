"""The console says what an action does to the real files, and deletes none in vain."""

import pytest

from tests.modes.folders.console_pages import listed, signed_in
from tests.modes.folders.folder_server import share_of, write
from tests.support.waiting import wait_for


def test_folder_that_is_one_bucket_is_neither_emptied_nor_offered_for_deletion(own_server, tmp_path):
    photo = write(tmp_path / "share/Holiday/a.jpg")
    files = {"path": str(tmp_path / "share"), "as_bucket": "pics"}
    server = own_server(settings={"storage": {"files": files}}).start()
    assert server.keys("pics") == ["Holiday/a.jpg"]
    with signed_in(server) as console:
        page = console.post("/buckets/pics/settings/delete", name="pics", content="on")
        assert "cannot be deleted" in page
        assert photo.exists()
        assert "Delete bucket" not in console.get("/buckets/pics/settings")
        assert "New bucket" not in console.get("/") + console.get("/overview")


@pytest.mark.full
def test_bucket_that_stays_is_reported_with_its_deleted_files(server, folder):
    listed(server.s3, folder, "a.txt", "b/c.txt")
    (folder / "link").symlink_to(share_of(server))
    path = f"/buckets/{folder.name}/settings/delete"
    with signed_in(server) as console:
        assert "New bucket" in console.get("/")
        assert "the real files" in console.get(path)
        assert "Deleted 2 files, but not the bucket" in console.post(path, name=folder.name, content="on")
        assert not (folder / "a.txt").exists()
        (folder / "link").unlink()
        listed(server.s3, folder, "a.txt")
        assert "Deleted the bucket" in console.post(path, name=folder.name, content="on")
    assert not folder.exists()


@pytest.mark.full
def test_copy_onto_itself_is_announced_as_a_new_file(server, folder):
    listed(server.s3, folder, "a.txt")
    path = f"/buckets/{folder.name}"
    with signed_in(server) as console:
        assert "today's date" in console.get(path, object="a.txt")
        fields = {"key": "a.txt", "action": "copy", "destination": folder.name, "storage_class": "STANDARD"}
        job = console.client.post(f"{path}/jobs", data=fields)
        assert job.status_code == 200, job.text
        wait_for(lambda: "today's date" in console.get(job.url.path))


@pytest.mark.full
def test_overview_prints_rescan_with_the_data_directory(own_server, tmp_path):
    for number in range(6):
        write(tmp_path / f"share/{number}.txt")
    with signed_in(own_server().start()) as console:
        wait_for(lambda: "lists them all" in console.get("/overview"))
        assert f"bleepstore rescan {tmp_path}" in console.get("/overview")


@pytest.mark.full
@pytest.mark.parametrize(("prefix", "stays"), [("tmp/c (", True), ("other/", False)])
def test_keep_both_moves_no_file_to_a_name_that_expires(server, folder, prefix, stays):
    listed(server.s3, folder, "c.jpg", "tmp/c.jpg")
    rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": prefix}, "Expiration": {"Days": 30}}
    server.s3.put_bucket_lifecycle_configuration(Bucket=folder.name, LifecycleConfiguration={"Rules": [rule]})
    with signed_in(server) as console:
        page = console.post(
            f"/buckets/{folder.name}/moves", action="move", key="c.jpg", to=f"{folder.name}/tmp/"
        )
        page = console.press(page, "run", existing="keep")
    assert ('rule "old"' in page) == stays
    assert (folder / "c.jpg").exists() == stays
