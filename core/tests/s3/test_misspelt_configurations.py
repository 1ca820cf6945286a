"""A configuration with a misspelt element is refused."""

import base64
import hashlib

import pytest

pytestmark = pytest.mark.anyio


async def test_misspelt_public_access_block_is_refused(house):
    """The client must not believe that its bucket is private."""
    document = (
        b"<PublicAccessBlockConfiguration><BlockPublicACLs>true</BlockPublicACLs>"
        b"</PublicAccessBlockConfiguration>"
    )
    digest = base64.b64encode(hashlib.md5(document).digest()).decode()
    answer = await house.send("PUT", "/bucket?publicAccessBlock", document, content_md5=digest)
    assert answer.status == 400


async def test_misspelt_default_retention_is_refused(house):
    """The client must not believe that its backups are locked."""
    document = (
        b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rules><DefaultRetention>"
        b"<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rules></ObjectLockConfiguration>"
    )
    digest = base64.b64encode(hashlib.md5(document).digest()).decode()
    answer = await house.send("PUT", "/bucket?object-lock", document, content_md5=digest)
    assert answer.status == 400
    assert b"MalformedXML" in answer.body
