"""The words with which the import of identities reports its results."""

from __future__ import annotations

from collections.abc import Callable

from bleepstore.imports import IdentityResult

from bleepstore_minio_compat.volume.format import Problem, Reason

_REMEDIES = {
    Reason.ENCRYPTED: "set MINIO_KMS_SECRET_KEY to the value that MinIO used and import again, or create it "
    "with `mc admin`",
    Reason.INACCESSIBLE: "give this user access to the real files, and import again",
}
_OTHER_REMEDY = "restore its files and import again, or create it with `mc admin`"


class Outcomes:
    def __init__(self, report: Callable[[IdentityResult], None], *, dry_run: bool) -> None:
        self._report = report
        self._dry_run = dry_run

    def imported(self, name: str, cause: str = "", remedy: str = "") -> None:
        """Report an imported identity. If it is disabled, ``cause`` says why."""
        if cause:
            self.problem("to disable" if self._dry_run else "disabled", name, f"{cause}; {remedy}")
        else:
            self.note("identities to import" if self._dry_run else "identities imported", name)

    def here_already(self, name: str) -> None:
        self.note("identities here already", name)

    def differs(self, name: str, detail: str) -> None:
        self.problem(
            "changed", name, f"{detail}, and is not changed; to replace it, remove it and import again"
        )

    def refused(self, name: str, reason: str) -> None:
        self.problem("refused", name, reason.removesuffix("."))

    def unreadable(self, name: str, problem: Problem) -> None:
        self.problem("unreadable", name, f"{problem}; {_REMEDIES.get(problem.reason, _OTHER_REMEDY)}")

    def note(self, kind: str, name: str, detail: str = "") -> None:
        self._report(IdentityResult(kind=kind, name=name, detail=detail))

    def problem(self, kind: str, name: str, detail: str) -> None:
        self._report(IdentityResult(kind=kind, name=name, detail=detail, is_problem=True))
