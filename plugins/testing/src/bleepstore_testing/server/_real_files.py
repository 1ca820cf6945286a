"""Pauses pyfakefs while a server for tests starts or ends, because another process cannot see fake files.

Authority: https://pytest-pyfakefs.readthedocs.io/en/latest/convenience.html ("Suspending patching").
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def real_files() -> Iterator[None]:
    """The block uses the real file system. Without an active pyfakefs, this does nothing."""
    module = sys.modules.get("pyfakefs.fake_filesystem_unittest")
    patcher = module and getattr(module.Patcher, "PATCHER", None)
    if not patcher or not getattr(patcher, "is_patching", True):
        yield
        return
    imported = dict(sys.modules)
    patcher.pause()
    unloaded = {name: imported[name] for name in imported if name not in sys.modules}
    try:
        yield
    finally:
        patcher.resume()
        # The pause unloads the modules that the test has imported. If one is botocore, a redirection would
        # patch a second copy, and the clients of the test would reach their real endpoints.
        for name in unloaded:
            sys.meta_path[0].find_spec(name, None)  # pyfakefs then unloads it after the test, as before
        sys.modules.update(unloaded)
