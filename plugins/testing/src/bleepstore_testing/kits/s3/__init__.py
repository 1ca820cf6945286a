"""The conformance kit for S3 servers. It tests with boto3 whether a server behaves as clients expect.

``bleepstore conformance --endpoint URL`` runs all tests and prints a table.

Each test creates its own buckets, removes them, and names the source of the rule that it checks.
The extra ``conformance`` of ``bleepstore-core`` installs pytest and boto3. The server imports neither.
"""
