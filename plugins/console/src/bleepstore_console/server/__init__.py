"""Pages about the whole server, for administrators."""
