"""Batch jobs: their list, a new job for a selection or a search, its progress and its failures."""
