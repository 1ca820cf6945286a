"""Makes one backup at a target. Begin with ``run``."""
