"""Each kind of name has a test in which an earlier plugin keeps it, or BleepStore adds no such name."""

from __future__ import annotations

from bleepstore import admin_calls, dialects, hookspecs, imports, notifications, plugin
from bleepstore.app.plugins.features_in_use import DOCUMENTS
from bleepstore.metadata.commands.command_base import LEVELS
from bleepstore.optional.parts import PARTS
from bleepstore.sqlite.salvaging.bucket_repair import MARKS

from tests.release.releases import test_plugins_with_later_names as later
from tests.release.releases.built_in_names import CLOSED_KINDS

TESTED_HOOKS = {
    "admin_calls": later.test_plugin_keeps_its_admin_calls,
    "background_tasks": later.test_plugin_keeps_the_reports_of_its_tasks,
    "commands": later.test_plugin_keeps_its_commands,
    "key_providers": later.test_plugin_keeps_its_named_specs_and_their_settings,
    "listings": later.test_plugin_keeps_its_listings,
    "metadata_engines": later.test_plugin_keeps_its_named_specs_and_their_settings,
    "metrics": later.test_plugin_keeps_its_metrics,
    "notification_targets": later.test_plugin_keeps_its_named_specs_and_their_settings,
    "operations": later.test_plugin_keeps_its_operations,
    "problems": later.test_plugin_keeps_its_problems,
    "routes": later.test_plugin_keeps_its_routes,
    "sections": later.test_plugin_keeps_its_named_specs_and_their_settings,
    "storage_backends": later.test_plugin_keeps_its_named_specs_and_their_settings,
}
HOOKS_OF_CLOSED_KINDS = "dialects event_sinks import_sources signed_apis"
HOOKS_WITHOUT_NAMES = """
    address_resolvers asgi_wrappers authenticators authorizers consoles exchange_wrappers reply_observers
    start stop storage_wrappers
"""
SPEC_FIELDS = {
    "ApiSpec": "prefix build",
    "CallSpec": "name method path handler query content optional permission alternative for_everybody",
    "CommandSpec": "name help module configure run store actions default_action parent group examples",
    "ConsoleSpec": "serve",
    "DialectSpec": "name build",
    "ImportSpec": "name open server_dialect",
    "KeyProviderSpec": "name build section",
    "ListingSpec": "name elements",
    "MetadataSpec": "name build section",
    "SectionSpec": "name section url_setting open_backup check",
    "StorageSpec": "name build section url",
    "TargetSpec": "name section build",
}
"""The reviewed fields. A field can bring a kind of name, as ``CommandSpec.parent`` does."""
RELEASED_DOCUMENTS = """
    analytics annotated encryption intelligent-tiering inventory keep-deleted lifecycle logging metrics
    needs-owner notification object-lock replication replication-tracked requester-pays restores
    tiering-by-default versioning watched website
"""


def test_each_hook_is_tested_or_has_no_new_names():
    hooks = {name.removeprefix("bleepstore_") for name in vars(hookspecs) if name.startswith("bleepstore_")}
    assert hooks == {*TESTED_HOOKS, *HOOKS_OF_CLOSED_KINDS.split(), *HOOKS_WITHOUT_NAMES.split()}


def test_each_field_of_a_spec_is_reviewed_for_names():
    modules = (admin_calls, dialects, imports, notifications, plugin)
    specs = {
        name: value for module in modules for name, value in vars(module).items() if name.endswith("Spec")
    }
    fields = {name: " ".join(spec.__annotations__) for name, spec in specs.items()}
    assert fields == SPEC_FIELDS, "if the new field holds a name, list its names in built_in_names.py"


def test_closed_kinds_get_no_new_names():
    added = [(kind, name) for kind, name in later.added_since(later.RELEASE_0_5) if kind in CLOSED_KINDS]
    assert not added, (
        "first let earlier plugins keep such a name, and test it in test_plugins_with_later_names"
    )


def test_new_bucket_documents_have_the_reserved_prefix():
    """All nodes must read a document alike, so its meaning cannot depend on the plugins of one node."""
    names = {*LEVELS, *MARKS}
    names.update(name for name, _ in DOCUMENTS.values())
    names.update(name for part in PARTS.values() for name in part.documents)
    assert {name for name in names if not name.startswith("bleepstore-")} == set(RELEASED_DOCUMENTS.split())
