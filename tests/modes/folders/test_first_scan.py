"""No listing is answered before the first scan has found all files."""

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import share_of, write
from tests.modes.folders.scanned import HELD_SCANS, QUICK_ROUNDS, listed, md5
from tests.support.commands import run
from tests.support.status_client import wait_for_problem
from tests.support.waiting import wait_for


@pytest.mark.full
def test_first_listing_after_each_start_waits_for_the_scan(own_server):
    server = own_server()
    old = write(share_of(server) / "photos/old")
    assert listed(server.start(), "photos") == {"old": md5(b"content")}
    server.stop()
    old.unlink()
    assert listed(server.start(), "photos") == {}


def test_unfinished_first_scan_refuses_listings_also_after_a_restart(own_server, tmp_path):
    server = own_server(prelude=QUICK_ROUNDS + HELD_SCANS, workers=2)
    write(share_of(server) / "photos/file")
    hold = write(tmp_path / "hold-photos")
    server.launch()
    wait_for(lambda: server.log_lines("1 file in"))
    server.kill()
    server.launch()
    wait_for(server.learn_port)
    wait_for(lambda: server.log_lines("1 file in"))
    assert "first scan" in run("health", server.url, status=1)
    assert "1 file" in str(wait_for_problem(server, "first-scan"))
    assert listed(server, "photos") is None
    with pytest.raises(ClientError, match="ServiceUnavailable"):
        server.s3.list_buckets()
    hold.unlink()
    run("health", server.url, "--wait", "60s")
    assert listed(server, "photos") == {"file": md5(b"content")}
    server.stop()
    hold.touch()
    assert listed(server.start(), "photos") == {"file": md5(b"content")}


@pytest.mark.full
def test_later_bucket_is_not_listed_before_its_scan_has_ended(own_server, tmp_path):
    server = own_server(prelude=QUICK_ROUNDS + HELD_SCANS).start()
    run("health", server.url, "--wait", "60s")
    hold = write(tmp_path / "hold-late")
    write(tmp_path / "late/file").parent.rename(share_of(server) / "late")
    assert listed(server, "late") is None
    other = server.bucket("key")
    wait_for(lambda: listed(server, other))
    hold.unlink()
    wait_for(lambda: listed(server, "late") == {"file": md5(b"content")})
