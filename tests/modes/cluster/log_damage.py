"""Damage to the files of a stopped node's log server."""

from __future__ import annotations

import os
from pathlib import Path

from tests.support.cluster.cluster_nodes import Node


def log_folder(node: Node) -> Path:
    """The directory of its log server."""
    return node.directory / "data" / "metadata.db-log"


def block_sizes(node: Node) -> dict[Path, int]:
    """The files with the entries of the stream and of its Raft log, and their sizes."""
    paths = [path for path in log_folder(node).rglob("*.blk") if "_meta_" not in path.parts]
    assert paths, "the log server has no block files"
    return {path: path.stat().st_size for path in paths}


def cut_blocks(node: Node, sizes: dict[Path, int]) -> None:
    """Cut the block files to earlier sizes, as a disk does that loses synced writes."""
    for path, size in block_sizes(node).items():
        os.truncate(path, min(size, sizes.get(path, 0)))


def flip_bit(path: Path, position: int) -> None:
    """Change one bit of a file."""
    data = bytearray(path.read_bytes())
    data[position] ^= 0x10
    path.write_bytes(data)


def flip_blocks(node: Node, sizes: dict[Path, int]) -> None:
    """Change a bit in each block file, in the middle of what was appended since it had the earlier size."""
    for path, size in block_sizes(node).items():
        if size > sizes.get(path, 0):
            flip_bit(path, (size + sizes.get(path, 0)) // 2)
