"""Finds the job of a request, and authorizes the request.

Authority: https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
An account sees its own jobs, and the first account all. Users also need the action in their policies,
and change only their own jobs unless they are administrators.
"""

from __future__ import annotations

from bleepstore.access import AclRight, Decision, Permission, Scope, account_number
from bleepstore.auth.policies.decision import RefusedAccess, decide_by_policies, vote
from bleepstore.auth.refusal_reasons import keep_evidence, refuse_session
from bleepstore.auth.regions import default_region
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata.job_records import KEPT_TIME, JobReads, JobRecord
from bleepstore.s3.authorization import denied
from bleepstore.s3.error_replies import CONTROL_PATH

from bleepstore_features.jobs.creator_requests import is_creator
from bleepstore_features.jobs.errors import JobError

CHANGE_ANY_JOB = Permission(action="bleepstore:ChangeAnyJob", right=AclRight.SIGNED, on=Scope.SERVICE)
"""It is not an action of S3, so that ``s3:*`` does not include it."""


def reads_of(x: Exchange) -> JobReads:
    """The engine's reads for jobs. Raises S3Error NotImplemented if the engine has no jobs."""
    reads = x.services.metadata.jobs
    if reads is None:
        raise S3Error("NotImplemented", "The metadata engine does not support batch jobs.")
    return reads


def job_arn(x: Exchange, owner: str, job_id: str) -> str:
    """The resource that policies name."""
    return f"arn:aws:s3:{default_region(x.services.settings)}:{account_number(owner)}:job/{job_id}"


def is_expired(x: Exchange, job: JobRecord) -> bool:
    """Whether a job has expired. Expired jobs are deleted only when a new one is created."""
    return job.ended is not None and job.ended + KEPT_TIME < x.now


def _job_id(x: Exchange) -> str:
    """The id in the path ``jobs/ID/...``, or ``""``."""
    return x.raw_path.removeprefix(f"{CONTROL_PATH}jobs").removeprefix("/").partition("/")[0]


async def requested_job(x: Exchange) -> JobRecord:
    """The job in the path. Raises S3Error NotFoundException."""
    job, account = await reads_of(x).job(_job_id(x)), x.identity.account
    if job is None or account is None or not account.acts_as(job.owner) or is_expired(x, job):
        raise JobError("NotFoundException")
    return job


async def job_to_change(x: Exchange) -> JobRecord:
    """The job in the path, if the caller may change it. Raises S3Error NotFoundException, AccessDenied.

    A job runs with the permissions of its creator, which another user would borrow by confirming it.
    """
    job = await requested_job(x)
    if not is_creator(x.identity, job):
        access = Access(identity=x.identity, permission=CHANGE_ANY_JOB, exchange=x)
        if await decide_by_policies(access, job_arn(x, job.owner, job.id)) is not Decision.ALLOW:
            x.refusal = f"the job was created by someone else, and the caller lacks {CHANGE_ANY_JOB.action}"
            raise S3Error("AccessDenied", "Only the creator of a job or an administrator can change it.")
    return job


async def authorize_job_call(x: Exchange) -> None:
    """Authorize a request before its body is read. Raises S3Error AccessDenied."""
    identity = x.identity
    action = x.operation.permission.action
    access = Access(identity=identity, permission=x.operation.permission, exchange=x)
    decision = await vote(access)
    resource = "*" if identity.account is None else job_arn(x, identity.account.id, _job_id(x) or "*")
    if decision is Decision.ALLOW and identity.account is not None:
        decision = await decide_by_policies(access, resource)
    if decision is not Decision.ALLOW:
        x.refusal = access.rule or f"no policy allows {action}"
        keep_evidence(x, RefusedAccess(x.operation.permission, x.refusal, resource, is_pattern=True))
        raise denied(x)
    if action == "s3:CreateJob":
        refuse_session(identity, "create a job or add tasks")
