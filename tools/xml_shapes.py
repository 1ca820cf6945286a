"""Generates the classes for the XML documents of the S3 API from the SDK's model.

``python tools/xml_shapes.py`` writes the modules in ``core/src/bleepstore/xml/shapes/``. To add a document,
add a line to a table below. The shapes of its elements are added automatically. The server never imports the
SDK.

It also writes ``xml/job_shapes.py``, with the documents of batch jobs from the model of S3 Control.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from keyword import iskeyword
from pathlib import Path

from bleepstore.xml.elements import element_name
from botocore.loaders import Loader
from botocore.model import ListShape, MapShape, ServiceModel, Shape, StructureShape

SHAPES = Path(__file__).parent.parent / "core" / "src" / "bleepstore" / "xml" / "shapes"
MODEL = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")

OBJECT_DOCUMENTS = {
    "AccessControlPolicy": "GetBucketAclOutput",
    "CompleteMultipartUpload": "CompletedMultipartUpload",
    "CompleteMultipartUploadResult": "CompleteMultipartUploadOutput",
    "CopyObjectResult": "CopyObjectResult",
    "CopyPartResult": "CopyPartResult",
    "Delete": "Delete",
    "DeleteResult": "DeleteObjectsOutput",
    "GetObjectAttributesResponse": "GetObjectAttributesOutput",
    "InitiateMultipartUploadResult": "CreateMultipartUploadOutput",
    "ListAllMyBucketsResult": "ListBucketsOutput",
    "ListBucketResult": "ListObjectsOutput ListObjectsV2Output",
    "ListMultipartUploadsResult": "ListMultipartUploadsOutput",
    "ListObjectAnnotationsOutput": "ListObjectAnnotationsOutput",
    "ListPartsResult": "ListPartsOutput",
    "LegalHold": "ObjectLockLegalHold",
    "ListVersionsResult": "ListObjectVersionsOutput",
    "ObjectEncryption": "ObjectEncryption",
    "PostResponse": "CompleteMultipartUploadOutput",
    "PutObjectAnnotationOutput": "PutObjectAnnotationOutput",
    "Retention": "ObjectLockRetention",
    "Tagging": "Tagging",
}
"""Document elements, and the structures of the model with their content."""
BUCKET_DOCUMENTS = {
    "CORSConfiguration": "CORSConfiguration",
    "CreateBucketConfiguration": "CreateBucketConfiguration",
    "DefaultStorageClassConfiguration": "DefaultStorageClassConfiguration",
    "IntelligentTieringConfiguration": "IntelligentTieringConfiguration",
    "ListBucketIntelligentTieringConfigurationsOutput": "ListBucketIntelligentTieringConfigurationsOutput",
    "ListMetricsConfigurationsResult": "ListBucketMetricsConfigurationsOutput",
    "LocationConstraint": "GetBucketLocationOutput",
    "MetricsConfiguration": "MetricsConfiguration",
    "ObjectLockConfiguration": "ObjectLockConfiguration",
    "OwnershipControls": "OwnershipControls",
    "PolicyStatus": "PolicyStatus",
    "PublicAccessBlockConfiguration": "PublicAccessBlockConfiguration",
    "RequestPaymentConfiguration": "RequestPaymentConfiguration",
    "ServerSideEncryptionConfiguration": "ServerSideEncryptionConfiguration",
    "VersioningConfiguration": "GetBucketVersioningOutput",
}
FEATURE_DOCUMENTS = {
    "AnalyticsConfiguration": "AnalyticsConfiguration",
    "BucketLoggingStatus": "BucketLoggingStatus",
    "InventoryConfiguration": "InventoryConfiguration",
    "LifecycleConfiguration": "BucketLifecycleConfiguration",
    "ListBucketAnalyticsConfigurationResult": "ListBucketAnalyticsConfigurationsOutput",
    "ListInventoryConfigurationsResult": "ListBucketInventoryConfigurationsOutput",
    "NotificationConfiguration": "NotificationConfiguration",
    "ReplicationConfiguration": "ReplicationConfiguration",
    "WebsiteConfiguration": "WebsiteConfiguration",
}
MODULES = {
    "object_shapes": ("objects, uploads and listings", OBJECT_DOCUMENTS),
    "bucket_shapes": ("the settings of buckets", BUCKET_DOCUMENTS),
    "feature_shapes": ("the configurations of features", FEATURE_DOCUMENTS),
}
"""Subject and documents of each module. A shape that several need is in the first of them."""

JOB_SHAPES = SHAPES.parent.parent / "xml" / "job_shapes.py"
JOB_DOCUMENTS = (
    *("CreateJobRequest", "CreateJobResult", "DescribeJobResult", "ListJobsResult", "GetJobTaggingResult"),
    *("PutJobTaggingRequest", "UpdateJobPriorityResult", "UpdateJobStatusResult"),
)

# --- differences between S3 and the model -------------------------------------------------------------

FIRST = {
    "LifecycleRule": "ID",  # the order of S3's replies
    # The order of the examples in the documentation, which some clients (JetS3t) need.
    "Grantee": "ID DisplayName",
    "Owner": "ID DisplayName",
    # The common elements of a listing must precede its entries. Clients that parse it as a stream (the SDK
    # for Java 1, JetS3t) copy the Name that they have read to each object.
    "ListAllMyBucketsResult": "Owner",
    "ListBucketResult": "Name Prefix Marker NextMarker StartAfter ContinuationToken NextContinuationToken "
    "KeyCount MaxKeys Delimiter EncodingType IsTruncated",
    "ListPartsResult": "Bucket Key UploadId Initiator Owner StorageClass ChecksumAlgorithm ChecksumType",
    "ListVersionsResult": "Name Prefix KeyMarker VersionIdMarker NextKeyMarker NextVersionIdMarker MaxKeys "
    "Delimiter EncodingType IsTruncated",
}
"""Elements that precede the others. These have the order of the model."""
ONLY = {"PostResponse": "Location Bucket Key ETag"}
"""All elements of a document for which the model has more."""
REQUIRED = {"CompletedPart": "ETag PartNumber"}
"""Required elements that are optional in the model."""
MAX_LENGTHS = {"CompleteMultipartUpload": 10_000}
"""Maximum length of the lists in a document, if it is not :data:`bleepstore.xml.elements.MAX_ITEMS`."""
ADDED = {
    "JobOperation": "s3_delete_object: S3DeleteObjectTaggingOperation | None = None\n"
    "    s3_add_object_tagging: S3SetObjectTaggingOperation | None = None",
    "JobManifestGeneratorFilter": "match_all_tags: "
    'Annotated[tuple[S3Tag, ...] | None, Element(wrapped="member")] = None',
}
"""Fields for elements that BleepStore has and AWS has not."""
ENTRY = "class MapEntry(Shape):\n" + "".join(
    f'    {name}: Annotated[str | None, Element("{name}")] = None\n' for name in ("key", "value")
)
"""The class for the entries of maps."""
CHECKSUM = "Checksum"
"""Many shapes contain the elements of this shape, and inherit them."""

MAX_LINE = 106
KINDS = {"string": "str", "timestamp": "str", "integer": "int", "long": "int", "boolean": "bool"}
KINDS["map"] = "MapEntry"
HEAD = '''"""XML documents of {}.

Generated: edit ``tools/xml_shapes.py`` and run ``make schemas``.
"""

from __future__ import annotations

from typing import Annotated

from bleepstore.xml.elements import Element, Shape
'''


def modules() -> Iterator[tuple[Path, str]]:
    """The path and the text of each generated file."""
    written: dict[str, str] = {}
    classes: dict[str, list[str]] = {}
    for module, (subject, documents) in MODULES.items():
        start = len(written)
        for name, structures in documents.items():
            add_class(written, name, [MODEL.shape_for(structure) for structure in structures.split()])
        text = "\n\n".join([*written.values()][start:])
        head = HEAD.format(subject)
        for earlier, names in sorted(classes.items()):
            if used := sorted(name for name in names if re.search(rf"\b{name}(,| \||\):)", text)):
                head += f"from bleepstore.xml.shapes.{earlier} import {', '.join(used)}\n"
        classes[module] = [*written][start:]
        yield SHAPES / f"{module}.py", f"{head}\n\n{text}"
    yield JOB_SHAPES, job_module()


def job_module() -> str:
    model = ServiceModel(Loader().load_service_model("s3control", "service-2"), "s3control")
    written = {"MapEntry": ENTRY}
    for name in JOB_DOCUMENTS:
        add_class(written, name, [model.shape_for(name)])
    return "\n\n".join((HEAD.format("batch jobs"), *written.values()))


def add_class(written: dict[str, str], name: str, structures: list[Shape]) -> None:
    """Add the class of an element after the classes of its child elements."""
    if name in written:
        return
    fields: dict[str, str] = {}
    for structure in structures:
        assert isinstance(structure, StructureShape)
        for member_name, member in structure.members.items():
            if "location" in member.serialization:
                continue  # a header or a part of the URL
            inner = member.member if isinstance(member, ListShape) else member
            if isinstance(inner, StructureShape):
                add_class(written, inner.name, [inner])
            required = member_name in structure.required_members
            element, text = field(name, member_name, member, required=required)
            fields.setdefault(element, text)
    order = ONLY.get(name, "").split() or [*FIRST.get(name, "").split(), *fields]
    base = "Shape"
    if name != CHECKSUM and "ChecksumCRC32" in order:
        add_class(written, CHECKSUM, [MODEL.shape_for(CHECKSUM)])
        first = order.index("ChecksumCRC32")
        base = CHECKSUM
        order[first:] = [element for element in order[first:] if not element.startswith(CHECKSUM)]
    lines = [f"    {fields[element]}\n" for element in dict.fromkeys(order)] or ["    pass\n"]
    if name in ADDED:
        lines.append(f"    {ADDED[name]}\n")
    written[name] = f"class {name}({base}):\n{''.join(lines)}"


def field(parent: str, member_name: str, member: Shape, *, required: bool) -> tuple[str, str]:
    """The name of an element, and the source text of its field."""
    name = member.serialization.get("name", member_name)
    more: dict[str, object] = {}
    inner = member
    if isinstance(member, ListShape):
        inner = member.member
        if member.serialization.get("flattened"):
            name = inner.serialization.get("name", name)
            required = False  # a missing element is an empty list
        else:
            more["wrapped"] = inner.serialization.get("name", "member")
        if parent in MAX_LENGTHS:
            more["maximum"] = MAX_LENGTHS[parent]
    elif isinstance(member, MapShape):
        more["wrapped"] = "entry"
    if member.serialization.get("xmlAttribute"):
        name, required = name.removeprefix("xsi:"), False
        more["attribute"] = True
    if name == parent:
        more["text"] = True
    if required or name in REQUIRED.get(parent, "").split():
        more["required"] = True
    # ETag is e_tag, and CORSRules are cors_rules.
    attribute = re.sub(r"(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", member_name).lower()
    if parent.startswith("Job"):
        attribute = re.sub(r"^s3(?=[a-z])", "s3_", attribute)
    if iskeyword(attribute):
        attribute += "_"
    if element_name(attribute) != name:
        more = {"name": name, **more}
    kind = inner.name if isinstance(inner, StructureShape) else KINDS[inner.type_name]
    default = "None"
    if isinstance(member, ListShape | MapShape):
        kind = f"tuple[{kind}, ...]"
        default = "None" if "wrapped" in more else "()"
    if default == "None":
        kind += " | None"
    if more:
        described = ", ".join(f"{key}={value!r}".replace("'", '"') for key, value in more.items())
        described = described.removeprefix("name=")
        kind = f"Annotated[{kind}, Element({described})]"
    line = f"{attribute}: {kind} = {default}"
    if len(line) > MAX_LINE:  # as ruff formats it
        line = line.replace("Annotated[", "Annotated[\n        ").replace(")] = ", ")\n    ] = ")
    return name, line


if __name__ == "__main__":
    for path, source in modules():
        path.write_text(source, encoding="utf-8", newline="\n")
