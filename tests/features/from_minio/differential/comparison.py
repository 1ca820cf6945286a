"""Sends generated requests to both servers, and finds the smallest policies that show a difference."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from random import Random

from tests.features.from_minio.differential.compared_server import ALLOWED
from tests.features.from_minio.differential.generated_policies import BUCKETS, Policies, smaller, statements
from tests.features.from_minio.differential.generated_requests import Request, request
from tests.features.from_minio.differential.known_differences import ACCEPTED, Difference, explanation
from tests.features.from_minio.differential.policy_arrivals import AdminCalls, Refused

_CHANCES = {"user": 0.9, "second": 0.2, "group": 0.3, "key": 0.7, "root-key": 1, "session": 0.7}


@dataclass
class Comparison:
    servers: AdminCalls
    counts: Counter[str] = field(default_factory=Counter)

    def of_seed(self, seed: str, requests: int) -> Iterator[Difference]:
        """The differences for one set of policies that are not in the list of known differences."""
        random = Random(seed)
        callers = self.servers.callers
        policies = {
            name: statements(random, name) for name, chance in _CHANCES.items() if random.random() < chance
        }
        policies |= {bucket: statements(random, bucket) for bucket in BUCKETS if random.random() < 0.7}
        for text, replacement in self.servers.avoided.items():
            policies = json.loads(json.dumps(policies).replace(text, replacement))
        return self.differences(policies, [request(random, callers) for _ in range(requests)])

    def differences(self, policies: Policies, requests: list[Request]) -> Iterator[Difference]:
        callers = {one.caller for one in requests}
        try:
            self.servers.give_to_minio(policies, callers)
        except Refused:
            self.counts["sets of policies that MinIO refuses"] += 1
            return
        try:
            self.servers.give_to_us(policies, callers)
        except Refused as error:
            yield from self._unexplained(Difference(policies, _with_session(requests), ACCEPTED, str(error)))
            return
        self.counts["policies"] += len(policies)
        for one in requests:
            if not self.servers.has_encryption:
                one.headers.pop("x-amz-server-side-encryption", None)
            theirs = self.servers.theirs.outcome(one)
            ours = self.servers.ours.outcome(one)
            self.counts["requests"] += 1
            self.counts["allowed by both"] += theirs == ours == ALLOWED
            if (theirs == ALLOWED) is not (ours == ALLOWED) or ours.startswith(("5", "the content")):
                yield from self._unexplained(Difference(policies, one, theirs, ours))

    def _unexplained(self, difference: Difference) -> Iterator[Difference]:
        known = explanation(difference)
        self.counts[known or "unknown differences"] += 1
        if known is None:
            yield difference

    def report(self, difference: Difference) -> str:
        """The request with the smallest policies for which the servers still differ in this way."""
        uncounted = Comparison(self.servers)
        requests = [difference.request]
        is_reduced = True
        while is_reduced:
            outcomes = (
                less
                for policies in smaller(difference.policies)
                for less in uncounted.differences(policies, requests)
                if less.theirs == difference.theirs
            )
            less = next(outcomes, None)
            is_reduced = less is not None
            difference = less or difference
        lines = [f"MinIO: {difference.theirs}; BleepStore: {difference.ours}", *map(str, requests)]
        lines += [f"policy of {name}: {json.dumps(policy)}" for name, policy in difference.policies.items()]
        return "\n  ".join(lines)


def _with_session(requests: list[Request]) -> Request:
    """A request that needs all policies: that of the session is given only if a request uses it."""
    return max(requests, key=lambda one: one.caller == "session")
