"""The test of the precondition that backups need. tests/faults/backups has those with real services."""

import pytest
from bleepstore.secret import Secret
from bleepstore.storage import BackendFailed, Target
from bleepstore_backend_aws.backup_target import AwsBackupTarget
from bleepstore_backend_aws.settings import AwsBackupSettings

from tests.support.emulators.faulty_http import Faults, listening

pytestmark = pytest.mark.anyio


async def test_cluster_cannot_use_a_service_that_ignores_preconditions():
    with listening(Faults(lambda request: (200, {}, b"backups 1\n" * (request.method == "GET")))) as service:
        keys = {"access_key": "key", "secret_key": Secret("secret")}
        section = AwsBackupSettings(
            bucket="b", endpoint_url=service.endpoint, conditions="single_writer", **keys
        )
        target = AwsBackupTarget(section, is_cluster=True)
        try:
            await target.start("backups", fresh=False)
            with pytest.raises(BackendFailed, match="A cluster needs another service"):
                await target.stage("0" * 32, target=Target(bucket="points", key="1"))
        finally:
            await target.stop()
