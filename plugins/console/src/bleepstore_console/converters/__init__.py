"""Child processes that convert the content of objects, so that no object can stop or exhaust the server."""
