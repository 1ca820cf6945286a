"""The work that the backup commands of storage backends need from the core."""
