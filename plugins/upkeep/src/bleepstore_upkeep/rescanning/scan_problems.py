"""The problems that scans find.

Names that cannot be served are no problem: most folders have a ``README`` or a ``.git``, and the store would
never be safe.
"""

from __future__ import annotations

import sys

from bleepstore.monitoring.client_text import quoted
from bleepstore.monitoring.exclusion_advice import MACOS_PRIVACY, how_to_exclude
from bleepstore.monitoring.failing_work import MAX_EXAMPLES, one_line
from bleepstore.problems import Problem

from bleepstore_upkeep.rescanning.scan_round import Round

SYSTEM_NAMES = (".", "@", "#", "$", "lost+found/")
"""Beginnings of the names that programs create, such as ``.git``, ``@eaDir`` and ``#recycle``."""


def cases(ended: Round, kind: str) -> list[str]:
    """The first findings of a kind, each with its cause. Names of the user come before system names."""
    ordered = sorted(ended.skipped[kind], key=lambda skipped: skipped.path.startswith(SYSTEM_NAMES))
    return [f"{quoted(one_line(skipped.path)) or '/'}: {one_line(skipped.cause)}" for skipped in ordered]


def first_scan(place: str, progress: str) -> Problem:
    return Problem(
        kind="first-scan",
        severity="warning",
        text=f"The first scan of {place} has found {progress}. Until it finishes, the server is not ready, "
        "and listings return 503.",
        remedy="Wait. After a restart, the scan does not read these files again.",
    )


def stalled(path: str) -> Problem:
    return Problem(
        kind="scan-stalled",
        severity="warning",
        text=f"The scan is making no progress in {path}, so listings do not show changes made by other "
        "programs.",
        remedy="Check that its drives and network mounts are responding.",
    )


def of_round(place: str, ended: Round, only_bucket: str | None) -> list[Problem]:
    problems = [
        Problem(
            kind="folder-not-mounted",
            subject=one_line(skipped.path).removesuffix("/"),
            severity="critical",
            text=f"{one_line(skipped.cause)}. Requests for its files return 503, and their metadata is kept.",
            remedy=_mount_remedy(skipped.path.partition("/")[0]),
        )
        for skipped in ended.skipped["unmounted"]
    ]
    if count := ended.counts["unreadable"]:
        more = f"; and {count - MAX_EXAMPLES:,} more" if count > MAX_EXAMPLES else ""
        problems.append(
            Problem(
                kind="files-unreadable",
                severity="warning",
                text=f"The server cannot read everything in {place}, so downloads fail and listings can be "
                f"incomplete: {'; '.join(cases(ended, 'unreadable')[:MAX_EXAMPLES])}{more}.",
                remedy=_unreadable_remedy(ended, only_bucket),
            )
        )
    return problems


def _unreadable_remedy(ended: Round, only_bucket: str | None) -> str:
    sentences = []
    paths = [skipped.path for skipped in ended.skipped["unreadable"]]
    if advice := how_to_exclude(paths, only_bucket, ended.buckets, total=ended.counts["unreadable"]):
        sentences.append(f"To exclude them, {advice}.")
    else:
        sentences.append("No excluded name would hide only these paths.")
    sentences.append("To serve them, give the server's user read permission.")
    if sys.platform == "darwin":
        sentences.append(f"{MACOS_PRIVACY}.")
    sentences.append("`bleepstore rescan` lists them all.")
    return " ".join(sentences)


def _mount_remedy(bucket: str) -> str:
    if not bucket:
        return (
            "Mount the folder, or start the server with its new path. If its files were removed on purpose, "
            "delete their metadata with `bleepstore rescan --fix`. If its marker was deleted, a restart "
            "prints how to create it again."
        )
    return (
        "Mount it. If its files were removed on purpose, delete their metadata with "
        f"`bleepstore rescan --fix --bucket {bucket}`."
    )
