"""The tests that need a running server, and the code that all tests share. README.md describes the tree."""
