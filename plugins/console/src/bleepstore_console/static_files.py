"""The style sheets and the scripts, under addresses that browsers cache.

Pages name each file with a digest of all files: ``/static/DIGEST/upload.js``. Browsers keep these files
without asking again, which saves many requests for a page. An upgrade changes the digest. It is a part of
the path, so the modules that a script imports have it too. Restart the server after you edit a file.
"""

from __future__ import annotations

import hashlib
from pathlib import Path

from starlette.requests import Request
from starlette.responses import FileResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

FOLDER = Path(__file__).with_name("static")


def digest(folder: Path) -> str:
    """A short digest of the content of all files below a folder."""
    content = hashlib.sha256()
    for path in sorted(folder.rglob("*")):
        if path.is_file():
            content.update(path.read_bytes())
    return content.hexdigest()[:12]


STATIC = f"/static/{digest(FOLDER)}"
"""The path of the files in URLs."""

STYLE_SHEETS = sorted(path.name for path in FOLDER.glob("styles/*.css"))
"""Every page has these after ``console.css``. Each styles one part of the console."""


async def favicon(request: Request) -> Response:
    """Browsers request this address for a reply that is not a page, such as a picture."""
    return FileResponse(FOLDER / "favicon.ico", headers={"cache-control": "max-age=86400"})


routes = [Mount(STATIC, StaticFiles(directory=FOLDER)), Route("/favicon.ico", favicon)]
