"""Storage backends that keep their data in memory, one for each layout."""
