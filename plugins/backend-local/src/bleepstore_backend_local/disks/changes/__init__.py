"""Adds disks to a store, and removes them from it."""
