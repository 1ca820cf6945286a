"""Starts a node: founds or joins a store, and recovers from a damaged database or log."""
