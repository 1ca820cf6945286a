"""Exactly which objects and versions a job deletes."""

from argparse import ArgumentParser
from unittest.mock import AsyncMock

import pytest
from bleepstore import xml
from bleepstore.client import job_requests
from bleepstore.metadata import Attributes, MetadataDamaged, ObjectProperties
from bleepstore.metadata.job_records import JobTask
from bleepstore.terminal import CommandFailed
from bleepstore.xml.job_shapes import JobManifestGeneratorFilter, S3JobManifestGenerator
from bleepstore_features.jobs import manifest_generator
from bleepstore_features.jobs.commands.selection import add_selection_options, check_selection, generator_of
from bleepstore_features.jobs.creator_requests import S3Request
from bleepstore_features.jobs.manifest_objects import parse_line
from bleepstore_features.jobs.task_requests import task_requests
from bleepstore_testing.kits.metadata.kit_store import OWNER

pytestmark = pytest.mark.anyio

SECOND_WRITE = "2026-01-02T03:04:08Z"


@pytest.fixture
async def selected(services, store, bucket, monkeypatch):
    """Returns the sizes of the objects that a generator selects."""
    monkeypatch.setattr(manifest_generator, "PAGE", 2)
    objects = {
        "a/1.log": ObjectProperties(owner=OWNER, tags=b"x=1"),
        "a/2.txt": ObjectProperties(owner=OWNER, tags=b"x=1&y=2"),
        "b/3.log": ObjectProperties(owner=OWNER, attributes=Attributes(storage_class="STANDARD_IA")),
    }
    for size, key in enumerate(objects, 1):
        await store.put(bucket, key, size=size, properties=objects[key])

    async def selected(generator: S3JobManifestGenerator) -> list[int]:
        creator_with_all_permissions = AsyncMock()
        tasks = manifest_generator.ManifestGenerator(generator).tasks(
            services, creator_with_all_permissions, ""
        )
        return [(await store.object(bucket, task.key)).size async for task in tasks if task]

    return selected


def parse(arguments: str):
    parser = ArgumentParser()
    add_selection_options(parser)
    options = parser.parse_args(arguments.split())
    check_selection(options)
    return options


async def test_options_select_only_matching_objects(selected):
    expected = {
        "s3://bucket": [1, 2, 3],
        "s3://bucket/a/": [1, 2],
        "s3://bucket --suffix .log": [1, 3],
        "s3://bucket --larger-than 2": [3],
        "s3://bucket --smaller-than 2": [1],
        "s3://bucket --smaller-than 0": [],
        f"s3://bucket --older-than {SECOND_WRITE}": [1],
        f"s3://bucket --newer-than {SECOND_WRITE}": [3],
        "s3://bucket --storage-class standard_ia": [3],
        "s3://bucket --tag x=1": [1, 2],
        "s3://bucket --tag x=1 --tag y=2": [2],
        "s3://bucket --tag x=2": [],
    }
    for arguments, sizes in expected.items():
        assert await selected(generator_of(parse(arguments)).s3_job_manifest_generator) == sizes, arguments


async def test_filters_of_the_api_select_only_matching_objects(selected):
    names = "<KeyNameConstraint><{0}><member>{1}</member><member>{2}</member></{0}></KeyNameConstraint>"
    encryption = (
        "<MatchAnyObjectEncryption><ObjectEncryption><{}/></ObjectEncryption></MatchAnyObjectEncryption>"
    )
    status = "<ObjectReplicationStatuses><member>{}</member></ObjectReplicationStatuses>"
    expected = {
        names.format("MatchAnyPrefix", "b", "a/1"): [1, 3],
        names.format("MatchAnySubstring", "2", "3"): [2, 3],
        encryption.format("SSE-S3"): [],
        encryption.format("NOT-SSE"): [1, 2, 3],
        status.format("COMPLETED"): [],
        status.format("NONE"): [1, 2, 3],
        "<EligibleForReplication>true</EligibleForReplication>": [],
    }
    for text, sizes in expected.items():
        document = f"<JobManifestGeneratorFilter>{text}</JobManifestGeneratorFilter>"
        conditions = xml.read(JobManifestGeneratorFilter, document.encode())
        generator = S3JobManifestGenerator(source_bucket="arn:aws:s3:::bucket", filter=conditions)
        assert await selected(generator) == sizes, text


async def test_object_that_changes_after_its_listing_is_not_selected(selected, store, bucket, monkeypatch):
    monkeypatch.setattr(store.engine, "list_objects", AsyncMock(return_value=await store.listing(bucket)))
    await store.put(bucket, "a/1.log", size=9)
    await store.delete(bucket, "a/2.txt")
    assert await selected(generator_of(parse("s3://bucket --smaller-than 5")).s3_job_manifest_generator) == [
        3
    ]


@pytest.mark.parametrize(
    "arguments",
    [
        "s3://bucket/prefix --keys file",
        "s3://bucket --keys file --suffix .log",
        "s3://bucket --manifest s3://bucket/list",
        "--manifest s3://bucket/list --smaller-than 0",
        "--keys file",
    ],
)
def test_restriction_that_would_be_ignored_is_refused(arguments):
    with pytest.raises(CommandFailed):
        parse(arguments)


@pytest.mark.parametrize(
    ("line", "no_version", "expected"),
    [
        ("bucket,a+b%2B,v1", "", S3Request("DELETE", "bucket", "a b+", {"versionId": "v1"})),
        ("bucket, a ,", "", S3Request("DELETE", "bucket", " a ", headers={"if-match": "*"})),
        ('"bucket","a,b",""', "null", S3Request("DELETE", "bucket", "a,b", {"versionId": "null"})),
    ],
)
def test_line_of_a_manifest_deletes_its_key_and_version(line, no_version, expected):
    parsed = parse_line(line, "Line 1", ("Bucket", "Key", "VersionId"), no_version=no_version)
    task = JobTask(1, parsed.bucket, parsed.key, parsed.version, None, "", "")
    assert task_requests(job_requests.delete())(task) == expected


@pytest.mark.parametrize(
    "line", ["bucket,", "bucket", "bucket,a,b", "bucket,a,,b", "bucket,%ff", "bucket/a,b"]
)
def test_unclear_line_of_a_manifest_names_no_object(line):
    parsed = parse_line(line, "Line 1", ("Bucket", "Key"))
    assert parsed.problem
    assert not parsed.bucket


async def test_damage_selects_no_key_outside_of_the_prefix(services, selected, store, bucket, monkeypatch):
    """Damaged keys inside of it get a task, which fails and so appears in the report."""
    monkeypatch.setattr(store.engine, "list_objects", AsyncMock(return_value=await store.listing(bucket)))
    monkeypatch.setattr(store.engine, "object", AsyncMock(side_effect=MetadataDamaged("current")))
    generator = generator_of(parse("s3://bucket/b/")).s3_job_manifest_generator
    tasks = manifest_generator.ManifestGenerator(generator).tasks(services, AsyncMock(), "")
    assert [task.key async for task in tasks if task] == ["b/3.log"]
