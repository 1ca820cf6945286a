"""Restores missing copies and deletes surplus ones, in the background.

``repair_round`` brings this node's files to the right state. ``healing`` replaces the copies of dead members.
"""
