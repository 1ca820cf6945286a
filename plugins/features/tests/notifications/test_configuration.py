"""Notification configurations: tests in addition to those of the S3 conformance kit."""

from __future__ import annotations

import re
from typing import Any

import pytest
from bleepstore import xml
from bleepstore.access import Decision
from bleepstore.exchange import Access, Authorizer
from bleepstore.xml.shapes import NotificationConfiguration
from bleepstore_features.notifications.checks import EVENTS, UPLOAD_EVENTS
from bleepstore_features.notifications.rules import rules_of
from bleepstore_features.notifications.targets import Targets
from botocore.loaders import Loader
from botocore.model import ServiceModel

pytestmark = pytest.mark.anyio

JOBS = "arn:bleepstore:sqs::jobs:webhook"
OTHER = "arn:aws:sns:us-east-1:000000000000:other"


class RecordingTargets(Targets):
    """Targets that answer, except ``down``."""

    def __init__(self) -> None:
        super().__init__()
        self.add("jobs", "webhook")
        self.add("other", "amqp", OTHER)
        self.add("down", "webhook")
        self.tested: list[tuple[str, str]] = []

    async def check(self, name: str) -> None:
        if name == "down":
            raise ConnectionRefusedError("http://192.0.2.1/secret")

    async def send_test(self, name: str, bucket: str, request_id: str, host_id: str) -> None:
        assert request_id
        assert host_id
        self.tested.append((name, bucket))
        if name == "other":
            raise RuntimeError("it accepts no test events")


@pytest.fixture
def targets(house: Any) -> RecordingTargets:
    targets = RecordingTargets()
    house.services.shared[Targets] = targets
    return targets


def rule(arn: str = JOBS, *, more: str = "", event: str = "s3:ObjectCreated:*", kind: str = "Queue") -> str:
    element = f"{kind}Configuration"
    return f"<{element}>{more}<{kind}>{arn}</{kind}><Event>{event}</Event></{element}>"


async def put(house: Any, *rules: str, **headers: str) -> Any:
    body = f"<NotificationConfiguration>{''.join(rules)}</NotificationConfiguration>".encode()
    return await house.send("PUT", "/bucket?notification", body, **headers)


async def stored(house: Any) -> str:
    body: bytes = (await house.send("GET", "/bucket?notification")).body
    return body.decode()


async def test_configuration_comes_back_with_all_kinds_of_targets(
    house: Any, targets: RecordingTargets
) -> None:
    reply = await put(
        house,
        rule(more="<Id>q</Id>"),
        rule(OTHER, more="<Id>t</Id>", kind="Topic", event="s3:ObjectRemoved:Delete"),
        rule(more="<Id>f</Id>", kind="CloudFunction", event="s3:ObjectTagging:*"),
    )
    assert reply.status == 200
    rules = read_rules((await stored(house)).encode())
    assert [(one.id, one.arn) for one in rules] == [("t", OTHER), ("q", JOBS), ("f", JOBS)]


async def test_each_target_gets_one_test_event(house: Any, targets: RecordingTargets) -> None:
    """A target that does not accept the event is configured all the same. Wire trap 151"""
    reply = await put(house, rule(), rule(event="s3:ObjectRemoved:*"), rule(OTHER, event="s3:ObjectAcl:Put"))
    assert reply.status == 200
    assert sorted(targets.tested) == [("jobs", "bucket"), ("other", "bucket")]


async def test_rule_without_id_gets_one(house: Any, targets: RecordingTargets) -> None:
    assert (await put(house, rule(more="<Id/>"), rule(event="s3:ObjectRemoved:*"))).status == 200
    ids = re.findall("<Id>(.+?)</Id>", await stored(house))
    assert len(set(ids)) == 2


async def test_empty_document_removes_the_configuration(house: Any, targets: RecordingTargets) -> None:
    """Wire trap 123"""
    assert (await put(house, rule())).status == 200
    assert "notification" in (await house.engine.bucket("bucket")).documents
    assert (await put(house)).status == 200
    assert "notification" not in (await house.engine.bucket("bucket")).documents
    assert "<QueueConfiguration>" not in await stored(house)


async def test_unknown_target_is_refused_with_its_arn(house: Any, targets: RecordingTargets) -> None:
    """Wire trap 124: also if the request skips the validation."""
    for headers in ({}, {"x_amz_skip_destination_validation": "true"}):
        reply = await put(house, rule(), rule("arn:aws:sqs:::none", event="s3:ObjectAcl:Put"), **headers)
        assert reply.status == 400
        assert b"<Code>InvalidArgument</Code>" in reply.body
        assert (
            b"Unable to validate the following destination configurations: arn:aws:sqs:::none" in reply.body
        )
    assert "<QueueConfiguration>" not in await stored(house)
    assert targets.tested == []


async def test_target_that_does_not_answer_is_refused_without_its_address(
    house: Any, targets: RecordingTargets, caplog: pytest.LogCaptureFixture
) -> None:
    down = "arn:bleepstore:sqs::down:webhook"
    reply = await put(house, rule(), rule(down, event="s3:ObjectAcl:Put"))
    assert reply.status == 400
    assert down.encode() in reply.body
    assert b"192.0.2.1" not in reply.body
    assert targets.tested == []
    assert "notification target down does not answer" in caplog.text


async def test_client_that_loses_its_rights_during_the_check_stores_nothing(
    house: Any, targets: RecordingTargets
) -> None:
    class Votes(Authorizer):
        async def authorize(self, access: Access) -> Decision:
            return Decision.DENY if targets.tested else Decision.ALLOW

    object.__setattr__(house.services, "authorizers", (Votes(),))
    assert (await put(house, rule())).status == 403
    assert "notification" not in (await house.engine.bucket("bucket")).documents


async def test_skipped_validation_reaches_no_target(house: Any, targets: RecordingTargets) -> None:
    """Wire trap 124"""
    down = "arn:bleepstore:sqs::down:webhook"
    reply = await put(
        house, rule(down), rule(OTHER, event="s3:ObjectAcl:Put"), x_amz_skip_destination_validation="true"
    )
    assert reply.status == 200
    assert targets.tested == []


async def test_event_bridge_is_not_implemented(house: Any) -> None:
    reply = await put(house, "<EventBridgeConfiguration/>")
    assert reply.status == 501
    assert b"QueueConfiguration" in reply.body


async def test_misspelled_filter_is_refused(house: Any, targets: RecordingTargets) -> None:
    """If the filter were ignored, the target would receive the events of all objects."""
    more = "<Filters><S3Key><FilterRule><Name>prefix</Name><Value>a</Value></FilterRule></S3Key></Filters>"
    assert (await put(house, rule(more=more))).status == 400


@pytest.mark.parametrize(
    ("rules", "message"),
    [
        ([rule(event=f"s3:ObjectCreated:{n}") for n in range(101)], "at most 100"),
        ([rule(more=f"<Id>{'i' * 256}</Id>")], "longer than 255 characters"),
        ([rule().replace("<Event>s3:ObjectCreated:*</Event>", "")], "MalformedXML"),
        (
            [
                rule(
                    more="<Filter><S3Key><FilterRule><Name>prefix</Name><Value>"
                    + "ü" * 513
                    + "</Value></FilterRule></S3Key></Filter>"
                )
            ],
            "1024 bytes",
        ),
    ],
    ids=["rules", "id", "no event", "filter"],
)
async def test_configuration_beyond_a_limit_is_refused(
    house: Any, targets: RecordingTargets, rules: list[str], message: str
) -> None:
    reply = await put(house, *rules)
    assert reply.status == 400
    assert message in reply.body.decode()


async def test_event_names_are_those_of_the_api() -> None:
    model = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")
    of_minio = {name for name in EVENTS if name.startswith("s3:ObjectAccessed:")}
    assert set(model.shape_for("Event").enum) == (EVENTS | UPLOAD_EVENTS) - of_minio


def read_rules(document: bytes):
    return rules_of(xml.read(NotificationConfiguration, document))
