"""Lets several workers and their threads use one database."""
