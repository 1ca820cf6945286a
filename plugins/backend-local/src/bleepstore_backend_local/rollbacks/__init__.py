"""Notices a disk that has returned to an older state, and finds its lost files. Begin with ``disk_watch``."""
