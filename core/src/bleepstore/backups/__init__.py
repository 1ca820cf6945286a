"""The parts of ``backup`` and ``restore`` that need the core. The commands are in the local backend."""
