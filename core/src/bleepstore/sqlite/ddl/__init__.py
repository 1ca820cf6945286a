"""The statements that create the tables: those of every store, of features and of checksums."""
