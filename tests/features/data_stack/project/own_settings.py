"""A plugin that gives the server other credentials and another region."""

import pytest


@pytest.fixture(scope="session")
def bleepstore_settings():
    return {"auth": {"access_key": "owner", "secret_key": "owner-secret"}, "server": {"region": "eu-north-1"}}
