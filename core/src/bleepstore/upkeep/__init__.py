"""Background work that every store needs, and the listings and rules that the tasks of plugins share."""
