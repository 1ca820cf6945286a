"""The S3 API: from a request to its reply.

``entry`` reads a request and writes its reply, ``pipeline`` finds the operation and authorizes the request,
and a handler answers it. ``table`` lists the operations. The file of a handler is named after its operation:

- ``listing/``: operations whose names begin with List.
- ``bucket/``: one bucket and its sub-resources (``cors``, ``policy``).
- ``object/``: objects and their sub-resources (``put``, ``copy``, ``retention``).
- ``upload/``: multipart uploads (``part``, ``complete``).
- ``unimplemented``: operations that answer 501.

``headers/`` has the headers that several operations share, and ``other_servers/`` the rules for the requests
and replicas of other servers.
"""
