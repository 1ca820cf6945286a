"""Generates parts of ``specs/plugin-api.md``.

``python tools/plugin_api.py`` writes the signature and the description of each hook below its heading, from
``bleepstore.hookspecs``, and the table of the published modules.
"""

from __future__ import annotations

import inspect
import re
import sys
from pathlib import Path

from bleepstore import hookspecs
from bleepstore_testing.kits.published import PUBLISHED, PUBLISHED_FUNCTIONS
from generated_part import replace_part, update

PAGE = Path(__file__).parent.parent / "specs" / "plugin-api.md"
HOOKS = {name: hook for name, hook in vars(hookspecs).items() if name.startswith("bleepstore_")}


def hook_section(name: str) -> str:
    """The generated text below the heading of a hook."""
    hook = HOOKS[name]
    signature = str(inspect.signature(hook)).replace("'", "")
    return f"```python\ndef {name}{signature}\n```\n\n{prose(hook.__doc__ or '')}\n"


def with_hooks(text: str) -> str:
    """Update the hooks in the page. Raises ValueError if the headings and the hooks differ."""
    found = set(re.findall(r"^### `(bleepstore_\w+)`$", text, re.MULTILINE))
    if found != set(HOOKS):
        raise ValueError(
            f"add or remove the headings of these hooks: {', '.join(sorted(found ^ set(HOOKS)))}"
        )
    for name in HOOKS:
        begin = f"### `{name}`\n\n"
        before, _, rest = text.partition(begin)
        made = re.match(r"```python\ndef [^\n]*\n```\n\n(?:[^\n#`][^\n]*\n)+", rest)
        text = before + begin + hook_section(name) + (rest[made.end() :] if made else f"\n{rest}")
    return text


def with_published(text: str) -> str:
    """Update the table of the published modules in the page."""
    packages: dict[str, list[str]] = {}
    for path in sorted((*PUBLISHED, *(f"{function}()" for function in PUBLISHED_FUNCTIONS))):
        parent, _, name = f"bleepstore.{path}".rpartition(".")
        packages.setdefault(parent, []).append(f"`{name}`")
    rows = "".join(f"| `{parent}` | {', '.join(names)} |\n" for parent, names in sorted(packages.items()))
    return replace_part(text, "published", f"| in | published |\n|---|---|\n{rows}")


def prose(docstring: str) -> str:
    """Convert the code spans of a docstring to Markdown."""
    return inspect.cleandoc(docstring).replace("``", "`")


if __name__ == "__main__":
    sys.exit(update(PAGE, lambda text: with_published(with_hooks(text))))
