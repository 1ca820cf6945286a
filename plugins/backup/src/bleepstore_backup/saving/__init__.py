"""The steps of ``bleepstore backup`` to a plain folder: check the destination, copy, and prevent losses."""
