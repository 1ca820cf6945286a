"""The health checks, and the entry of the admin API, which authorizes and runs the calls of plugins."""
