"""The JavaScript tests of ``docs/testing/other-languages.md`` pass as they stand there."""

import os
import sys
from pathlib import Path

from tests.protocol.clients.endpoint import TOOLS
from tests.protocol.clients.program import Tool
from tests.support import code_blocks


def test_javascript_recipe_passes_over_http(tmp_path: Path) -> None:
    """The recipe starts its own server. ``ONLY=http`` selects this test by its name."""
    code_blocks.write(tmp_path, "testing/other-languages.md", "JavaScript")
    (tmp_path / "node_modules").symlink_to(TOOLS / "js" / "node_modules")
    environment = {
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "TMPDIR": str(tmp_path),
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    node = Tool(["/usr/bin/env", "node"], environment, tmp_path)
    assert "# pass 2\n" in node("--test", "--test-reporter=tap")
