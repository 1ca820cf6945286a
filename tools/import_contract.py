"""A type of contract for import-linter: packages import only published modules of the core, or listed ones.

An entry of the list that no package imports breaks the contract, like an import without an entry.
The interface is that of "Custom contract types" at https://import-linter.readthedocs.io.
"""

from __future__ import annotations

from collections.abc import Iterator

from bleepstore.optional.own_packages import BUNDLED
from bleepstore_testing.kits.published import may_import
from grimp import ImportGraph
from importlinter import Contract, ContractCheck, fields, output


class PublishedImports(Contract):
    """``importers`` may import the published modules and ``private_modules``."""

    importers = fields.ListField(subfield=fields.StringField())
    private_modules = fields.SetField(subfield=fields.StringField(), required=False)

    def check(self, graph: ImportGraph, verbose: bool) -> ContractCheck:
        """The metadata has one line for each mistake."""
        listed = self.private_modules or set()
        imports = sorted(self._private_imports(graph))
        mistakes = [
            f"{importer} imports the private module {imported}: use a published module"
            for importer, imported in imports
            if imported not in listed
        ]
        unused = sorted(listed - {imported for _, imported in imports})
        mistakes += [f"{module} is no longer imported: remove it from private_modules" for module in unused]
        return ContractCheck(kept=not mistakes, metadata={"mistakes": mistakes})

    def render_broken_contract(self, check: ContractCheck) -> None:
        """Print the mistakes."""
        for mistake in check.metadata["mistakes"]:
            output.print_error(mistake, bold=False)
        output.new_line()

    def _private_imports(self, graph: ImportGraph) -> Iterator[tuple[str, str]]:
        for package in self.importers:
            for importer in (package, *graph.find_descendants(package)):
                for imported in graph.find_modules_directly_imported_by(importer):
                    project, _, name = imported.partition(".")
                    is_private_in_core = project == "bleepstore" and name and not may_import(name)
                    if is_private_in_core or project in BUNDLED:
                        yield importer, imported
