"""The manual, for visitors who have no copy of the repository."""
