"""Counts requests, and serves the metrics for Prometheus."""
