"""No text makes a regular expression, or other code that matches a client's text, take more than linear time.

New regular expressions are found in the source. If one fails, rewrite it. List it here only if no client can
choose its text, or if it is built while the server runs.
"""

import re
import signal
from contextlib import suppress

import pytest
from bleepstore.client.s3 import _unicode
from bleepstore.http.wildcards import Wildcard
from bleepstore.metadata.search import key_matcher
from bleepstore.metadata.word_search import read_words
from bleepstore.s3.headers.cors_headers import Patterns
from bleepstore_backend_files.exclusion import Exclusion, compiled
from bleepstore_select.formats.csv_quotes import QuoteCheck
from bleepstore_select.query_error import QueryError
from bleepstore_select.select_request import Serialization
from bleepstore_select.sql.tokens import Cursor

from tests.protocol.patterns.slow_texts import LONG, interrupt, is_slow, slow_text
from tests.protocol.patterns.source_patterns import modules_with_patterns, patterns_of, sources

WITHOUT_CLIENT_TEXT = (
    # Settings, arguments and files of the operator.
    "bleepstore.config.",
    "bleepstore.settings.",
    "bleepstore.objects.encryption.root_keys:_NAME",
    "bleepstore_backup.saving.destination:REMOTE",
    "bleepstore_minio_compat.start.",
    # Our own messages and pages, and the helpers for tests.
    "bleepstore.monitoring.backup_targets:take_over_remedy",
    "bleepstore_console.manual.manual_pages:parse",
    "bleepstore_testing.kits.",
    "bleepstore_testing.server.",
)
BUILT_AT_RUN_TIME = {
    # Tests below have these.
    "bleepstore.http.wildcards:end",
    "bleepstore.http.wildcards:_compiled",
    "bleepstore.metadata.search:key_matcher",
    "bleepstore_backend_files.exclusion:__init__",
    "bleepstore_backend_files.exclusion:compiled",
    "bleepstore_select.formats.csv_quotes:__init__",
    # Literal text, and at most one repetition that cannot pass the start of another match.
    "bleepstore_console.field_values:(_CHARACTER, _SEQUENCE)",
    "bleepstore_console.policies.policy_text:_element",
    "bleepstore_console.signing_in.session_cookie:tokens",
    "bleepstore_features.notifications.targets:_replace",
    "bleepstore_select.formats.csv_table:_lines",
    "bleepstore_transfer.bucket_settings:renamed",
    # Matched only at the start of a text, and no two repetitions can read the same characters.
    "bleepstore.admin.routes:_admin_route",
    "bleepstore.s3.control:_job_row",
    "bleepstore_console.policies.explanations:_deciding_line",
    "bleepstore_features.jobs.operations.calls:_row",
    "bleepstore_minio_compat.admin.admin_api:_not_implemented",
    # A test's own pattern, in the process of that test.
    "bleepstore_testing.mock.s3_mock:_protection_of",
}
STARS = "*a*a*a*a*b*"


@pytest.fixture(autouse=True)
def interruption():
    previous = signal.signal(signal.SIGVTALRM, interrupt)
    yield
    signal.signal(signal.SIGVTALRM, previous)


def test_patterns_in_the_source_take_linear_time():
    slow = {}
    built_at_run_time = set()
    for module in modules_with_patterns():
        for call in patterns_of(module):
            name = f"{module}:{call.name}"
            if name.startswith(WITHOUT_CLIENT_TEXT):
                continue
            if call.pattern is None:
                built_at_run_time.add(name)
                continue
            for method in call.methods:
                if text := slow_text(call.pattern, method):
                    slow[name] = text
    assert not slow, list(slow.items())
    assert built_at_run_time == BUILT_AT_RUN_TIME


def test_no_module_hides_its_patterns_by_another_import():
    for module, text in sources().items():
        assert "from re import" not in text, module
        assert "import re as" not in text, module


@pytest.mark.parametrize(
    ("pattern", "method"),
    [
        (r"(a+)+b", "match"),
        (r"id=\d+\.?\d*", "fullmatch"),
        (r"\s+$", "sub"),
        (rb"<!--.*?-->", "search"),
        (r"(?i)(?:&|aws)[\w-]{0,300}?(?:signature|token|credential)=", "sub"),
    ],
)
def test_search_finds_a_slow_text_for_a_known_mistake(pattern, method):
    assert slow_text(re.compile(pattern), method)


def read_sql(text):
    with suppress(QueryError):
        Cursor(text)


@pytest.mark.parametrize(
    ("function", "repeated"),
    [
        pytest.param(Wildcard(STARS).matches, "a", id="policy"),
        pytest.param(Wildcard("*a?a" * 40 + "*b*").matches, "a", id="policy with many pieces"),
        pytest.param(Wildcard("*" + "a" * 2000 + "b*").matches, "a", id="policy with a long piece"),
        pytest.param(Patterns(["a*b", "aa*b"]).match, "a", id="CORS"),
        pytest.param(read_words(STARS)[0].is_in, "a", id="search for words"),
        pytest.param(key_matcher("aaab"), "a", id="search for a text"),
        pytest.param(Exclusion([STARS]).may_match, "a", id="excluded name"),
        pytest.param(Exclusion([STARS]).is_ordinary, "a", id="ordinary name"),
        pytest.param(compiled(STARS).match, "a", id="one excluded name"),
        pytest.param(read_sql, "/* ", id="SQL comments without an end"),
        pytest.param(_unicode, "=?a?q?x", id="encoded words without an end"),
    ],
)
def test_matching_function_takes_linear_time(function, repeated):
    assert not is_slow(function, repeated * (LONG // len(repeated)))


@pytest.mark.parametrize("escape", ['"', "\\"])
@pytest.mark.parametrize("repeated", [b'"', b'"a",', b'a"', b'\\"', b'"a\n', b" "])
def test_check_of_csv_quotes_takes_linear_time(escape, repeated):
    check = QuoteCheck(Serialization("CSV", escape=escape, quoted_delimiters=True))

    def read(text):
        check.is_simple(text)
        with suppress(QueryError):
            check.ends_inside(text, begins_inside=False)

    for start in (b"", b'"', b'""'):
        assert not is_slow(read, start + repeated * (LONG // len(repeated)) + b"x")
