"""Users, their rights and their keys.

*Rights* is the word of these pages and of the option ``--rights`` for the permissions that a user or a group
is given: named ones such as ``read-only``, policies, and memberships in groups.
"""
