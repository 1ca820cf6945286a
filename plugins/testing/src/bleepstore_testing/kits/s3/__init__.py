"""The conformance kit for S3 servers. It tests with boto3 whether a server behaves as clients expect.

``bleepstore conformance --endpoint URL`` runs all tests and prints a table.
To run them in your own test suite, create a ``conftest.py`` with ::

    import pytest

    pytest.register_assert_rewrite("bleepstore.testing.s3")

    from bleepstore.testing.s3.fixtures import *
    from bleepstore.testing.s3.target import Account, Target

    @pytest.fixture(scope="session")
    def target():
        return Target("http://127.0.0.1:8333", Account("access-key", "secret-key"))

and a ``test_AREA.py`` for each area, with ::

    from bleepstore.testing.s3.areas.listing import *

Each test creates its own buckets, removes them, and names the source of the rule that it checks.
The extra ``conformance`` of ``bleepstore-core`` installs pytest and boto3. The server imports neither.
"""
