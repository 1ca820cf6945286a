"""A move deletes its source only if that is unchanged, and never deletes the last copy."""

from unittest.mock import AsyncMock, Mock

import pytest
from bleepstore.client import ClientError
from bleepstore_console.objects.multipart_copy import Location, Source
from bleepstore_console.objects.object_mover import Mover, Written

pytestmark = pytest.mark.anyio


class Bucket:
    """A client for one bucket. ``conditions``: what its server does with the If-Match of a deletion."""

    def __init__(self, etags, conditions="checks"):
        self.etags = dict(etags)
        self._conditions = conditions

    async def head_object(self, bucket, key):
        if key not in self.etags:
            raise ClientError(404, "NoSuchKey", "")
        return Mock(key=key, etag=self.etags[key])

    async def delete_object(self, bucket, key):
        del self.etags[key]

    async def request(self, method, path, headers):
        assert method == "DELETE"
        key = path.removeprefix("/bucket/")
        if self._conditions == "refuses":
            raise ClientError(501, "NotImplemented", "")
        if self._conditions == "checks" and headers.get("if-match") not in (None, f'"{self.etags[key]}"'):
            raise ClientError(412, "PreconditionFailed", "")
        del self.etags[key]
        return AsyncMock()


@pytest.mark.parametrize(
    ("conditions", "is_bleepstore"), [("checks", True), ("refuses", True), ("ignores", False)]
)
async def test_source_is_deleted_only_with_its_present_etag(conditions, is_bleepstore):
    bucket = Bucket({"source": "edited"}, conditions)
    mover = Mover(bucket, is_bleepstore=is_bleepstore)
    with pytest.raises(ClientError, match="changed in the meantime"):
        await mover.delete(Location("bucket", "source"), "copied")
    assert bucket.etags == {"source": "edited"}
    await mover.delete(Location("bucket", "source"), "edited")
    assert bucket.etags == {}


@pytest.mark.parametrize(
    ("etags", "is_deleted"),
    [
        ({"source": "copied", "copy": "written"}, True),
        ({"source": "edited", "copy": "written"}, False),
        ({"source": "copied", "copy": "edited"}, False),
        ({"copy": "written"}, False),
    ],
)
async def test_refused_move_deletes_its_copy_only_if_both_objects_are_unchanged(etags, is_deleted):
    bucket = Bucket(etags)
    mover = Mover(bucket, is_bleepstore=True)
    source = Source("bucket", Mock(key="source", etag="copied"))
    assert await mover._withdraw(source, Location("bucket", "copy"), Written("written")) == is_deleted
    assert ("copy" not in bucket.etags) == is_deleted


async def test_missing_source_counts_as_deleted_but_a_refusal_does_not():
    errors = [ClientError(404, "NoSuchKey", ""), ClientError(403, "AccessDenied", "denied")]
    mover = Mover(Mock(request=AsyncMock(side_effect=errors)), is_bleepstore=True)
    await mover.delete(Location("bucket", "source"), "copied")
    with pytest.raises(ClientError, match="denied"):
        await mover.delete(Location("bucket", "source"), "copied")
