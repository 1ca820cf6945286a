"""Sessions, and the pages that begin and end them."""
