"""Recent requests in the console while they arrive, and the link that a person copies."""

import httpx

APPEARS = """
const [text, seconds] = arguments;
const end = Date.now() + 1000 * seconds;
while (Date.now() < end) {
  const rows = [...document.querySelectorAll("#requests tbody tr")];
  const row = rows.find((row) => row.textContent.includes(text));
  if (row) {
    row.querySelector("summary").click();
    return row.innerText;
  }
  await new Promise((done) => setTimeout(done, 20));
}
return document.body.innerText;
"""
"""Waits for a row, and returns the text that it shows after a click."""


def test_refused_request_appears_and_a_click_shows_the_rule(browser, console, server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="<img src=x onerror=document.title='ran'>", Body=b"")
    browser.go(f"{console}/activity?errors=1")
    assert (
        httpx.get(
            f"{server.url}/{bucket}/<img src=x onerror=document.title='ran'>", trust_env=False
        ).status_code
        == 403
    )
    shown = browser.run(APPEARS, bucket, 30)
    assert "<img src=x" in shown
    assert "nor an ACL allows s3:GetObject" in shown
    assert "user-agent: python-httpx" in shown
    assert browser.run("return document.title") != "ran"


def test_shared_link_is_shown_without_leaving_the_page(browser, console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a b.txt", Body=b"shared")
    browser.go(f"{console}/buckets/{bucket}?object=a%20b.txt")
    link = browser.run(
        """
        document.querySelector("form.share button").click();
        const end = Date.now() + 30000;
        while (Date.now() < end && !document.querySelector("form.share .link")) {
          await new Promise((done) => setTimeout(done, 20));
        }
        return document.querySelector("form.share .link").value;
        """
    )
    assert httpx.get(link, trust_env=False).content == b"shared"
