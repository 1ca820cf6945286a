"""An upload becomes an ordinary file."""

from pathlib import Path

from tests.support.server import ServerProcess


def test_put_creates_file_and_delete_removes_it(server: ServerProcess, folder: Path) -> None:
    server.s3.put_object(Bucket=folder.name, Key="a/b.txt", Body=b"hello")
    assert (folder / "a/b.txt").read_bytes() == b"hello"
    server.s3.delete_object(Bucket=folder.name, Key="a/b.txt")
    assert not (folder / "a/b.txt").exists()
