"""A text is cut at the first secret of a link."""

import re
import time
import timeit
from random import Random

from bleepstore_admin.request_log.link_secrets import redacted

RULE = re.compile(
    r"(?is)((?:[?&;]|%(?:25)?(?:3f|26|3b)|\\u0026|x-amz-|aws)[\w-]{0,60}?"
    r"(?:signature|token|customer-key(?:-md5)?|credential|accesskeyid))(?:=|%(?:25)?3d).*"
)
"""The direct form of the rule, which is too slow for the server."""
PARTS = (
    (
        "?",
        "&",
        ";",
        "%3F",
        "%253f",
        "%26",
        "%2526",
        "%3b",
        "%253B",
        "\\u0026",
        "X-Amz-",
        "AWS",
        "aw",
        "/",
        "",
    ),
    ("", "", "Security-", "aws", "é", "\n", ".", "token", "a" * 60, "a" * 61),
    ("Signature", "token", "customer-key", "Customer-Key-MD5", "Credential", "AccessKeyId", "Date"),
    ("=", "%3D", "%253d", "%", ""),
    ("secret", "\n", ""),
)


def test_random_links_are_cut_at_their_first_secret():
    random = Random(0)
    for _ in range(3000):
        text = "".join(random.choice(choices) for choices in PARTS * 3)
        assert redacted(text) == RULE.sub(r"\1=REDACTED", text)


def test_text_with_many_starts_of_names_costs_no_more_than_another():
    def seconds(text):
        return min(timeit.repeat(lambda: redacted(text), timer=time.thread_time, number=3, repeat=5))

    assert seconds("aws" * 1300 + "=") <= 8 * seconds("abc" * 1300 + "=")
