"""Clients that listen for the events of a bucket. The contract is :mod:`bleepstore.watching`."""
