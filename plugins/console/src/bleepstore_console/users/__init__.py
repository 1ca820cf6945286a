"""Users, their permissions and their keys.

On these pages, a *permission* is a named one such as ``read-only``, a policy, or a membership in a group.
Routes and form fields have the published name ``rights``.
"""
