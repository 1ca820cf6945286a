"""How many workers a server has, how long they may take to exit, and the delays before they are restarted.

Orchestrators kill a container 30 s after SIGTERM. So every worker has an exit timeout, and its parent kills
it a second later.
"""

from __future__ import annotations

WORKER_EXIT_TIMEOUT = 2.0
"""Seconds after ``server.shutdown_grace`` until a worker exits, even if something still runs in it."""
WORKER_KILL_TIMEOUT = 3.0
"""Seconds after ``server.shutdown_grace`` until a worker is killed by its parent."""
SERVER_EXIT_TIMEOUT = 4.0
"""Seconds after ``server.shutdown_grace`` until the first process of the server exits."""
MAX_PROCESSES = 8
"""Maximum with ``server.workers: auto``. More processes would only wait for the metadata writer."""
MIN_RESTART_DELAY = 1.0
"""Seconds before a worker is restarted after its first failure."""
MAX_RESTART_DELAY = 60.0
"""Maximum seconds before a worker is restarted."""
