"""``mock_s3``, which sends the S3 requests of a test to a test server."""
