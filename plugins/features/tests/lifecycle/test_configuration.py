"""Lifecycle configurations: tests in addition to those of the S3 conformance kit."""

import base64
import hashlib

import pytest
from bleepstore.settings import Settings, StorageSettings
from bleepstore.storage import Capabilities, Layout

pytestmark = pytest.mark.anyio

TRANSITION = (
    b"<LifecycleConfiguration><Rule><ID>r</ID><Filter/><Status>Enabled</Status>"
    b"<Transition><Days>90</Days><StorageClass>%s</StorageClass></Transition></Rule></LifecycleConfiguration>"
)

RULE = (
    b"<LifecycleConfiguration><Rule><ID>r</ID><Filter/><Status>Enabled</Status>"
    b"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
)


async def put(house, document):
    digest = base64.b64encode(hashlib.md5(document).digest()).decode()
    return await house.send("PUT", "/bucket?lifecycle", document, content_md5=digest)


async def test_configuration_comes_back_byte_for_byte(house):
    """Wire trap 61: also for a form that no SDK writes."""
    document = (
        b'<?xml version="1.0"?>\n<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">\n'
        b"  <!-- by hand -->\n  <Rule><Prefix></Prefix><Status>Enabled</Status>\n  <ID>a&#98;</ID>"
        b"<Expiration><Days> 1 </Days></Expiration></Rule></LifecycleConfiguration>\n"
    )
    assert (await put(house, document)).status == 200
    assert (await house.send("GET", "/bucket?lifecycle")).body == document


@pytest.mark.parametrize("storage_class", [b"GLACIER", b"DEEP_ARCHIVE"])
async def test_transition_to_an_archive_needs_the_setting(house, storage_class):
    """Wire trap 72"""
    refused = await put(house, TRANSITION % storage_class)
    assert refused.status == 501
    assert b"storage.cold_classes: accept" in refused.body
    assert (await house.send("GET", "/bucket?lifecycle")).status == 404
    storage = StorageSettings(inline_limit=0, cold_classes="accept")
    object.__setattr__(house.services, "settings", Settings(storage=storage))
    assert (await put(house, TRANSITION % storage_class)).status == 200


@pytest.mark.parametrize(
    "element",
    [
        b"<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
        b"<Expiration><Days>1</Days></Expiration><DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>",
    ],
)
async def test_rule_of_minio_that_s3_does_not_know_is_not_implemented(house, element):
    """If the element were ignored, the rule would delete fewer objects than configured."""
    document = RULE.replace(b"<Expiration><Days>1</Days></Expiration>", element)
    assert (await put(house, document)).status == 501
    if b">true<" in document:
        assert (await put(house, document.replace(b">true<", b">false<"))).status == 200


@pytest.mark.parametrize(
    "filtered",
    [
        b"<Filter><prefix>logs/</prefix></Filter>",
        b"<Filter><And><Prefix>logs/</Prefix><Tags><Key>a</Key><Value>b</Value></Tags></And></Filter>",
        b"<Filter><Filter><Prefix>logs/</Prefix></Filter></Filter>",
        b"<Filter><And></And></Filter>",
        b"<Filter/><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan>",
    ],
)
async def test_rule_with_a_misspelt_filter_is_refused(house, filtered):
    """If the element were ignored, the rule would delete all objects."""
    answer = await put(house, RULE.replace(b"<Filter/>", filtered))
    assert answer.status == 400
    assert b"MalformedXML" in answer.body
    assert (await house.send("GET", "/bucket?lifecycle")).status == 404


async def test_transition_in_a_gateway_is_not_implemented(house):
    """There the upstream service determines the storage class."""
    assert (await put(house, TRANSITION % b"STANDARD_IA")).status == 200
    house.storage.capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    assert (await put(house, TRANSITION % b"STANDARD_IA")).status == 501


async def test_object_of_a_form_says_when_it_expires(house):
    """Wire trap 70"""
    await put(house, RULE)
    form = (
        b'--b\r\nContent-Disposition: form-data; name="key"\r\n\r\nk\r\n'
        b'--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\nbytes\r\n--b--\r\n'
    )
    answer = await house.send("POST", "/bucket", form, content_type="multipart/form-data; boundary=b")
    assert answer.status == 204
    assert 'rule-id="r"' in answer.headers["x-amz-expiration"]
