"""Search in a bucket and typed paths, without scripts."""

import html

import pytest
from bleepstore_console.rendering import address


@pytest.fixture
def found(console):
    """``found(bucket, **query)``: the keys on the page of a search."""

    def found(bucket, **query):
        reply = console.get(address(f"/buckets/{bucket}/search", **query))
        assert reply.status_code == 200, reply.text
        return [html.unescape(part.split('"')[0]) for part in reply.text.split('name="key" value="')[1:]]

    return found


@pytest.fixture
def filled(s3, bucket):
    for key, size in (("2026/Cat.jpg", 10), ("2026/dogs/rex.jpg", 30), ("cat_1.txt", 20)):
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    return bucket


def test_search_finds_a_part_of_a_name_in_the_whole_bucket(found, filled):
    assert found(filled, text="cat", folder="2026/dogs/") == ["2026/Cat.jpg", "cat_1.txt"]
    assert found(filled, text="cat", folder="2026/", only=1) == ["2026/Cat.jpg"]
    assert found(filled, text="%") == []


def test_search_takes_words_and_patterns_and_ignores_accents(found, s3, filled):
    s3.put_object(Bucket=filled, Key="Müller/Cat.jpg.txt", Body=b"")
    assert found(filled, text="*.JPG cät") == ["2026/Cat.jpg"]
    assert found(filled, text="cat muller", by="newest") == ["Müller/Cat.jpg.txt"]


def test_user_of_a_folder_searches_all_of_it_from_an_inner_folder(sign_in_with, filled):
    user = sign_in_with({"ListBucket": filled}, folders="2026/*")
    page = user.get(f"/buckets/{filled}/search", params={"text": "cat", "folder": "2026/dogs/"}).text
    assert "2026/Cat.jpg" in page
    assert "cat_1.txt" not in page
    assert "Search in 2026" in page


def test_search_shows_the_biggest_and_the_newest_first(found, filled):
    assert found(filled, by="biggest") == ["2026/dogs/rex.jpg", "cat_1.txt", "2026/Cat.jpg"]
    assert found(filled, by="biggest", folder="2026/", only=1) == ["2026/dogs/rex.jpg", "2026/Cat.jpg"]
    assert len(found(filled, by="newest")) == 3


@pytest.mark.full
def test_search_page_has_a_link_to_the_rest(console, s3, bucket):
    for number in range(250):
        s3.put_object(Bucket=bucket, Key=f"{number:03}", Body=b"")
    page = console.get(f"/buckets/{bucket}/search", params={"text": ""}).text
    assert page.count('name="key"') == 200
    link = html.unescape(page.split('id="further"')[1].split('href="')[1].split('"')[0])
    rest = console.get(f"/buckets/{bucket}/search{link}").text
    assert rest.count('name="key"') == 50
    assert 'value="200"' in rest


def test_script_gets_rows_and_the_position(console, filled):
    reply = console.get(
        f"/buckets/{filled}/search", params={"text": "REX"}, headers={"Accept": "application/json"}
    )
    part = reply.json()
    assert part["rows"].count("<tr") == 1
    assert part["after"] is None
    assert "2026/dogs/rex.jpg" in part["rows"]


def test_found_object_with_strange_key_is_text(found, console, s3, bucket, strange_key):
    s3.put_object(Bucket=bucket, Key=strange_key, Body=b"x")
    assert found(bucket, text=strange_key[:5]) == [strange_key]
    assert "<img src=x" not in console.get(f"/buckets/{bucket}/search").text


def test_deletion_returns_to_the_search(console, s3, filled):
    data = {"key": ["cat_1.txt"], "search": "text=cat&folder=2026%2F"}
    reply = console.post(f"/buckets/{filled}/delete", data=data)
    assert reply.headers["location"] == address(f"/buckets/{filled}/search", text="cat", folder="2026/")
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=filled)["Contents"]] == [
        "2026/Cat.jpg",
        "2026/dogs/rex.jpg",
    ]


@pytest.mark.parametrize(
    ("path", "prefix", "key"),
    [
        ("{}", None, None),
        ("s3://{}/2026/", "2026/", None),
        ("{}/2026", "2026/", None),
        ("{}/2026/Cat.jpg", "2026/", "2026/Cat.jpg"),
        ("{}/cat_1.txt", None, "cat_1.txt"),
    ],
)
def test_typed_path_opens_a_folder_or_an_object(console, filled, path, prefix, key):
    reply = console.get("/open", params={"name": path.format(filled)})
    assert reply.headers["location"] == address(f"/buckets/{filled}", prefix=prefix, object=key)
