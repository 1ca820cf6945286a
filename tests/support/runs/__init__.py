"""The rules of runs: levels, the environment, seeds, reports, and failed and skipped tests."""
