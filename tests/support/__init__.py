"""Code that several suites share: the server, waiting, emulators, and the rules of runs."""
