"""A user who may not list the buckets finds the folders that are shared with it."""

import html
import re

import pytest


@pytest.fixture
def filled(s3, bucket):
    for key in ("home/anna/2026/a.txt", "home/ben/b.txt"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    return bucket


def links(page, start, end):
    part = page.text.partition(start)[2].partition(end)[0]
    return [html.unescape(link) for link in re.findall(r'href="(/buckets/[^"]*)"', part)]


def in_sidebar(page):
    return links(page, "<nav", "</nav>")


def in_table(page):
    return links(page, 'class="list shared"', "</table>")


def test_first_page_and_sidebar_have_the_folder_under_the_user_name(sign_in_with, filled):
    user = sign_in_with({"ListBucket": filled, "*Object*": f"{filled}/home/anna/*"}, folders="home/anna/*")
    page = user.get("/")
    folder = f"/buckets/{filled}?prefix=home/anna/"
    assert in_sidebar(page) == in_table(page) == [folder]
    assert re.search(r"<h1>Shared with user-\w+</h1>", page.text)
    assert "Browse, download, upload, delete" in page.text
    opened = user.get(folder)
    assert opened.status_code == 200
    assert f"{filled}/settings" in opened.text


def test_breadcrumbs_link_only_to_folders_that_open(sign_in_with, console, filled):
    user = sign_in_with({"ListBucket": filled}, folders="home/anna/*")
    address = f"/buckets/{filled}?prefix=home/anna/2026/"
    own, all_ = (links(one.get(address), '<h1 class="path"', "</h1>") for one in (user, console))
    assert len(all_) == 4
    assert own == [f"/buckets/{filled}?prefix=home/anna/", address]


@pytest.mark.parametrize("prefix", ["", "home/", "home/ben/"])
def test_refused_folder_shows_the_own_folders_of_its_bucket(sign_in_with, filled, prefix):
    rights = {"ListAllMyBuckets": "*", "ListBucket": "console-*"}
    page = sign_in_with(rights, folders="home/anna/*").get(f"/buckets/{filled}", params={"prefix": prefix})
    assert page.status_code == 403
    assert in_table(page) == [f"/buckets/{filled}?prefix=home/anna/"]


def test_user_who_may_only_upload_finds_the_folder(sign_in_with, filled):
    user = sign_in_with({"PutObject": f"{filled}/<i>n & out/*"})
    page = user.get("/")
    (folder,) = in_table(page)
    assert "Upload only" in page.text
    assert "<i>n" not in page.text
    assert 'id="unlisted"' in user.get(folder).text


def test_user_without_rights_is_told_whom_to_ask(sign_in_with, filled):
    page = sign_in_with({"ListBucket": "no-such-bucket"}).get("/")
    assert "No shared folder was found" in page.text
    assert in_sidebar(page) == []


def test_pattern_is_shown_without_the_names_of_its_buckets(sign_in_with, filled):
    page = sign_in_with({"PutObject": "console-*/in/*"}).get("/")
    assert "<code>console-*</code>: upload only" in page.text
    assert filled not in page.text


@pytest.mark.parametrize("secret_key", ["", "a chosen secret"])
def test_lines_of_a_limited_key_list_its_folder(console, filled, secret_key):
    console.post("/users", data={"name": filled, "rights": "read-write"})
    limit = {"key_rights": "read-only", "key_bucket": f"{filled}/home/ben/", "secret_key": secret_key}
    form = {"action": "create", "user": filled, "access_key": f"{filled}-key", **limit}
    page = console.post("/users/keys", data=form, follow_redirects=True).text
    assert f"aws s3 ls s3://{filled}/home/ben/</pre>" in page
    assert "a chosen secret" not in page


def test_sidebar_of_settings_has_only_the_folder(sign_in_with, filled):
    user = sign_in_with({"ListBucket": filled}, folders="home/anna/*")
    assert in_sidebar(user.get(f"/buckets/{filled}/settings")) == [f"/buckets/{filled}?prefix=home/anna/"]


@pytest.mark.parametrize("may_take", [False, True])
def test_snapshots_for_user_with_one_folder_offer_only_allowed_changes(sign_in_with, filled, may_take):
    more = {"bleepstore:CreateSnapshot": filled} if may_take else {}
    user = sign_in_with({"ListBucket": filled, **more}, folders="home/anna/*")
    page = user.get(f"/buckets/{filled}/snapshots").text
    assert ("Take a snapshot" in page) == may_take
    assert "Fork the bucket" not in page
