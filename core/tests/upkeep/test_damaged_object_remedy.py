"""The remedy for a damaged object names only commands that work with the storage of the server."""

from types import SimpleNamespace

import pytest
from bleepstore.problems import Problems
from bleepstore.storage import Damaged
from bleepstore.upkeep.damaged_objects import record_failed_read


@pytest.mark.parametrize("is_gateway", [False, True])
def test_restore_and_scrub_are_offered_except_in_a_gateway(tmp_path, is_gateway):
    storage = SimpleNamespace(capabilities=SimpleNamespace(shared=is_gateway))
    settings = SimpleNamespace(storage=SimpleNamespace(backend="aws" if is_gateway else "local"))
    services = SimpleNamespace(
        storage=storage, settings=settings, problems=Problems(tmp_path), clock=lambda: 1
    )
    read = SimpleNamespace(services=services, bucket_name="photos", key="cat", query={})

    record_failed_read(read, Damaged("the checksum differs"))

    (problem,) = services.problems.recorded()
    names_a_command = "`bleepstore " in problem.remedy
    assert names_a_command == (not is_gateway)


def test_remedy_for_a_lost_part_is_to_abort_its_upload(tmp_path):
    services = SimpleNamespace(problems=Problems(tmp_path), clock=lambda: 1)
    query = {"part": "", "uploadId": "7"}
    read = SimpleNamespace(services=services, bucket_name="b", key="k", query=query)

    record_failed_read(read, Damaged("lost"))

    (problem,) = services.problems.recorded()
    assert problem.subject == "b/k (upload 7)"
    assert problem.remedy.split()[0] == "Abort"
