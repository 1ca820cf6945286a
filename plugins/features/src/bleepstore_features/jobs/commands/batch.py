"""``bleepstore batch``: its actions and their common options.

An action that creates a job also confirms it and waits for it. The job changes nothing before it is
confirmed.
"""

from __future__ import annotations

import re
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Iterator
from contextlib import suppress

from bleepstore.cli.options import add_server_options
from bleepstore.client.job_requests import PRIORITY, job_request
from bleepstore.client.jobs import Task, counts, is_restored
from bleepstore.metadata.job_records import DRY_RUN, READY, RUNNABLE, SUSPENDED
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    can_ask,
    confirm,
    format_time,
    print_error,
    print_json_list,
    print_result,
    table,
)
from bleepstore.xml.job_shapes import CreateJobRequest, JobDescriptor, JobOperation

from bleepstore_features.jobs.commands import values
from bleepstore_features.jobs.commands.client import JobClient, job_client
from bleepstore_features.jobs.commands.operations import ACTIONS, question, warning
from bleepstore_features.jobs.commands.output import (
    objects,
    print_job,
    summary,
    task_name,
    wait_for,
)
from bleepstore_features.jobs.commands.selection import (
    add_selection_options,
    check_selection,
    generator_of,
    manifest_of,
    read_keys,
    send_keys,
    uploaded_manifest,
)

NEEDS_YES = "this cannot be undone: check the objects with --dry-run, and confirm with --yes"
MANAGING = {
    "list": "list jobs, newest first",
    "show": "show a job's status and its first failures",
    "wait": "wait for a job to finish",
    "confirm": "let a suspended job run, for example after a restore, and wait for it to finish",
    "cancel": "cancel a job; completed tasks are not undone",
}


def configure(parser: ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, text in ({name: action.help for name, action in ACTIONS.items()} | MANAGING).items():
        action = actions.add_parser(name, help=text, description=f"{text[0].upper()}{text[1:]}.")
        action.set_defaults(command_parser=action)
        if name in ACTIONS:
            ACTIONS[name].configure(action)
            add_selection_options(action)
            _add_job_options(action)
        elif name != "list":
            action.add_argument("job", type=_job_id, metavar="JOB", help="the job id")
        action.add_argument("--json", action="store_true", help="print JSON")
        add_server_options(action)


def _add_job_options(parser: ArgumentParser) -> None:
    parser.add_argument("--dry-run", action="store_true", help="list the objects, but change nothing")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    text = "write the result for each object under s3://BUCKET[/PREFIX]"
    parser.add_argument("--report", type=values.address, metavar="URL", help=text)
    text = f"jobs with a higher number run first (default: {PRIORITY})"
    parser.add_argument("--priority", type=int, default=PRIORITY, metavar="N", help=text)
    parser.add_argument("--no-wait", action="store_true", help="return as soon as the job has started")


def _job_id(text: str) -> str:
    if not re.fullmatch(r"[\w-]+", text, re.ASCII):
        raise ArgumentTypeError(f"{text!r} is not a job id: see `bleepstore batch list`")
    return text


def run(options: Namespace) -> int:
    """Run an action of ``bleepstore batch``.

    The exit code is FOUND if a task or the job has failed, or if the job was cancelled.
    """
    if options.action in ACTIONS:
        return _run_job(options)
    if options.action == "list":
        return _list(options)
    with job_client(options) as jobs:
        if options.action == "cancel":
            jobs.request_status(options.job, "Cancelled")
            print_job(jobs, wait_for(jobs, options.job), as_json=options.json)
            return DONE
        job = jobs.describe(options.job)
        if options.action == "confirm":
            wait_for(jobs, options.job, (SUSPENDED, *RUNNABLE))  # it may still list its objects
            jobs.request_status(options.job, READY)
        elif options.action == "wait" and is_restored(job):
            print_error(f"the job is waiting for confirmation: bleepstore batch confirm {options.job}")
        if options.action in ("confirm", "wait"):
            return _follow(jobs, options.job, as_json=options.json)
        if job.description and not options.json:
            print_result(job.description)
        return print_job(jobs, job, as_json=options.json)


def _list(options: Namespace) -> int:
    with job_client(options) as jobs:
        if options.json:
            print_json_list("jobs", ({**summary(job), "operation": job.operation} for job in jobs.jobs()))
            return DONE
        rows = [("ID", "CREATED", "STATUS", "OBJECTS", "SUCCEEDED", "FAILED", "DESCRIPTION")]
        for job in jobs.jobs():
            total, succeeded, failed = (f"{count:,}" for count in counts(job).values())
            created = format_time(job.creation_time) if job.creation_time else ""
            text = job.description or job.operation or ""
            rows.append((job.job_id or "", created, job.status or "", total, succeeded, failed, text))
    print_result(*table(rows) if rows[1:] else ["no jobs"])
    return DONE


def _run_job(options: Namespace) -> int:
    check_selection(options)
    operation = ACTIONS[options.action].operation(options)
    asked = None if options.yes or options.dry_run else question(options)
    if asked and not can_ask():  # before a job lists its objects
        raise CommandFailed(NEEDS_YES)
    if text := warning(options):
        print_error(text)
    keys = read_keys(options.keys) if options.keys else None
    with job_client(options) as jobs:
        request = _request(jobs, options, operation)
        job_id = ""
        is_confirmed = False
        try:
            try:
                job_id = jobs.create(request)
            except KeyboardInterrupt:
                job_id = jobs.create(request)  # the job may exist, and the same token returns its id
                raise
            if keys is not None:
                send_keys(jobs, job_id, options.source.bucket, keys)
            job = wait_for(jobs, job_id, ("Suspended",))
            if job.status != "Suspended":
                return print_job(jobs, job, as_json=options.json)
            if options.dry_run:
                return _print_tasks(jobs, job, as_json=options.json)
            matching = objects(counts(job)["total"])
            if not options.json:
                print_result(f"{options.action}: {matching}")
            if asked and not confirm(asked.format(matching), NEEDS_YES):
                print_error("cancelled; no object was changed")
                return FOUND
            jobs.request_status(job_id, "Ready")
            is_confirmed = True
        finally:
            if job_id and not is_confirmed:
                with suppress(CommandFailed):  # it has ended, or it fails after 30 days
                    jobs.request_status(job_id, "Cancelled")
        if not options.no_wait:
            return _follow(jobs, job_id, as_json=options.json)
        if options.json:
            print_job(jobs, jobs.describe(job_id), as_json=True)
        else:
            print_result(f"job {job_id} has started", f"to wait for it: bleepstore batch wait {job_id}")
        return DONE


def _follow(jobs: JobClient, job_id: str, *, as_json: bool) -> int:
    """Wait for the end of a job, and print its summary."""
    try:
        job = wait_for(jobs, job_id)
    except (KeyboardInterrupt, CommandFailed):
        print_error(f"the job continues on the server. To wait for it: bleepstore batch wait {job_id}")
        print_error(f"to cancel it: bleepstore batch cancel {job_id}")
        raise
    return print_job(jobs, job, as_json=as_json)


def _request(jobs: JobClient, options: Namespace, operation: JobOperation) -> CreateJobRequest:
    bucket, key = options.source or options.manifest
    manifest = None
    flag = ""
    if options.manifest:
        manifest = manifest_of(jobs, options.manifest)
        flag = "--manifest "
    elif options.keys:
        manifest = uploaded_manifest(options.source)
    description = f"{options.action} {flag}s3://{bucket}/{key}{' --keys' if options.keys else ''}"
    return job_request(
        operation,
        manifest or generator_of(options),
        f"{DRY_RUN if options.dry_run else ''}{description}",
        report=options.report,
        priority=options.priority,
    )


def _print_tasks(jobs: JobClient, job: JobDescriptor, *, as_json: bool) -> int:
    """Print the tasks of a job. The exit code is FOUND if the manifest has invalid lines."""
    invalid = 0

    def valid_tasks() -> Iterator[Task]:
        nonlocal invalid
        for task in jobs.tasks(job.job_id or ""):
            if task["message"]:
                invalid += 1
                print_error(f"manifest: {task['message']}")
            else:
                yield {name: task[name] for name in ("bucket", "key", "version_id")}

    if as_json:
        print_json_list("objects", valid_tasks())
    else:
        for task in valid_tasks():
            print_result(task_name(task))
        print_result(f"dry run: {objects(counts(job)['total'] - invalid)}, nothing was changed")
    return FOUND if invalid else DONE
