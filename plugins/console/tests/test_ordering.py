"""The order of a folder, its pages, its views, and the selection of all its entries."""

import html
import json
import re
from itertools import pairwise

import pytest
from bleepstore_console.file_types import file_type
from bleepstore_console.folders.ordering import natural

NAMES = ("IMG_10.jpg", "img_2.jpg", "Zebra.txt", "apple.pdf", "Äpfel.txt")
"""The names are in the order of their sizes and times."""
FOLDERS = ["f/b 9/", "f/B 10/"]


def entries(reply):
    assert reply.status_code == 200, reply.text
    return [html.unescape(key) for key in re.findall(r'<tr data-(?:key|folder)="([^"]*)"', reply.text)]


@pytest.fixture
def folder(console, s3, bucket):
    """``folder(**query)``: the page of a folder with a marker, FOLDERS and NAMES."""
    for key in ("f/", *FOLDERS):
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    for size, name in enumerate(NAMES):
        s3.put_object(Bucket=bucket, Key=f"f/{name}", Body=b"x" * (size + 1))
    return lambda **query: console.get(f"/buckets/{bucket}", params={"prefix": "f/", **query})


def test_names_are_sorted_as_people_expect():
    names = ["1", "02", "10", "9" * 500, "a", "a 2/", "A 10", "a2b", "a2C", "a10", "Éclair", "egg", "z"]
    assert all(natural(earlier) < natural(later) for earlier, later in pairwise(names))


def test_columns_sort_in_both_directions_with_folders_first(folder):
    by_name = [f"f/{name}" for name in ("Äpfel.txt", "apple.pdf", "img_2.jpg", "IMG_10.jpg", "Zebra.txt")]
    by_size = [f"f/{name}" for name in NAMES]
    assert entries(folder()) == FOLDERS + by_name
    assert entries(folder(sort="name", order="desc")) == FOLDERS[::-1] + by_name[::-1]
    assert entries(folder(sort="size")) == FOLDERS + by_size
    assert entries(folder(sort="size", order="desc")) == FOLDERS + by_size[::-1]
    assert entries(folder(sort="unknown")) == FOLDERS + by_size[::-1]  # the session keeps the order
    newest = entries(folder(sort="changed", order="desc"))
    assert newest.index(by_size[-1]) < newest.index(by_size[0])


def test_page_after_a_deleted_entry_begins_at_its_place(folder):
    assert entries(folder(after="f/img_3.jpg")) == ["f/IMG_10.jpg", "f/Zebra.txt"]
    assert entries(folder(after="f/b.jpg", sort="name", order="desc")) == ["f/apple.pdf", "f/Äpfel.txt"]


def test_marker_alone_is_an_empty_folder(folder):
    assert "This folder is empty" in folder(prefix=FOLDERS[0]).text


def test_grid_is_remembered_and_asks_for_thumbnails_of_pictures(folder):
    pages = [folder(), folder(view="grid"), folder(), folder(view="list"), folder()]
    assert [page.text.count("data-thumbnail=") for page in pages] == [0, 2, 2, 0, 0]


@pytest.mark.full
def test_pages_follow_the_order_and_show_the_open_object(console, s3, bucket):
    keys = [f"{number}" for number in range(205, 0, -1)]
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    first = console.get(f"/buckets/{bucket}?sort=name&order=desc")
    second = console.get(html.unescape(re.search(r'rel="next" href="([^"]*)"', first.text)[1]))
    assert entries(first) + entries(second) == keys
    assert "201\N{EN DASH}205 of 205" in second.text
    assert 'rel="prev"' in second.text
    assert entries(console.get(f"/buckets/{bucket}?object=5")) == keys[200:]
    assert sorted(console.get(f"/buckets/{bucket}/entries").json()["key"]) == sorted(keys)


def test_question_counts_the_contents_of_a_folder_also_with_versioning(console, s3, bucket, folder):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    form = {"folder": "f/", "prefix": ""}
    question = console.post(f"/buckets/{bucket}/delete", data={**form, "ask": "1"}).text
    assert "5 objects, 15 B" in question
    assert "You can undo this" in question
    before = entries(folder())
    result = console.post(f"/buckets/{bucket}/delete", data=form, follow_redirects=True).text
    assert "Deleted f/ (5 objects)." in result
    assert entries(folder()) == []
    console.post(f"/buckets/{bucket}/deleted", data={"undo": "1"})
    assert entries(folder()) == before


@pytest.mark.parametrize(("key", "icon"), [("a/b.JPG", "image"), ("pdf", "file"), ("a.zip/b", "file")])
def test_icon_follows_the_extension(key, icon):
    assert file_type(key) == icon


def test_user_who_may_not_read_the_versioning_is_not_told_that_deletions_are_final(sign_in_with, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    user = sign_in_with({"ListBucket": bucket, "ListBucketVersions": bucket})
    assert "Deleted objects" in user.get(f"/buckets/{bucket}").text
    assert "Deleted objects" not in sign_in_with({"ListBucket": bucket}).get(f"/buckets/{bucket}").text
    question = user.post(f"/buckets/{bucket}/ask-before-deletion", data={"key": "k"}).text
    assert "You may not see that setting" in question
    assert "cannot be undone" not in question


def test_folder_is_sorted_from_pages_if_only_listings_with_a_delimiter_are_allowed(
    sign_in_with, s3, bucket, folder
):
    expected = entries(folder())
    condition = {"StringNotEquals": {"s3:delimiter": "/"}}
    denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Condition": condition}
    statement = {**denial, "Resource": f"arn:aws:s3:::{bucket}"}
    s3.put_bucket_policy(
        Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    )
    assert entries(sign_in_with({"ListBucket": bucket}).get(f"/buckets/{bucket}?prefix=f/")) == expected
