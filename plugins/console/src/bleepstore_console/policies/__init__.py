"""Policies of users, groups and buckets: their list, the editor, and explanations of requests."""
