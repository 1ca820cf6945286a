"""Buckets and keys on the command line: ``BUCKET``, ``BUCKET/KEY`` or ``s3://BUCKET/KEY``.

A command that can work on a part of a bucket has an argument of the type :func:`address`. Other commands use
:func:`whole_bucket`, so that a prefix is never taken for the whole bucket. Keys are literal text: nothing is
decoded, and no slash is removed.
"""

from __future__ import annotations

from argparse import ArgumentTypeError, Namespace
from typing import NamedTuple

from bleepstore.terminal import CommandFailed

SCHEME = "s3://"


class Address(NamedTuple):
    bucket: str
    key: str
    """A key or a prefix. ``""``: the whole bucket."""

    def __str__(self) -> str:
        return SCHEME + self.bucket + (f"/{self.key}" if self.key else "")

    @property
    def bucket_arn(self) -> str:
        return f"arn:aws:s3:::{self.bucket}"

    def of_object(self) -> Address:
        """Return this address if it has a key. Raises CommandFailed otherwise."""
        if not self.key:
            raise CommandFailed(f"{self}: expected s3://BUCKET/KEY")
        return self

    def with_key(self, key: str | None, argument: str = "--prefix") -> Address:
        """The address with the key or prefix of another argument. Raises CommandFailed if both have one."""
        if self.key and key and key != self.key:
            raise CommandFailed(f"{self} and {argument} {key}: specify only one of them")
        return Address(self.bucket, self.key or key or "")


def split_address(text: str) -> Address:
    """Split an address into bucket and key without any check, so the bucket can be empty."""
    bucket, _, key = text.removeprefix(SCHEME).partition("/")
    return Address(bucket, key)


def address(text: str) -> Address:
    """The type of an argument. It refuses other URLs and obvious local paths with ArgumentTypeError."""
    parsed = split_address(text)
    if parsed.bucket in ("", ".", "..") or parsed.bucket.endswith(":"):
        raise ArgumentTypeError(f"{text!r} does not begin with BUCKET or s3://BUCKET")
    return parsed


def whole_bucket(text: str) -> str:
    """The type of an argument that cannot have a prefix. Raises ArgumentTypeError."""
    bucket, prefix = address(text)
    if prefix:
        raise ArgumentTypeError(f"only a whole bucket is allowed here: use {bucket} without {prefix!r}")
    return bucket


def merge_prefixes(options: Namespace) -> None:
    """Reduce the addresses of a repeatable ``--bucket`` to names, and move their prefix to ``--prefix``.

    Raises CommandFailed if the buckets have different prefixes.
    """
    addresses: list[Address] = options.bucket
    prefixes = {named.with_key(options.prefix).key for named in addresses}
    if len(prefixes) > 1:
        raise CommandFailed(
            "--bucket: all buckets need the same prefix; run the command once for each prefix"
        )
    options.bucket = [named.bucket for named in addresses]
    options.prefix = next(iter(prefixes), options.prefix)
