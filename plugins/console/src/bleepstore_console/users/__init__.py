"""Users, their rights and their keys."""
