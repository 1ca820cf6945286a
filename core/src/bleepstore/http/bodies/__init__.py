"""Receives the bodies of requests, decodes aws-chunked and forms, and verifies digests."""
