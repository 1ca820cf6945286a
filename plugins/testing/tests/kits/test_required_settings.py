"""The hygiene kit builds the backend of a plugin that has required settings."""

import os
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import pytest
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import REQUIRED, ByteSize, Duration, setting
from bleepstore_testing.kits.example_settings import example_section, required_settings

PLUGIN = """
from dataclasses import dataclass
from bleepstore.notifications import TargetSpec
from bleepstore.plugin import KeyProviderSpec, MetadataSpec, SectionSpec, StorageSpec, hookimpl
from bleepstore.settings import REQUIRED, setting

@dataclass(frozen=True, kw_only=True)
class Section:
    host: str = setting({default}, "The host.")

def build(context):
    from bleepstore.testing.memory import MemoryBackend
    assert context.settings.sections["shop"].host
    {statement}
    return MemoryBackend()

def build_engine(context):
    from importlib import import_module
    from pathlib import Path
    engine = import_module("bleepstore.sqlite.engine")  # the kit refuses an import statement for it
    return engine.SqliteEngine(Path(context.section.host), durable=False)

class Plugin:
    requires_api = (2, 6)
    @hookimpl
    def bleepstore_storage_backends(self): return [StorageSpec(name="shop", build=build, section=Section)]
    @hookimpl
    def bleepstore_metadata_engines(self):
        return [MetadataSpec(name="shop", build=build_engine, section=Section)]
    @hookimpl
    def bleepstore_key_providers(self): return [KeyProviderSpec(name="shop", build=build, section=Section)]
    @hookimpl
    def bleepstore_notification_targets(self): return [TargetSpec(name="shop", build=build, section=Section)]
    @hookimpl
    def bleepstore_sections(self): return [SectionSpec(name="shop", section=Section)]

plugin = Plugin()
"""
TEST = "from bleepstore.testing import plugin_hygiene as kit\nclass Test(kit.PluginHygiene): name = 'shop'"


@pytest.mark.ci
@pytest.mark.parametrize(
    ("default", "statement", "status", "text"),
    [
        ("REQUIRED", "pass", 0, "7 passed"),
        (
            "REQUIRED",
            "raise ValueError('no port')",
            0,
            "example values for host (no port): override section()",
        ),
        ("'localhost'", "raise ValueError('no port')", 1, "1 failed"),
    ],
)
def test_kit_skips_only_a_build_that_fails_with_examples(
    distribution, tmp_path, default, statement, status, text
):
    folder = distribution(
        "shop-odd", module=PLUGIN.format(default=default, statement=statement), plugin="shop"
    )
    (tmp_path / "test_shop.py").write_text(TEST)
    variables = {**os.environ, "PYTHONPATH": str(folder), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "test_shop.py"]
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True)
    assert done.returncode == status, done.stdout
    assert text in done.stdout


@dataclass(frozen=True, kw_only=True)
class Login:
    password: Secret = setting(REQUIRED)
    user: str = setting("guest")


@dataclass(frozen=True, kw_only=True)
class AllTypes:
    port: int = setting(REQUIRED)
    is_secure: bool = setting(REQUIRED)
    folder: Path | None = setting(REQUIRED)
    url: SecretUrl = setting(REQUIRED)
    size: ByteSize = setting(REQUIRED)
    timeout: Duration = setting(REQUIRED)
    mode: Literal["fast", "safe"] = setting(REQUIRED)
    hosts: tuple[str, ...] = setting(REQUIRED)
    logins: Mapping[str, Login] = setting(REQUIRED)
    login: Login = setting(REQUIRED)
    proxy: Login = setting(Login)


def test_required_settings_of_all_types_get_examples():
    section = example_section(AllTypes)
    assert section.mode == "fast"
    assert section.login.user == "guest"
    assert section.proxy.password.reveal() == "example"
    assert "proxy.password" in required_settings(AllTypes)
