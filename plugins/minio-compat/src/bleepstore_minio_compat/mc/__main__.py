"""Runs one command. Health checks start it every few seconds, so only that command's module is imported."""

from __future__ import annotations

import os
import sys
from importlib import import_module

from bleepstore.interprocess import system
from bleepstore.terminal import FAILED, INTERRUPTED, print_error, print_result

from bleepstore_minio_compat.mc.invocation import COMMANDS, NOT_MINIO, parse, usage
from bleepstore_minio_compat.mc.messages import Failure, Output


def main(words: list[str]) -> int:
    """Run the command, and return the exit code: 1 after any error."""
    if reason := system.not_on_windows("mc", "use MinIO's own mc"):
        print_error(reason)
        return FAILED
    output = Output(as_json="--json" in words)
    try:
        invocation = parse(words, os.environ)
        output.as_json = "json" in invocation.options
        if "debug" in invocation.options:
            output.note("The option --debug is ignored.")
        if "help" in invocation.options:
            print_result(NOT_MINIO, "", *usage())
        elif "version" in invocation.options:
            from bleepstore import __version__

            print_result(f"mc version {__version__} (this is BleepStore, not MinIO's client)")
        else:
            module, _, function = COMMANDS[invocation.command].function.partition(".")
            getattr(import_module(f"bleepstore_minio_compat.mc.{module}"), function)(invocation, output)
    except Failure as failure:
        output.error(failure)
    except BrokenPipeError:  # as in `mc ls s3 | grep -q uploads`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    except KeyboardInterrupt:
        return INTERRUPTED
    return int(output.has_failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
