"""The editor indents only texts whose indentation takes little time and memory."""

import pytest
from bleepstore_console.policies import examples
from bleepstore_console.policies.policy_text import for_editing, for_saving

DEEP = '{"Id":' + "[" * 500 + "0," * 9000 + "0" + "]" * 500 + "}"
LONG = '{"Id":[' + "{}, " * 100_000 + "0]}"


@pytest.mark.parametrize("text", [DEEP, LONG], ids=["deep", "long"])
def test_costly_text_is_passed_on_unchanged(text):
    assert len(for_editing(text)) == len(text)
    assert len(for_saving(text)) == len(text)


@pytest.mark.parametrize(
    ("text", "cause"), [(DEEP, "nested too deeply"), (LONG, "much longer")], ids=["deep", "long"]
)
def test_example_is_not_added_to_costly_text(text, cause):
    with pytest.raises(ValueError, match=cause):
        examples.with_example(text, examples.FOR_BUCKETS["public"], "lake")
