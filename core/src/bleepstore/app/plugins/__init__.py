"""The plugin host: finds plugins, decides which of them gets a name, and calls their hooks."""
