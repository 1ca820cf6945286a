"""One object: its panel, its preview and its content."""
