import os
import sys

from bleepstore.interprocess.system import environment_without_secrets


def test_child_inherits_only_the_variables_for_imports(monkeypatch):
    variables = {"LD_LIBRARY_PATH": "/lib", "AWS_SECRET_ACCESS_KEY": "secret", "PYTHONPATH": "/other"}
    with monkeypatch.context() as patch:
        patch.setattr(os, "environ", variables)
        patch.setattr(sys, "path", ["", "a", "b"])
        environment = environment_without_secrets()
    assert environment == {"LD_LIBRARY_PATH": "/lib", "PYTHONPATH": f"a{os.pathsep}b"}
