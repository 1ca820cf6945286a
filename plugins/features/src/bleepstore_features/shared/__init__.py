"""Code that several features use. It is not a plugin, and it imports no feature."""
