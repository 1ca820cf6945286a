"""Listings write their XML text without shapes. It must equal the output for shapes."""

from types import SimpleNamespace
from urllib.parse import quote

import pytest
from bleepstore import xml
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.http.dates import iso_time
from bleepstore.metadata import Listing, ObjectEntry
from bleepstore.metadata.columns import ObjectColumns
from bleepstore.s3.listing.list_objects import list_objects, list_objects_v2
from bleepstore.s3.listing.paging import is_unreserved, make_token, owner_element
from bleepstore.s3.registry import Registry
from bleepstore.settings import AuthSettings, UserSettings
from bleepstore.xml.shapes import CommonPrefix, ListBucketResult, Object
from hypothesis import given
from hypothesis import strategies as st

pytestmark = pytest.mark.anyio
ACCOUNTS = ConfiguredAccounts(
    AuthSettings(users=(UserSettings(access_key="k", secret_key="s", user_id="<id>", display_name="a & b"),))
)

# Pages of usual keys, of keys that need no escaping in XML but encoding in URLs, and of any keys.
names = st.sampled_from(["abz/09_.-~", "a +%'é\u20ac", None]).flatmap(
    lambda letters: st.text(letters or st.characters(codec="utf-8"), min_size=1, max_size=20)
)
checksums = st.sampled_from([(None, None), ("CRC32", "FULL_OBJECT"), ("SHA256", "COMPOSITE")])


@st.composite
def entries(draw: st.DrawFn) -> ObjectEntry:
    algorithm, kind = draw(checksums)
    return ObjectEntry(
        key=draw(names),
        size=draw(st.integers(0, 1 << 50)),
        etag=draw(
            st.sampled_from(["d41d8cd98f00b204e9800998ecf8427e", "d41d8cd98f00b204e9800998ecf8427e-12"])
        ),
        modified=draw(st.integers(0, 4_000_000_000_000)),
        owner=draw(st.sampled_from(["<id>", ACCOUNTS.first.id, "gone"])),
        version=None,
        storage_class=draw(st.sampled_from(["STANDARD", "GLACIER_IR"])),
        checksum_algorithm=algorithm,
        checksum_type=kind,
    )


columns = st.lists(entries(), min_size=1, max_size=8).map(
    lambda found: ObjectColumns(list(zip(*found, strict=True)))
)
pages = st.builds(
    lambda found, truncated: Listing(entries=found, truncated=truncated and bool(found)),
    st.lists(entries() | names, max_size=8) | columns,
    st.booleans(),
)
queries = st.fixed_dictionaries(
    {},
    optional={
        "prefix": names,
        "delimiter": st.sampled_from(["/", "<&>", " "]),
        "encoding-type": st.just("url"),
        "fetch-owner": st.sampled_from(["true", "false"]),
        "marker": names,
        "start-after": names,
    },
)


def exchange(page: Listing[ObjectEntry], query: dict[str, str]) -> SimpleNamespace:
    async def listed(*_: object, **__: object) -> Listing[ObjectEntry]:
        return page

    shared = {Registry: Registry(tuple)}
    objects = SimpleNamespace(is_watched=False, list_objects=listed)
    services = SimpleNamespace(accounts=ACCOUNTS, objects=objects, shared=shared)
    bucket = SimpleNamespace(id=1)
    return SimpleNamespace(
        query=query, headers={}, bucket_name="bucket", loaded_bucket=bucket, services=services
    )


def plainly(x: SimpleNamespace, page: Listing[ObjectEntry], *, v2: bool) -> bytes:
    """The document written from shapes."""
    query = x.query
    write = quote if "encoding-type" in query else xml.ListedKey
    owners = not v2 or query.get("fetch-owner") == "true"
    last = page.entries[-1] if page.entries else ""
    last = last if isinstance(last, str) else last.key
    delimiter = query.get("delimiter")
    start_after = query.get("start-after")
    if v2:
        paging = {
            "start_after": write(start_after) if start_after else None,
            "next_continuation_token": make_token(last) if page.truncated else None,
            "key_count": len(page.entries),
        }
    else:
        paging = {
            "marker": write(query.get("marker", "")),
            "next_marker": write(last) if delimiter and page.truncated else None,
        }
    shapes = tuple(
        Object(
            key=write(entry.key),
            last_modified=iso_time(entry.modified),
            e_tag=f'"{entry.etag}"',
            checksum_algorithm=(entry.checksum_algorithm,) if entry.checksum_algorithm else (),
            checksum_type=entry.checksum_type,
            size=entry.size,
            storage_class=entry.storage_class,
            owner=owner_element(x, entry.owner) if owners else None,
        )
        for entry in page.entries
        if not isinstance(entry, str)
    )
    return xml.write(
        ListBucketResult(
            name="bucket",
            prefix=write(query.get("prefix", "")),
            max_keys=1000,
            delimiter=write(delimiter) if delimiter else None,
            is_truncated=page.truncated,
            encoding_type=query.get("encoding-type"),
            contents=shapes,
            common_prefixes=tuple(
                CommonPrefix(prefix=write(entry)) for entry in page.entries if isinstance(entry, str)
            ),
            **paging,
        )
    )


@pytest.mark.parametrize(("operation", "v2"), [(list_objects, False), (list_objects_v2, True)])
@given(page=pages, query=queries)
async def test_listing_text_equals_output_of_xml_write(operation, v2, page, query):
    query.pop("marker" if v2 else "start-after", None)
    x = exchange(page, query)
    assert (await operation(x)).body == plainly(x, page, v2=v2)


@given(names)
def test_unreserved_characters_need_no_encoding(name):
    assert is_unreserved(name) is (quote(name) == name)
    assert xml.escape(quote(name)) == quote(name)
