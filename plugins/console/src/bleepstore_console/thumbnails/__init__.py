"""Thumbnails of pictures, for the grid of a folder."""
