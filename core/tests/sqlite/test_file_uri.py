"""The URIs with which databases are opened."""

from pathlib import Path

import pytest
from bleepstore.sqlite.file_uri import file_uri


@pytest.mark.parametrize("name", ["data/metadata.db", "/a b/c?mode=ro#d%20.db", "/ü/\udcff.db"], ids=ascii)
def test_uri_is_that_of_pathlib(name):
    assert file_uri(Path(name)) == Path(name).absolute().as_uri()
