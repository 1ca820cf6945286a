"""The calls of the admin API for tests."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json
from bleepstore.app.feature import lazy

NOT_FOR_TESTS = (
    "This call is available only on a test server: start it with bleepstore serve DIR --for-tests."
)


def _only_for_tests(spec: CallSpec) -> CallSpec:
    async def handler(call: Call) -> Json:
        if not call.services.settings.server.for_tests:
            raise AdminError("NotImplemented", NOT_FOR_TESTS)
        return await spec.handler(call)

    return replace(spec, handler=handler)


_FAULT_CALLS = "bleepstore_testing.rehearsal.faults.fault_calls"
_ROLE_CALLS = "bleepstore_testing.rehearsal.roles.role_calls"
_FAULT_MEMBERS = (
    *("operation", "bucket", "key", "user", "times", "skip", "share", "seed", "error", "message", "when"),
    *("disconnect", "truncate", "stall", "corrupt", "delay", "bandwidth", "page_size", "hold"),
)
_SPECS: tuple[CallSpec, ...] = (
    CallSpec(
        name="CreateFault",
        method="POST",
        path="/rehearsal/faults",
        handler=lazy(f"{_FAULT_CALLS}.create_fault"),
        optional=_FAULT_MEMBERS,
    ),
    CallSpec(
        name="ListFaults", method="GET", path="/rehearsal/faults", handler=lazy(f"{_FAULT_CALLS}.list_faults")
    ),
    CallSpec(
        name="GetFault",
        method="GET",
        path="/rehearsal/faults/{id}",
        handler=lazy(f"{_FAULT_CALLS}.get_fault"),
        query=("waiting", "wait"),
    ),
    CallSpec(
        name="ReleaseFault",
        method="POST",
        path="/rehearsal/faults/{id}/release",
        handler=lazy(f"{_FAULT_CALLS}.release_fault"),
    ),
    CallSpec(
        name="DeleteFault",
        method="DELETE",
        path="/rehearsal/faults/{id}",
        handler=lazy(f"{_FAULT_CALLS}.delete_fault"),
    ),
    CallSpec(
        name="CreateTestRole",
        method="POST",
        path="/rehearsal/roles",
        handler=lazy(f"{_ROLE_CALLS}.create_role"),
        optional=("policies", "context"),
    ),
    CallSpec(
        name="GetTestRole",
        method="GET",
        path="/rehearsal/roles/{id}",
        handler=lazy(f"{_ROLE_CALLS}.get_role"),
    ),
    CallSpec(
        name="DeleteTestRole",
        method="DELETE",
        path="/rehearsal/roles/{id}",
        handler=lazy(f"{_ROLE_CALLS}.delete_role"),
    ),
    CallSpec(
        name="ResetRehearsal",
        method="POST",
        path="/rehearsal/reset",
        handler=lazy(f"{_FAULT_CALLS}.reset_rehearsal"),
    ),
    CallSpec(
        name="SetLeniency",
        method="PUT",
        path="/rehearsal/leniency",
        handler=lazy("bleepstore_testing.rehearsal.leniency.set_leniency"),
        content=("lenient",),
    ),
    CallSpec(
        name="AgeBucket",
        method="POST",
        path="/buckets/{bucket}/age",
        handler=lazy("bleepstore_testing.rehearsal.age_call.age_bucket"),
        optional=("days", "hours", "minutes", "seconds"),
    ),
    CallSpec(
        name="ListRecordedRequests",
        method="GET",
        path="/rehearsal/requests",
        handler=lazy("bleepstore_testing.rehearsal.request_log_calls.list_recorded_requests"),
        query=("after", "operation", "bucket", "key", "user", "status", "limit"),
    ),
)
CALLS = tuple(map(_only_for_tests, _SPECS))
