"""Reports the processes that tests start.

``sys.addaudithook`` would also report each call of ``id``, ``open`` and ``sys._getframe``, and so slow
down all tests.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any


def add_hook(hook: Callable[[str, tuple[Any, ...]], None]) -> None:
    """Call ``hook`` for each audit event that Python code raises, such as ``subprocess.Popen``."""
    audit = sys.audit

    def audit_with_hook(event: str, *arguments: Any) -> None:
        hook(event, arguments)
        audit(event, *arguments)

    sys.audit = audit_with_hook
