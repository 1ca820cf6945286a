"""Keeps the reports of a built-in task apart from those of a third party's task with the same name."""

from contextvars import ContextVar

SUFFIX = " (built-in)"
running_task: ContextVar[str] = ContextVar("running_task", default="")
"""The name under which the current background task runs."""


def reported_name(name: str) -> str:
    """The code of a task reports under its usual name, even if the task runs with the suffix."""
    renamed = name + SUFFIX
    return renamed if running_task.get() == renamed else name
