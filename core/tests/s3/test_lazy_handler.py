"""Handlers that are imported by their first request."""

import inspect

import pytest
from bleepstore.s3.router import LazyHandler
from bleepstore.s3.table import ROWS


def test_each_lazy_handler_is_an_async_function_of_an_exchange():
    handlers = [row.handler.load() for row in ROWS if isinstance(row.handler, LazyHandler)]
    assert len(handlers) > 30
    for handler in handlers:
        assert inspect.iscoroutinefunction(handler)
        assert list(inspect.signature(handler).parameters) == ["x"]


@pytest.mark.parametrize("name", ["GetObject", "HeadObject", "PutObject"])
def test_frequent_operations_call_their_handler_directly(name):
    assert inspect.iscoroutinefunction(next(row.handler for row in ROWS if row.name == name))
