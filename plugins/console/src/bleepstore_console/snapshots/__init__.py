"""The snapshots and forks of a bucket."""
