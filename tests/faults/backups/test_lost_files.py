"""A target that loses a blob between two daily checks."""

import pytest

from tests.faults.backups.scheduled import backing_up, run_remedy, target_of, wait_for_backup
from tests.support.status_client import status_command, wait_for_problem, wait_until_resolved

pytestmark = pytest.mark.full


def test_server_logs_resent_files_and_has_a_problem_until_a_check_passes(store):
    store.back_up()
    with backing_up(store) as server:
        wait_for_backup(server)
        assert "sizes of 3 files" in target_of(server)["check_summary"]
        next(store.target.glob("blobs/??/*")).unlink()
        server.s3.put_object(Bucket="photos", Key="note", Body=b"")
        problem = wait_for_problem(server, "backup-resent")
        assert "a rule at the target" in problem["text"]
        shown = status_command(server).stdout
        assert "is safe" not in shown
        assert "compared the names" in shown
        run_remedy(problem)
        wait_until_resolved(server)
    assert server.log_lines("Sent 1 bad file again")
