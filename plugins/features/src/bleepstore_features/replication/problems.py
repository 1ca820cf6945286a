"""The problems of replication. They are read from the metadata, by the node that sends."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from bleepstore.exchange import Services
from bleepstore.metadata.replication import FAILED, REFUSING, WORKING, ReplicationReads, TargetState
from bleepstore.monitoring.failing_work import FailingWork, account_name, by_account, examples
from bleepstore.problems import Problem
from bleepstore.turns import in_turns

from bleepstore_features.replication import TARGET_FAILING
from bleepstore_features.replication.refill_record import read_refill
from bleepstore_features.replication.settings import replication_settings


async def replication_problems(services: Services, reads: ReplicationReads) -> Sequence[Problem]:
    """The problems that are shown at once. Targets that do not work are reported to :class:`FailingWork`."""
    metadata = services.metadata
    configured = replication_settings(services.settings).targets
    # Each entry begins with the owner of the bucket.
    orphaned = list[tuple[str, str]]()
    failed = list[tuple[str, str]]()
    filling = list[tuple[str, str]]()
    failing = list[tuple[str, TargetState]]()
    async for target in in_turns(await reads.targets()):
        bucket = await metadata.bucket(target.bucket_name)
        if bucket is None:
            continue
        if target.target not in configured and await metadata.bucket(target.target) is None:
            orphaned.append((bucket.owner, _name(target)))
            continue
        refill = await read_refill(services, target)
        if refill is not None:
            error = f", which cannot be compared: {refill.error}" if refill.error else ""
            filling.append((bucket.owner, _name(target) + error))
        if target.state != WORKING:
            failing.append((bucket.owner, target))
        if target.has_work and target.state != REFUSING:
            case = await _failed_version(reads, target)
            if case:
                failed.append((bucket.owner, case))
    await FailingWork.of(services).set_all(TARGET_FAILING, _failing_targets(services, failing))
    return [
        *by_account(services, orphaned, _without_target),
        *by_account(services, failed, _failed),
        *by_account(services, filling, _filling),
    ]


def record_unsupported(services: Services, owner: str) -> None:
    """Record the problem that a version with SSE-C cannot be copied.

    It is a loss, because nothing repairs it. The text is the same for all versions of an account.
    """
    account = account_name(services, owner)
    services.problems.record(
        Problem(
            kind="replication-skipped",
            subject=account,
            severity="warning",
            text=f"Objects in account {account} are not replicated, because they use SSE-C.",
            remedy="`bleepstore replication check BUCKET` lists them. Store them with a different encryption "
            "type if they need a copy. Then run `bleepstore status --acknowledge replication-skipped`.",
            is_loss=True,
        )
    )


def record_incomplete(services: Services, target: str) -> None:
    """Record the problem that the configured target with this name lacks copies."""
    services.problems.record(
        Problem(
            kind="replica-incomplete",
            subject=target,
            severity="warning",
            text=f"The replication target {target} is missing copies. They are not resent because the server "
            "cannot read the copies or the target's lifecycle rules, which may have deleted them on purpose.",
            remedy=f"`bleepstore replication check BUCKET --target {target} --repair` sends them. Grant the "
            "target's credentials s3:GetLifecycleConfiguration. Then run `bleepstore status --acknowledge "
            "replica-incomplete`.",
            is_loss=True,
        )
    )


def _name(target: TargetState) -> str:
    return f"{target.bucket_name} to {target.target}"


async def _failed_version(reads: ReplicationReads, target: TargetState) -> str:
    """One version as an example, or ``""``. Counting them would read the whole queue."""
    place = target.bucket, target.target
    for key in await reads.queued_keys(*place, FAILED, after="", limit=1):
        for queued in await reads.queued_versions(*place, key, state=FAILED, limit=1):
            for standing in (await reads.standings(*place, [(key, queued.seq)])).values():
                return f"{_name(target)}, such as {key[:100]!r}: {standing.error}"
    return ""


def _failing_targets(services: Services, failing: Sequence[tuple[str, TargetState]]) -> list[Problem]:
    """One problem for each configured target, and one for each account with targets on this server."""
    configured = replication_settings(services.settings).targets
    remote = dict[str, list[str]]()
    local = []
    now = services.clock()
    since: dict[str, int] = {}
    for owner, target in failing:
        case = f"{_name(target)} is {target.state}: {target.error}"
        if target.target in configured:
            subject = target.target
            remote.setdefault(subject, []).append(case)
        else:
            local.append((owner, case))
            subject = f"{account_name(services, owner)}/*"
        since[subject] = min(since.get(subject, now), target.error_at or now)
    problems = [_failing(name, examples(cases)) for name, cases in remote.items()]
    problems += by_account(services, local, lambda account, cases: _failing(f"{account}/*", cases))
    return [replace(problem, since=since.get(problem.subject, 0)) for problem in problems]


def _failing(subject: str, cases: str) -> Problem:
    return Problem(
        kind=TARGET_FAILING,
        subject=subject,
        severity="warning",
        text=f"New versions are not being copied because replication from {cases}.",
        remedy="Fix the target or its settings. The server then resumes automatically within "
        "replication.retry_interval. `bleepstore replication status` shows all rules.",
    )


def _without_target(account: str, cases: str) -> Problem:
    return Problem(
        kind="replication-rule-without-target",
        subject=account,
        severity="warning",
        text=f"Replication rules refer to a target that is neither configured nor a bucket: {cases}.",
        remedy="Add the target to replication.targets and restart the server, create the bucket with "
        "versioning, or remove the rules with `aws s3api delete-bucket-replication`.",
    )


def _filling(account: str, cases: str) -> Problem:
    return Problem(
        kind="replica-filling",
        subject=account,
        severity="warning",
        text="Replication targets have lost copies, for example after a restore, and are being refilled: "
        f"{cases}.",
        remedy="Wait. `bleepstore replication status` shows how many versions are pending.",
    )


def _failed(account: str, cases: str) -> Problem:
    bucket = cases.partition(" ")[0]  # each case begins with its bucket
    return Problem(
        kind="replication-failed",
        subject=account,
        severity="warning",
        text=f"Some versions failed to replicate and have no copy: {cases}.",
        remedy=f"Fix the cause, then run `bleepstore replication check {bucket} --repair`, which lists the "
        "versions and sends them again. If a target can never store them, exclude them from the rule.",
    )
