"""Markdown objects are formatted, and nothing in them can run or load from another host."""

import codecs
import re

import pytest
from bleepstore_console.objects.markdown_html import MAX_PICTURES, Document

TEXT = "# Grüße\n\n| a |\n|--:|\n| 1 |\n"


def html(text, key="docs/guide/a.md"):
    return Document("lake", key, {}).html(text).replace("&amp;", "&")


def preview(console, bucket, key, **query):
    reply = console.get(f"/buckets/{bucket}", params={"object": key, **query})
    assert reply.status_code == 200
    return reply.text.partition('aria-label="Views of the document"')[2]


@pytest.mark.parametrize(
    "text",
    [
        "<script>alert(1)</script>",
        "a <img src=x onerror=alert(1)>",
        "[a](javascript:alert(1))",
        "[a](JaVaScRiPt:alert(1))",
        "[a](&#106;avascript:alert(1))",
        "<javascript:alert(1)>",
        "[a]\n\n[a]: vbscript:x",
        "[a](data:text/html,x)",
        "![a](data:image/png;base64,AAAA)",
        "[a](file:///notes.txt)",
    ],
)
def test_html_and_links_of_other_schemes_stay_text(text):
    assert set(re.findall(r"<(\w+)", html(text))) == {"p"}


def test_titles_languages_and_front_matter_are_escaped():
    result = html('---\ntitle: <b>\n---\n[a](b "\\"><b>") ![\\"><b>](c.png)\n\n```"><b>\n<b>\n```')
    assert "<b>" not in result
    assert result.startswith('<pre tabindex="0"><code>title: &lt;b&gt;')


@pytest.mark.parametrize(
    ("link", "address"),
    [
        ("b.md", "/buckets/lake?prefix=docs/guide/&object=docs/guide/b.md"),
        ("<../ü &.md#Top>", "/buckets/lake?prefix=docs/&object=docs/%C3%BC%20%26.md#md-top"),
        ("/top.txt?raw=1", "/buckets/lake?object=top.txt"),
        ("../../../../sign-out", "/buckets/lake?object=sign-out"),
        ("./pictures/", "/buckets/lake?prefix=docs/guide/pictures/"),
        ("..", "/buckets/lake?prefix=docs/"),
        ("/", "/buckets/lake"),
        ("#first-steps", "#md-first-steps"),
        ("https://example.com/a", "https://example.com/a"),
        ("mailto:kim@example.com", "mailto:kim@example.com"),
    ],
)
def test_link_leads_to_object_of_bucket_or_to_web(link, address):
    assert re.findall('href="(.*?)"', html(f"[a]({link})")) == [address]


@pytest.mark.parametrize("line_end", ["\r\n", "\r", " \n"])
def test_front_matter_is_found_with_any_line_end(line_end):
    assert html("---\ntitle: a\n---\n".replace("\n", line_end)).startswith("<pre")


def test_only_pictures_of_bucket_are_loaded():
    result = html("![a](../b.PNG) ![c](https://example.com/c.png) ![](//example.com/d.png) ![e](e.svg)")
    assert re.findall('src="(.*?)"', result) == ["/buckets/lake/file?key=docs/b.PNG&as=image/png"]
    assert re.findall(">([^<]*)</a>", result) == ["c", "//example.com/d.png", "e"]
    assert html("![a](a.png)" * (MAX_PICTURES + 9)).count("<img") == MAX_PICTURES


def test_badge_of_other_host_is_text_of_its_link():
    result = html("[![build](https://example.com/badge.png)](https://example.com/)")
    assert (
        result
        == '<p><a href="https://example.com/" target="_blank" rel="noopener noreferrer">build</a></p>\n'
    )


def test_headings_get_unique_ids_and_tasks_get_marks():
    result = html("# First `steps`!\n# First steps\n- [x] done\n- [ ] ~~open~~")
    assert re.findall('id="(.*?)"', result) == ["md-first-steps", "md-first-steps-1"]
    assert re.findall('<li class="task">(.*?)</li>', result) == ["☑ done", "☐ <s>open</s>"]


@pytest.mark.parametrize(
    "content",
    [
        TEXT.encode(),
        codecs.BOM_UTF8 + TEXT.replace("\n", "\r\n").encode(),
        TEXT.replace("\n", "\r\n").encode("utf-16"),
        codecs.BOM_UTF16_BE + TEXT.encode("utf-16-be"),
        TEXT.encode("cp1252"),
    ],
    ids=["UTF-8", "BOM and CRLF", "UTF-16", "UTF-16BE", "Windows-1252"],
)
def test_document_is_formatted_in_each_encoding(console, s3, bucket, content):
    s3.put_object(Bucket=bucket, Key="README.md", Body=content)
    page = preview(console, bucket, "README.md")
    assert '<h1 id="md-grüße">Grüße</h1>' in page
    assert '<td class="align-right">1</td>' in page


def test_source_is_one_link_away(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="notes", Body=TEXT.encode(), ContentType="text/markdown")
    assert f'href="/buckets/{bucket}?object=notes&amp;source=1">Source' in preview(console, bucket, "notes")
    page = preview(console, bucket, "notes", source="1")
    assert f"{TEXT}</pre>" in page
    assert "<h1" not in page


def test_document_that_expands_to_megabytes_is_shown_as_source(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a.md", Body="[a] " * 500 + f'\n\n[a]: b "{"c" * 20_000}"')
    page = preview(console, bucket, "a.md")
    assert "too complex" in page
    assert "[a] [a]" in page
