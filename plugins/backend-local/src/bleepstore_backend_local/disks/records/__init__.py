"""The small files that say which disks a store has: list, marks, and the progress of drains."""
