"""A move to another bucket copies the files, so the console warns first."""

from tests.modes.folders.console_pages import listed, signed_in
from tests.modes.folders.folder_server import share_of


def test_move_to_another_bucket_waits_for_a_confirmation(server, folder):
    other = share_of(server) / server.bucket()
    rule = {"ID": "week", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 7}}
    server.s3.put_bucket_lifecycle_configuration(Bucket=other.name, LifecycleConfiguration={"Rules": [rule]})
    listed(server.s3, folder, "pay.txt")
    with signed_in(server) as console:
        page = console.post(f"/buckets/{folder.name}/moves", action="move", key="pay.txt", to=other.name)
        assert "become readable" in page
        assert 'rule "week" would delete pay.txt at 20' in page
        assert (folder / "pay.txt").exists()
        assert not (other / "pay.txt").exists()
        console.press(page, "run", existing="continue")
    assert not (folder / "pay.txt").exists()
    assert (other / "pay.txt").exists()
