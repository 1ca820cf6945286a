"""CopyObject accepts the same website redirects as PutObject, with either metadata directive.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/how-to-page-redirect.html
"""

import pytest

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("directive", ["COPY", "REPLACE"])]


async def copy(house, directive, redirect):
    await house.put("/bucket/source", b"1")
    return await house.send(
        "PUT",
        "/bucket/copy",
        x_amz_copy_source="bucket/source",
        x_amz_metadata_directive=directive,
        x_amz_website_redirect_location=redirect,
    )


async def test_copy_stores_a_valid_redirect(house, directive):
    assert (await copy(house, directive, "/elsewhere")).status == 200
    answer = await house.send("HEAD", "/bucket/copy")
    assert answer.headers["x-amz-website-redirect-location"] == "/elsewhere"


async def test_copy_with_an_invalid_redirect_is_refused(house, directive):
    answer = await copy(house, directive, "ftp://elsewhere")
    assert answer.status == 400
    assert b"InvalidRedirectLocation" in answer.body
    assert (await house.send("HEAD", "/bucket/copy")).status == 404
