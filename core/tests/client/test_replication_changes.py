"""``client.replication`` changes one part of a configuration and keeps the others."""

import pytest
from bleepstore.client.replication import ReplicationRules
from defusedxml.ElementTree import fromstring

TAG = "<Tag><Key>k</Key><Value>v</Value></Tag>"


def rule(id, target, rest):
    destination = f"<Destination><Bucket>arn:aws:s3:::{target}</Bucket><Unknown>1</Unknown></Destination>"
    return f"<Rule><ID>{id}</ID><Status>Enabled</Status>{destination}{rest}</Rule>"


def read(*rules):
    return ReplicationRules(fromstring(f"<Root xmlns='urn:s3'><Role>mine</Role>{''.join(rules)}</Root>"))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("<Prefix>a</Prefix>", "<Prefix>b&#13;</Prefix>"),
        ("<Filter />", "<Filter><Prefix>b&#13;</Prefix></Filter>"),
        (f"<Filter>{TAG}</Filter>", f"<Filter><And>{TAG}<Prefix>b&#13;</Prefix></And></Filter>"),
    ],
)
def test_new_prefix_changes_nothing_else(before, after):
    rules = read(rule("one", "copy", before))
    rules.replace(rules.rules()[0]._replace(prefix="b\r"))
    assert rules.document() == read(rule("one", "copy", after)).document()


def test_new_target_does_not_duplicate_a_priority():
    rest = "<Priority>1</Priority><Filter />"
    rules = read(rule("one", "copy", rest), rule("two", "other", rest))
    rules.replace(rules.rules()[1]._replace(target="copy"))
    assert [element.text for element in fromstring(rules.document()).iter("Priority")] == ["1", "2"]


def test_added_rule_gets_a_free_id_and_converts_rules_without_filter():
    rules = read(rule("to-copy", "copy", "<Prefix>a</Prefix>"))
    (before,) = rules.rules()
    assert rules.add("copy", "b").id == "to-copy-2"
    assert rules.rules()[0] == before
    assert len(fromstring(rules.document()).findall("Rule/Filter/Prefix")) == 2
