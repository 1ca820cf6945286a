"""A store with the dialect must also idle below 50 MB."""

import subprocess
import sys

PROGRAM = """
import sys
from bleepstore_minio_compat.dialect.rules import MinioDialect

def imported():
    print(*(name in sys.modules for name in ("bleepstore.client", "bleepstore_iam", "cryptography")))

dialect = MinioDialect()
dialect.stored_key("/key")
imported()
dialect.policy_statements({"Statement": []}, of_bucket=True)
dialect.required_actions("GetObject", ["s3:GetObject"], [])
imported()
"""


def test_dialect_imports_no_admin_calls_and_reads_policies_only_at_their_first_use():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == ["False False False", "True False False"]
