"""The calls of the admin API for tests."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json

NOT_FOR_TESTS = "Only a server for tests has this call: start it with bleepstore serve DIR --for-tests."


def _only_for_tests(spec: CallSpec) -> CallSpec:
    async def handler(call: Call) -> Json:
        if not call.services.settings.server.for_tests:
            raise AdminError("NotImplemented", NOT_FOR_TESTS)
        return await spec.handler(call)

    return replace(spec, handler=handler)


_SPECS: tuple[CallSpec, ...] = ()
CALLS = tuple(map(_only_for_tests, _SPECS))
