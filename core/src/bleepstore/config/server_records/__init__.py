"""The files in which a server records its address and settings for later commands."""
