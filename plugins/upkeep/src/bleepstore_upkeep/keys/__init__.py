"""Keys for operators: the commands ``key`` and ``rekey``, and the key provider ``transit``."""
