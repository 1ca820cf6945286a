"""Lists and searches the keys and versions of a bucket."""
