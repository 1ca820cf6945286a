"""Clients that send requests exactly as a test writes them."""
