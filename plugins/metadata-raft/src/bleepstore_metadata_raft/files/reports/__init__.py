"""The state of the copies, for ``status`` and for the health check ``ready?files=true``."""
