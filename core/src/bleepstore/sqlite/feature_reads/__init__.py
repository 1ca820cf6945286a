"""The reads of features and of background tasks. ``reads.py`` offers them to the engines."""
