"""The section ``select`` of the configuration."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.settings import ByteSize, Duration, setting

MIB = 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class SelectSettings:
    """Limits of S3 Select queries."""

    memory: ByteSize = setting(ByteSize(1024 * MIB), "Maximum memory per query; at least 256MiB.")
    timeout: Duration = setting(
        Duration(300_000), "Maximum duration of a query, including the time to send its result."
    )
    record_bytes: ByteSize = setting(ByteSize(MIB), "Maximum size of a record in the object or the result.")
    queries: int = setting(
        2, "Maximum concurrent queries per worker, plus one for an account that has none running."
    )
    queue_timeout: Duration = setting(
        Duration(20_000), "How long a queued query waits before it fails with 503."
    )
    threads: int = setting(0, "Threads per query. 0: one per CPU, up to 4.")

    def __post_init__(self) -> None:
        if self.memory < 256 * MIB:
            raise ValueError("memory must be at least 256MiB")
        if not 1024 <= self.record_bytes <= self.memory // 64:
            raise ValueError("record_bytes must be between 1KiB and 1/64 of memory")
        if self.queries < 1 or self.timeout < 1 or self.threads < 0:
            raise ValueError("queries and timeout must be positive, and threads must not be negative")
