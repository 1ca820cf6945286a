"""Sphinx's settings for ``make docs``.

MyST reads the pages as CommonMark, like GitHub and the console, and gives headings GitHub's anchors. The
source folder is the root of the repository, so relative links work. A linked file that is not a page is
copied into the site. The site loads nothing from other hosts, and its search also works without a web server.

The navigation is made from ``docs/README.md``: each section is a group with the pages that it links to.
"""

from __future__ import annotations

import posixpath
import re
import sys
from pathlib import Path

from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx

sys.path.insert(0, str(Path(__file__).parent))

project = html_title = "BleepStore"
root_doc = "docs/README"
extensions = ["myst_parser", "plugin_reference"]
source_suffix = {".md": "markdown", ".rst": "restructuredtext"}
include_patterns = ["*.md", "docs/**.md", "specs/**.md", "**/README.md", "build/reference/*.rst"]
exclude_patterns = [".*", "**/.*", "**/node_modules", "**/src", "dist", "data", "bleepstore-data"]
exclude_patterns += ["build/**.md"]
myst_heading_anchors = 6
smartquotes = False  # they would turn the hyphens of an option into a dash
highlight_language = "text"
# The READMEs of other folders are only targets of links. Examples with "..." are not valid JSON.
suppress_warnings = ["toc.not_included", "misc.highlighting_failure"]

autodoc_member_order = "bysource"
autodoc_preserve_defaults = python_use_unqualified_type_names = True
add_module_names = False
maximum_signature_line_length = 100
toc_object_entries_show_parents = "hide"

html_theme = "furo"
html_copy_source = html_show_copyright = html_use_index = False

FOLDERS_WITH_INDEX = ("docs/benchmarks/README", "specs/README")
"""The navigation shows the other pages of these folders below their README."""


def linked_pages(text: str, folder: str) -> list[str]:
    """Sphinx's names of the pages that a text in this folder links to, in their order."""
    links = re.findall(r"\]\(([^):#]+)\.md\)", text)
    return list(dict.fromkeys(posixpath.normpath(f"{folder}/{link}") for link in links))


def toctree(pages: list[str], caption: str = "") -> str:
    options = [":hidden:", f":caption: {caption}"] if caption else [":hidden:"]
    return "\n".join(["", "```{toctree}", *options, "", *(f"/{page}" for page in pages), "```", ""])


def add_navigation(app: Sphinx, name: str, source: list[str]) -> None:
    folder = posixpath.dirname(name)
    if name == root_doc:
        for section in source[0].split("\n## ")[1:]:
            source[0] += toctree(linked_pages(section, folder), caption=section.partition("\n")[0])
    elif name in FOLDERS_WITH_INDEX:
        pages = [page for page in linked_pages(source[0], folder) if page.startswith(f"{folder}/")]
        # Before the first section, because Sphinx shows the pages below the section that has the list.
        title, _, rest = source[0].partition("\n")
        source[0] = f"{title}\n{toctree(pages)}{rest}"


def unlink_folders(app: Sphinx, doctree: nodes.document) -> None:
    """A site cannot show a folder of the repository, so a link to one becomes text."""
    folder = Path(app.env.doc2path(app.env.docname)).parent
    for link in list(doctree.findall(addnodes.pending_xref)):
        if link["refdomain"] is None and (folder / link["reftarget"]).is_dir():
            link.replace_self(link.children)


def write_start_page(app: Sphinx, error: Exception | None) -> None:
    if error is None:
        redirect = f'<meta http-equiv="refresh" content="0; url={root_doc}.html">'
        (app.outdir / "index.html").write_text(f"<!doctype html><title>{project}</title>{redirect}\n")


def setup(app: Sphinx) -> None:
    app.connect("source-read", add_navigation)
    app.connect("doctree-read", unlink_folders)
    app.connect("build-finished", write_start_page)
