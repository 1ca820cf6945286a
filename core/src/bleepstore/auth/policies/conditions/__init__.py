"""The ``Condition`` element of policies: its keys, operators and variables."""
