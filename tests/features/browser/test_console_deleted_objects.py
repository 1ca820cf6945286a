"""The page of deleted objects searches a large folder in several requests."""

import pytest

from tests.features.browser.console_sign_in import sign_in
from tests.support.accounts import FIRST
from tests.support.query_calls import connect
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

NAMES = "[...document.querySelectorAll('tbody .name')].map((cell) => cell.textContent).join()"


def test_search_continues_to_the_end_and_the_selection_is_deleted_for_good(browser, tmp_path):
    server = ServerProcess(tmp_path)
    server.prelude = "from bleepstore_console.history import deleted_page; deleted_page.SEARCH_TIME = 0"
    try:
        s3 = connect(server.start().url, "s3", FIRST)
        bucket = {"Bucket": "large"}
        s3.create_bucket(**bucket)
        s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
        for folder in "ac":
            s3.delete_objects(**bucket, Delete={"Objects": [{"Key": f"{folder}/{n}"} for n in range(1000)]})
        for key in ("b/deleted", "d"):
            s3.put_object(**bucket, Key=key, Body=b"content")
            s3.delete_object(**bucket, Key=key)
        sign_in(browser, server.console)
        browser.go(f"{server.console}/buckets/large/deleted")
        browser.wait(f"return {NAMES} === 'b,d' && !document.querySelector('[rel=next]')")
        browser.run(
            "for (const each of ['.all', '[data-action=delete]']) document.querySelector(each).click()"
        )
        browser.wait("return document.querySelector('dialog .question')")
        browser.run("setTimeout(() => document.querySelector('dialog .danger').click())")
        browser.wait(
            "return document.querySelector('.notice')?.textContent.includes('2 objects were deleted')"
        )
        assert "Versions" not in s3.list_object_versions(**bucket, Prefix="b/")
    finally:
        server.kill()
