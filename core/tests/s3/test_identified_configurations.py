"""Configurations with an id: tests in addition to those of the S3 conformance kit."""

from __future__ import annotations

import asyncio
import xml.etree.ElementTree as ET
from typing import Any

import pytest
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.s3.bucket.identified_configurations import MAX_CONFIGURATIONS
from bleepstore.xml.configuration_set import METRICS, configurations, dump, element
from bleepstore.xml.shapes import MetricsConfiguration

pytestmark = pytest.mark.anyio


async def put(house: Any, id: str, more: str = "") -> Any:
    body = f"<MetricsConfiguration><Id>{id}</Id>{more}</MetricsConfiguration>".encode()
    return await house.send("PUT", f"/bucket?metrics&id={id}", body)


async def stored(house: Any) -> dict[str, MetricsConfiguration]:
    bucket = await house.engine.bucket("bucket")
    return await configurations(await house.engine.bucket_document(bucket.id, METRICS), MetricsConfiguration)


async def test_simultaneous_changes_are_all_kept(house: Any) -> None:
    await put(house, "old")
    names = [f"id-{number:02}" for number in range(20)]
    delete = house.send("DELETE", "/bucket?metrics&id=old")
    replies = await asyncio.gather(delete, *(put(house, name) for name in names))
    assert [reply.status for reply in replies] == [204, *[200] * 20]
    assert sorted(await stored(house)) == names


async def test_configuration_above_the_limit_is_refused(house: Any) -> None:
    """Wire trap 132"""
    bucket = await house.engine.bucket("bucket")
    full = {str(n): element(MetricsConfiguration(id=str(n))) for n in range(MAX_CONFIGURATIONS)}
    command = PutBucketDocument(id="full", at=1, bucket=bucket.id, name=METRICS, body=dump(full))
    await house.engine.apply(command)
    refused = await put(house, "more")
    assert refused.status == 400
    assert ET.fromstring(refused.body).findtext("Code") == "TooManyConfigurations"
    assert (await put(house, "7", "<Filter><Prefix>a</Prefix></Filter>")).status == 200
    assert len(await stored(house)) == MAX_CONFIGURATIONS


async def test_last_deleted_configuration_removes_the_document(house: Any) -> None:
    await put(house, "one")
    assert METRICS in (await house.engine.bucket("bucket")).documents
    assert (await house.send("DELETE", "/bucket?metrics&id=one")).status == 204
    assert METRICS not in (await house.engine.bucket("bucket")).documents


@pytest.mark.parametrize(
    ("query", "root"),
    [
        ("analytics", "ListBucketAnalyticsConfigurationResult"),
        ("intelligent-tiering", "ListBucketIntelligentTieringConfigurationsOutput"),
        ("inventory", "ListInventoryConfigurationsResult"),
        ("metrics", "ListMetricsConfigurationsResult"),
    ],
)
async def test_listing_has_the_root_element_of_the_api_reference(house: Any, query: str, root: str) -> None:
    """The SDK for Python ignores it."""
    listing = await house.send("GET", f"/bucket?{query}")
    assert f"<{root} xmlns=".encode() in listing.body


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
async def test_change_without_an_id_is_refused(house: Any, method: str) -> None:
    await put(house, "one")
    body = b"<MetricsConfiguration><Id>one</Id></MetricsConfiguration>"
    refused = await house.send(method, "/bucket?metrics", body)
    assert refused.status == 400
    assert b"The query parameter id is missing." in refused.body
    assert list(await stored(house)) == ["one"]


@pytest.mark.parametrize(
    "filter",
    [
        "<Filter/>",
        "<Filter><Prefix>a</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></Filter>",
        "<Filter><And><Prefix>a</Prefix></And></Filter>",
        "<Filter><Prefixes>a</Prefixes></Filter>",
    ],
)
async def test_malformed_filter_is_refused(house: Any, filter: str) -> None:
    refused = await put(house, "one", filter)
    assert refused.status == 400
    assert b"MalformedXML" in refused.body


async def test_filter_with_an_access_point_is_not_implemented(house: Any) -> None:
    arn = "<AccessPointArn>arn:aws:s3:us-east-1:000000000000:accesspoint/a</AccessPointArn>"
    assert (await put(house, "one", f"<Filter>{arn}</Filter>")).status == 501
