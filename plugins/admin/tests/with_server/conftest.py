"""These tests share one server, and each creates its own users."""

from tests.support.iam_fixtures import bucket, connect, iam, name, new_session, new_user, run, s3, server  # noqa: F401 - fixtures
