"""Keeps all access inside the right folder, despite links, missing mounts and other users or servers."""
