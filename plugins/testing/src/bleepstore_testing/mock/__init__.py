"""``mock_aws`` and ``mock_s3``, which send the S3 requests of a test to a test server."""
