"""Reads and writes the headers that several operations share, with one module for each subject."""
