"""The panel of an object in a browser: what runs, seeking in media, and the keyboard."""

import io
import wave
from urllib.parse import quote

import pytest

from tests.support.waiting import wait_for

ACT = """
async function act() {
  const body = new URLSearchParams({key: 'victim', prefix: ''});
  await fetch('/buckets/BUCKET/delete', {method: 'POST', body, credentials: 'include'}).catch(() => 0);
  document.title = 'ran';
}
act();
"""
"""A script that deletes an object, if it may act for the person who is signed in."""


@pytest.fixture
def victim(s3, bucket):
    """``victim()``: whether the object that uploaded content tries to delete is still there."""
    s3.put_object(Bucket=bucket, Key="victim", Body=b"x")
    return lambda: (
        "victim" in [found["Key"] for found in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    )


def test_script_can_act_from_a_page_of_the_console(browser, console, bucket, victim):
    """The opposite of the tests below, so that they prove something."""
    browser.go(f"{console}/buckets/{bucket}")
    browser.run(ACT.replace("BUCKET", bucket).replace("act();", "await act();"))
    assert not victim()


@pytest.mark.ci
@pytest.mark.parametrize(
    ("content_type", "content"),
    [
        ("text/html", "<!doctype html><script>{}</script>"),
        ("image/svg+xml", '<svg xmlns="http://www.w3.org/2000/svg"><script>{}</script></svg>'),
        ("image/png", "<!doctype html><script>{}</script>"),
        ("text/plain", "<!doctype html><script>{}</script>"),
    ],
)
def test_uploaded_page_runs_nothing(browser, console, s3, bucket, victim, content_type, content):
    body = content.replace("{}", ACT.replace("BUCKET", bucket)).encode()
    s3.put_object(Bucket=bucket, Key="k", Body=body, ContentType=content_type)
    browser.go(f"{console}/buckets/{bucket}?object=k")
    assert "async function act()" in browser.run("return document.querySelector('.preview pre').textContent")
    for query in ("", "&as=text/html", "&as=text/plain", "&as=image/png", "&download=1"):
        address = f"/buckets/{bucket}/file?key=k{query}"
        browser.run(
            """
            const frame = document.createElement("iframe");
            const loaded = new Promise((done) => { frame.onload = done; setTimeout(done, 500); });
            frame.src = arguments[0];
            document.body.append(frame);
            await loaded;
            """,
            address,
        )
    assert victim()


def pdf(script):
    """A document with a form (``key=victim``) and a script that runs when it is opened."""
    text = script.replace("\\", "\\\\").replace("(", "\\(").replace(")", "\\)")
    objects = [
        "<</Type/Catalog/Pages 2 0 R/AcroForm<</Fields[4 0 R]>>/OpenAction 5 0 R>>",
        "<</Type/Pages/Kids[3 0 R]/Count 1>>",
        "<</Type/Page/Parent 2 0 R/MediaBox[0 0 300 300]/Annots[4 0 R]>>",
        "<</Type/Annot/Subtype/Widget/FT/Tx/T(key)/V(victim)/Rect[10 10 200 40]/P 3 0 R>>",
        f"<</S/JavaScript/JS({text})>>",
    ]
    content = "%PDF-1.7\n"
    places = []
    for number, item in enumerate(objects, 1):
        places.append(len(content))
        content += f"{number} 0 obj{item}endobj\n"
    table = "".join(f"{place:010} 00000 n \n" for place in places)
    end = f"trailer<</Size {len(places) + 1}/Root 1 0 R>>\nstartxref\n{len(content)}\n%%EOF"
    return (content + f"xref\n0 {len(places) + 1}\n0000000000 65535 f \n{table}{end}").encode()


def test_pdf_is_shown_and_does_not_act_for_the_visitor(browser, console, s3, bucket, victim):
    address = f"{console}/buckets/{bucket}/delete"
    script = f"this.submitForm({{cURL: '{address}', cSubmitAs: 'HTML', bEmpty: true}});"
    s3.put_object(Bucket=bucket, Key="k", Body=pdf(script), ContentType="application/pdf")
    browser.go(f"{console}/buckets/{bucket}?object=k")
    wait_for(lambda: any("/file?key=k" in url for url in browser.frames()), "the document in the viewer")
    assert victim()


def test_name_with_markup_is_text(browser, console, s3, bucket):
    key = "<img src=x onerror=\"document.title='ran'\">"
    s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    browser.go(f"{console}/buckets/{bucket}?object={quote(key)}")
    title, heading = browser.run("return [document.title, document.querySelector('.panel h2').textContent]")
    assert title != "ran"
    assert heading == key


def test_audio_can_be_seeked(browser, console, s3, bucket):
    sound = io.BytesIO()
    with wave.open(sound, "wb") as recording:
        recording.setparams((1, 2, 44_100, 0, "NONE", ""))
        recording.writeframes(bytes(2 * 44_100 * 60))
    s3.put_object(Bucket=bucket, Key="sound", Body=sound.getvalue())
    browser.go(f"{console}/buckets/{bucket}?object=sound")
    script = """
        const audio = document.querySelector(".preview audio");
        if (audio.readyState < 1) await new Promise((done) => audio.addEventListener("loadedmetadata", done));
        audio.currentTime = 50;
        await new Promise((done) => audio.addEventListener("seeked", done, {once: true}));
        return [audio.duration, audio.currentTime];
    """
    assert browser.run(script) == [60, 50]


def test_keys_open_the_next_object_and_close_the_panel(browser, console, s3, bucket):
    for key in ("a", "b"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    folder = f"{console}/buckets/{bucket}"
    browser.go(f"{folder}?object=a")
    pressed = (("ArrowDown", f"{folder}?object=b"), ("ArrowUp", f"{folder}?object=a"), ("Escape", folder))
    assert browser.run("return document.activeElement.className") == "panel"
    for key, url in pressed:
        browser.press(key)
        browser.wait("return document.readyState === 'complete' && location.href === arguments[0]", url)
    assert browser.run("return [!document.querySelector('.panel'), document.activeElement.textContent]") == [
        True,
        "a",
    ]


def test_large_text_is_shown_in_a_page_of_its_own(browser, console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k.txt", Body="grün\n".encode() * 50_000)
    browser.go(f"{console}/buckets/{bucket}?object=k.txt")
    browser.go(browser.run("return document.querySelector('.preview .hint a').href"))
    assert browser.run("return document.body.textContent.length") == 250_000
