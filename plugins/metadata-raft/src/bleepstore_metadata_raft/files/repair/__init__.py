"""Restores missing copies and deletes surplus ones, in the background.

A ``repair_round`` fetches the files that this node should have, and removes the others. A ``healing_pass``
replaces the copies of dead members. Each has a schedule that decides when it runs.
"""
