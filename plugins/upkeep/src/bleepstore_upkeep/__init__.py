"""The scrub, rescans and the commands for encryption keys."""
