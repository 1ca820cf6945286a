"""``bleepstore trace``, and the details and causes that it shares with ``admin requests``."""

import json
import signal
import subprocess
from contextlib import contextmanager

import pytest

from tests.support.commands import command
from tests.support.shell import environment


@contextmanager
def tracing(server, *options):
    """A process that writes into a pipe, from the moment at which it says that it waits."""
    line = [*command(), "trace", "--endpoint", server.url, "--config", str(server.configure()), *options]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(
        line,
        env=environment(),
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # background jobs ignore it
        **pipes,
    ) as process:
        try:
            waiting = f"bleepstore: waiting for requests to {server.url}; Ctrl-C stops\n"
            assert process.stderr.readline() == waiting
            yield process
        finally:
            process.kill()


def test_trace_writes_each_request_into_a_pipe_and_ends_with_ctrl_c(server, s3, bucket):
    with tracing(server, "--bucket", bucket, "--errors", "--json") as process:
        s3.put_object(Bucket=bucket, Key="stored")
        with pytest.raises(s3.exceptions.NoSuchKey):
            s3.get_object(Bucket=bucket, Key="missing\x1b[2J\u202e")
        line = process.stdout.readline()
        assert (line.isascii(), json.loads(line)["key"]) == (True, "missing\x1b[2J\u202e")
        process.send_signal(signal.SIGINT)
        assert (*process.communicate(), process.returncode) == ("", "", 130)


@pytest.mark.full
def test_trace_ends_without_a_further_request_if_the_pipe_is_closed(server, name):
    with tracing(server, "--bucket", name) as process:
        process.stdout.close()
        assert (process.stderr.read(), process.wait()) == ("", 0)
