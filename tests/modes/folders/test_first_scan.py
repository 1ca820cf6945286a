"""No listing is answered before the first scan has found all files."""

import httpx
import pytest

from tests.modes.folders.folder_server import share_of, write
from tests.modes.folders.scanned import HELD_SCANS, QUICK_ROUNDS, listed, md5
from tests.support.commands import run
from tests.support.status_client import wait_for_problem
from tests.support.waiting import PATIENCE, wait_for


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
    assert [bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]] == ["photos"]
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


@pytest.mark.full
def test_console_shows_progress_of_first_scan(own_server, tmp_path):
    server = own_server(prelude=QUICK_ROUNDS + HELD_SCANS)
    write(share_of(server) / "photos/file")
    write(tmp_path / "hold-photos")
    server.launch()
    wait_for(lambda: server.log_lines("1 file in"))
    url = server.console
    account = server.accounts[0]
    with httpx.Client(base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False) as console:
        keys = {"access_key": account.access_key, "secret_key": account.secret_key}
        assert console.post("/sign-in", data=keys).status_code == 303
        wait_for(lambda: "The first scan of" in console.get("/overview").text)
        assert "would be incomplete" in console.get("/buckets/photos").text


@pytest.mark.full
def test_export_reports_files_that_no_scan_has_seen(own_server, tmp_path):
    server = own_server()
    write(share_of(server) / "photos/old")
    write(share_of(server) / "README")
    assert listed(server.start(), "photos")
    server.stop()
    write(share_of(server) / "later/new")
    assert "later/new: not exported" in run("export", server.data, tmp_path / "copy", status=1)
    run("rescan", server.data, "--fix", status=1)
    assert "clean" in run("export", server.data, tmp_path / "copy")
