"""The problems of a writable folder that scans do not find."""

from __future__ import annotations

import contextlib
import os

from bleepstore.problems import Problem
from bleepstore.storage import NotMounted, ReadOnly

from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import readable
from bleepstore_backend_files.safe_access.draft_folders import NotPrivate, opened_drafts


def find(folder: Folder) -> list[Problem]:
    """Find the problems of a served folder. This call blocks."""
    try:
        folder.mounts.require()
        folder.mounts.hold_lock(again=True)
        places = folder.draft_places()
    except ReadOnly as fault:
        text = f"All writes fail with 403: {fault}."
        remedy = "Stop one of the two servers, or start it with --read-only."
        return [Problem(kind="folder-in-use", severity="critical", text=text, remedy=remedy)]
    except (NotMounted, OSError):  # a scan reports it
        return []
    if _is_mounted_read_only(folder, places):
        text = f"All writes fail with 403: {folder.root} is mounted read-only."
        remedy = "Mount it writable, or start the server with --read-only. A disk error can also cause this."
        return [Problem(kind="folder-read-only", severity="warning", text=text, remedy=remedy)]
    problems = []
    for place in places:
        try:
            with contextlib.suppress(OSError, NotMounted):
                folder.mounts.require_inner(place.split("/"))
                with opened_drafts(folder.root, place.split("/")):
                    pass
        except NotPrivate as fault:
            problems.append(
                Problem(
                    kind="drafts-not-private",
                    subject=readable(place),
                    severity="critical",
                    text=f"{fault.cause}. Uploads to that folder fail with 403.",
                    remedy=fault.remedy,
                )
            )
    return problems


def _is_mounted_read_only(folder: Folder, places: list[str]) -> bool:
    # The user may have chosen to mount only some folders writable.
    try:
        paths = (folder.root.path, *(folder.root / place for place in places))
        return all(os.statvfs(path).f_flag & os.ST_RDONLY for path in paths)
    except OSError:  # a scan reports it
        return False
