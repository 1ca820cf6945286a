"""The commands that call a running server. ``command_table.py`` lists them."""
