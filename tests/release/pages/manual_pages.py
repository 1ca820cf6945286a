"""The manual as programs: each page becomes a shell script of its code blocks, in their order.

How a block is used depends on its language:

``sh``        commands of the script. ``bleepstore serve`` starts a server and returns when it answers
``console``   ``$ COMMAND`` lines with their output, in which ``...`` stands for any text. A server
              that such a command starts ends at once
``python``    a program with an S3 client named ``s3``
others        a file, if the first line is ``# NAME``. Other YAML and TOML must be a valid configuration

Two comments are not visible to readers. ``<!-- run: COMMANDS -->`` has further commands, for example to
make the objects that a page needs. ``<!-- not run: REASON -->`` before a block leaves it out.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

ROOT = (
    Path(__file__).resolve().parents[3]
)  # not from `tests.support`, because this file also runs as a script

PORT = "9000"
"""The port of the server in all pages."""
CONSUMER_PORT = "8080"
"""The port of the readers' own program that receives notifications."""
ANY_ADDRESS = "0.0.0.0"
BACKUP_TARGET = "s3://offsite/store"
"""A folder stands for it. tests/faults/backups has the other kinds of targets."""
TESTED_ELSEWHERE = {
    "docs/start/terraform.md": "tests/protocol/clients/test_terraform_provider.py",
    "docs/operate/drills.md": "tests/release/pages/test_drills.py",
    "docs/from-minio/compose.md": "tests/release/pages/test_compose_page.py",
    "docs/from-minio/move-the-data.md": "tests/release/pages/test_replacing_minio.py",
    "docs/extend/write-a-plugin.md": "tests/release/pages/test_plugin_page.py",
    "docs/testing": "tests/release/pages/test_testing_pages.py",
    "docs/benchmarks": "tests/performance/test_programs.py",
}
"""Pages and folders whose code another test runs, or that a program writes."""
_PART = re.compile(
    r"^(?P<indent> *)```(?P<language>\w*)\n(?P<code>.*?)^ *```$"
    r"|^ *<!-- (?P<note>run|not run): (?P<text>.*?) ?-->$",
    re.MULTILINE | re.DOTALL,
)
_FILE = re.compile(r"# ([\w.-]+)\n")
_OTHER_MACHINE = re.compile(r"https?://(?!127\.0\.0\.1\b|localhost\b)[\w$.-]+")


@dataclass(frozen=True)
class Block:
    """A code block or the commands of a comment."""

    line: int
    language: str
    code: str
    skipped: str = ""
    """Why it is not run."""

    @property
    def file(self) -> str:
        """The name that the first line gives."""
        named = _FILE.match(self.code)
        return named[1] if named and self.language not in ("sh", "console") else ""


def pages() -> list[Path]:
    """Every page of the manual whose code is run here."""
    at_root = [ROOT / name for name in ("README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md")]
    found = [*at_root, *sorted((ROOT / "docs").rglob("*.md"))]
    names = tuple(str(ROOT / name) for name in TESTED_ELSEWHERE)
    return [page for page in found if not str(page).startswith(names)]


def blocks(page: Path) -> Iterator[Block]:
    """The blocks of a page."""
    text = page.read_text(encoding="utf-8")
    reason = ""
    for part in _PART.finditer(text):
        line = text.count("\n", 0, part.start()) + 1
        if part["note"] == "not run":
            reason = part["text"]
        elif part["note"] == "run":
            yield Block(line, "sh", part["text"] + "\n")
        else:
            code = re.sub(f"^{part['indent']}", "", part["code"], flags=re.MULTILINE)
            yield Block(line, part["language"], code, reason)
            reason = ""


def other_machines(block: Block) -> list[str]:
    """Addresses that the commands of a block would send requests to, and that are not on this machine."""
    is_run = not block.skipped and block.language in ("sh", "console", "python")
    return _OTHER_MACHINE.findall(block.code) if is_run else []


def script(page: Path, folder: Path, replacements: Mapping[str, str]) -> str:
    """A page as a script that runs in the folder. ``replacements``: what stands for addresses and paths."""
    lines = ["set -e"]
    for block in blocks(page):
        if block.skipped:
            continue
        assert not other_machines(block), f"{page.name}:{block.line} is not for this machine: mark it"
        code = block.code
        for old, new in replacements.items():
            if old != ANY_ADDRESS or block.language != "console":  # those are refused before they listen
                code = code.replace(old, new)
        lines.append(f"echo '--- {page.name}:{block.line}' >&2")
        name = block.file or f"block-{block.line}.{'py' if block.language == 'python' else block.language}"
        if block.language == "sh":
            lines.append(code)
            continue
        if block.language == "console":
            lines += _console(block, code)
            continue
        if block.language == "python" and not block.file:
            code = f"import boto3\n\ns3 = boto3.client('s3')\n{code}"
        (folder / name).write_text(code, encoding="utf-8")
        if block.language == "python" and not block.file:
            lines.append(f"python {name}")
        elif block.language in ("yaml", "toml") and (not block.file or block.file.startswith("bleepstore.")):
            lines.append(f"bleepstore config check {name}")
    return "\n".join(lines) + "\n"


def _console(block: Block, code: str) -> Iterator[str]:
    """Commands whose output is compared with the page by :func:`shown`."""
    for number, part in enumerate(re.split(r"^\$ ", code, flags=re.MULTILINE)[1:]):
        command, _, expected = part.partition("\n")
        yield f"export SHOW=1; {{ {command}\n}} > output 2>&1 || true; unset SHOW"
        yield f"python {shlex.quote(__file__)} {block.line}.{number} output {shlex.quote(expected)}"


def shown(expected: str, output: str) -> bool:
    """Whether a command printed the lines of a page, among others. Widths of columns do not count."""
    pattern = r"\s+".join(re.escape(word).replace(r"\.\.\.", ".*") for word in expected.split())
    pattern = re.sub(r"(\\s\+)?\.\*(\\s\+)?", ".*", pattern)
    return re.search(pattern, output, re.DOTALL) is not None


if __name__ == "__main__":
    import sys

    _, place, file, wanted = sys.argv
    printed = Path(file).read_text(encoding="utf-8")
    if not shown(wanted, printed):
        sys.exit(f"{place}: the page has\n{wanted}\nbut the command printed\n{printed}")
