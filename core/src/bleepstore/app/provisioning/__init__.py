"""Applies the buckets, users, groups, policies and quotas of the configuration at each start."""
