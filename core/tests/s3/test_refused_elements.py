"""Elements that the server does not implement or does not know are refused, and change nothing."""

import base64
import hashlib
import re

import pytest
from bleepstore.http.object_headers import FOREIGN_CLASSES
from bleepstore.metadata.commands import CreateBucket
from bleepstore_features.notifications.checks import UPLOAD_EVENTS

from tests.support.xml_verdicts import REFUSED

pytestmark = pytest.mark.anyio

TAG = "Tag(Key(k) Value(v))"
UNTIL = "Mode(GOVERNANCE) RetainUntilDate(2200-01-01T00:00:00Z)"


def as_xml(text):
    """``A(B(1) C())`` is ``<A><B>1</B><C></C></A>``."""
    names = []

    def tag(match):
        if match[1]:
            names.append(match[1])
            return f"<{match[1]}>"
        return f"</{names.pop()}>"

    return re.sub(r"([\w-]+)\(|\)", tag, text).replace(" ", "")


def replication(conditions="", destination=""):
    rule = f"Status(Disabled) Priority(1) Filter({conditions}) DeleteMarkerReplication(Status(Disabled))"
    rule += f"Destination(Bucket(arn:aws:s3:::other) {destination})"
    return "PUT /locked?replication", f"ReplicationConfiguration(Role(r) Rule({rule}))"


def multi_region_key(status):
    return replication(destination=f"EncryptionConfiguration(UseSourceMultiRegionKey(Status({status})))")


def deletion():
    return "POST /locked?delete", "Delete(Object(Key(key)))"


def retention(more=""):
    return "PUT /locked/key?retention", f"Retention({UNTIL} {more})"


def lock(more=""):
    rule = f"Rule(DefaultRetention(Mode(GOVERNANCE) Days(1) {more}))"
    return "PUT /locked?object-lock", f"ObjectLockConfiguration(ObjectLockEnabled(Enabled) {rule})"


def versioning(mfa):
    return "PUT /bucket?versioning", f"VersioningConfiguration(Status(Enabled) MfaDelete({mfa}))"


def encryption(algorithm):
    rule = f"Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm({algorithm})))"
    return "PUT /locked?encryption", f"ServerSideEncryptionConfiguration({rule})"


def metrics(conditions):
    return "PUT /locked?metrics&id=a", f"MetricsConfiguration(Id(a) Filter({conditions}))"


def notification(content):
    return "PUT /locked?notification", f"NotificationConfiguration({content})"


def inventory(destination):
    content = "Id(a) IsEnabled(false) IncludedObjectVersions(All) Schedule(Frequency(Daily))"
    content += f"Destination(S3BucketDestination(Bucket(arn:aws:s3:::bucket) {destination}))"
    return "PUT /locked?inventory&id=a", f"InventoryConfiguration({content})"


EXAMPLES = {
    "BucketAbacStatus=Enabled": ("PUT /locked?abac", "AbacStatus(Status(Enabled))"),
    "BucketAccelerateStatus=Enabled": ("PUT /locked?accelerate", "AccelerateConfiguration(Status(Enabled))"),
    "MFADelete=Enabled": versioning("Enabled"),
    "CreateBucketConfiguration.Bucket": ("PUT /new", "CreateBucketConfiguration(Bucket(Type(Directory)))"),
    "CreateBucketConfiguration.Location": ("PUT /new", "CreateBucketConfiguration(Location(Name(a)))"),
    "ObjectLockRetention.EventHold": retention("EventHold(ON)"),
    "ObjectLockRetention.EventHoldDuration": retention("EventHoldDuration(Days(1))"),
    "DefaultRetention.DefaultEventHold": lock("DefaultEventHold(Days(1))"),
    "MetricsAndOperator.AccessPointArn": metrics("And(Prefix(a) AccessPointArn(arn))"),
    "MetricsFilter.AccessPointArn": metrics("AccessPointArn(arn)"),
    "ReplicationRuleAndOperator.Not": replication(f"And(Prefix(a) Not(Or(Prefix(a/b) {TAG})))"),
    "ReplicationRuleFilter.Not": replication("Not(Prefix(private/))"),
    "UseSourceMultiRegionKeyStatus=Enabled": multi_region_key("Enabled"),
    "InventoryFormat=ORC": inventory("Format(ORC)"),
    "NotificationConfiguration.EventBridgeConfiguration": notification("EventBridgeConfiguration()"),
    "RestoreRequest.Type": ("POST /locked/key?restore", "RestoreRequest(Type(SELECT))"),
    **{
        f"Event={event}": notification(f"QueueConfiguration(Queue(arn) Event({event}))")
        for event in UPLOAD_EVENTS
    },
}
"""These get NotImplemented."""
INVALID = {
    **{f"ServerSideEncryption={name}": encryption(name) for name in ("aws:backup", "aws:fsx")},
    **{f"StorageClass={name}": replication(destination=f"StorageClass({name})") for name in FOREIGN_CLASSES},
}
"""The model has these values for other services of AWS."""
STRICT = (
    deletion(),
    retention(),
    lock(),
    versioning("Disabled"),
    encryption("AES256"),
    replication(f"And(Prefix(a) {TAG})"),
    multi_region_key("Disabled"),
    inventory("Format(CSV)"),
    ("PUT /locked/key?legal-hold", "LegalHold(Status(OFF))"),
    ("PUT /locked/key?encryption", "ObjectEncryption(SSE-KMS(KMSKeyArn(arn)))"),
    ("PUT /locked?ownershipControls", "OwnershipControls(Rule(ObjectOwnership(ObjectWriter)))"),
    ("PUT /locked?publicAccessBlock", "PublicAccessBlockConfiguration(BlockPublicAcls(true))"),
    (
        "PUT /locked?lifecycle",
        f"LifecycleConfiguration(Rule(Status(Enabled) Filter(And(Prefix(a) {TAG})) Expiration(Days(1))))",
    ),
)
"""Well-formed documents in which an ignored element could delete, publish or unlock data."""


@pytest.fixture
async def house(house):
    """It also has the object ``locked/key``, in a bucket with object lock."""
    assert (await house.send("PUT", "/locked", x_amz_bucket_object_lock_enabled="true")).status == 200
    await house.put("/locked/key", b"1")
    return house


async def error_of(house, request, document):
    """The error code, and whether the store has changed."""

    def seq():
        return house.engine._reader.few_rows("SELECT seq FROM state", ())

    body = document.encode()
    before = seq()
    digest = base64.b64encode(hashlib.md5(body).digest()).decode()
    code = re.search(
        b"<Code>(.*)</Code>", (await house.send(*request.split(), body, content_md5=digest)).body
    )
    return code and code[1].decode(), seq() != before


def test_each_refused_name_has_an_example():
    assert {*EXAMPLES, *INVALID} == REFUSED


async def test_refused_names_change_nothing(house):
    for name, (request, text) in EXAMPLES.items():
        assert await error_of(house, request, as_xml(text)) == ("NotImplemented", False), name
    for name, (request, text) in INVALID.items():
        code = "InvalidStorageClass" if name.startswith("StorageClass") else "MalformedXML"
        assert await error_of(house, request, as_xml(text)) == (code, False), name


@pytest.mark.parametrize(("target", "text"), STRICT, ids=[target for target, _ in STRICT])
async def test_unknown_element_is_refused_at_each_place(house, target, text):
    document = as_xml(text)
    for end in re.finditer("</", document):
        changed = f"{document[: end.start()]}<Later>1</Later>{document[end.start() :]}"
        assert await error_of(house, target, changed) == ("MalformedXML", False), changed
    assert (await error_of(house, target, document))[0] != "MalformedXML"


async def test_multi_region_key_can_be_disabled(house):
    request, text = multi_region_key("Disabled")
    assert await error_of(house, request, as_xml(text)) == (None, True)


async def test_misspelt_mfa_delete_is_refused(house):
    request, text = versioning("enabled")
    assert await error_of(house, request, as_xml(text)) == ("MalformedXML", False)


@pytest.mark.parametrize("kind", ["inventory", "analytics"])
async def test_report_is_refused_if_its_bucket_has_another_owner_than_expected(house, kind):
    await house.engine.apply(CreateBucket(id="c", at=1, name="theirs", owner="another", region="us-east-1"))
    number = house.services.accounts.first.number
    request, text = inventory(f"Format(CSV) AccountId({number})")
    if kind == "analytics":
        destination = (
            f"S3BucketDestination(Format(CSV) Bucket(arn:aws:s3:::bucket) BucketAccountId({number}))"
        )
        export = f"DataExport(OutputSchemaVersion(V_1) Destination({destination}))"
        request = "PUT /locked?analytics&id=a"
        text = f"AnalyticsConfiguration(Id(a) StorageClassAnalysis({export}))"
    foreign = as_xml(text).replace(":::bucket", ":::theirs")
    answer = await house.send(*request.split(), foreign.encode())
    assert answer.status == 400
    assert b"does not belong to the account" in answer.body
    assert await error_of(house, request, as_xml(text)) == (None, True)
