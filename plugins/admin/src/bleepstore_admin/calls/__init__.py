"""The admin calls about the server and its buckets. ``bleepstore.admin.api`` authorizes and runs them."""
