"""Imports the server of uvicorn without its command line.

The ``__init__`` of the package imports the command line, and so click and multiprocessing. Without them a
worker needs 1.7 MB less, and stays below 50 MB after a health check. The ``__init__`` still runs as soon as
code uses one of its names, such as ``uvicorn.run``. ``logging.config`` is postponed in the same way, because
uvicorn imports it although the server gives it no configuration of logs.
"""

from __future__ import annotations

import sys

from bleepstore.optional.postponed_imports import postpone_init

__all__ = ["Config", "Server"]

postpone_init("uvicorn")
postpone_init("logging.config")
vars(sys.modules["logging"])["config"] = sys.modules["logging.config"]

from uvicorn.config import Config  # noqa: E402 - after the package is prepared
from uvicorn.server import Server  # noqa: E402 - after the package is prepared

vars(sys.modules["uvicorn"])["Config"] = Config  # uvicorn.lifespan imports it from the package
