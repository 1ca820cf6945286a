"""Collects finished requests in batches, and writes a log line for each."""
