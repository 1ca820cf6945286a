"""The picture of the console in the README: ``make console-picture``."""

from __future__ import annotations

import struct
import sys
import tempfile
import zlib
from io import BytesIO
from math import sin
from pathlib import Path

import boto3
from PIL import Image, ImageColor, ImageDraw

from tests.features.browser.console_sign_in import sign_in
from tests.features.browser.webdriver import Browser
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

MOST = 150_000
"""Bytes that the picture may have."""
WIDTH = 1240
HEIGHT = 624
BUCKETS = ("backups", "datasets", "photos", "website")
PHOTOS = ("bay", "dunes", "fjord", "forest", "glacier", "hills", "meadow", "night", "sunrise")
SCENES = (
    ("#5aa9e6", "#dff3fb", "#ffffff", "#7fb7c9", "#14506b"),
    ("#f6b26b", "#fdebc8", "#fff8e7", "#e3a25f", "#9c4f23"),
    ("#35507a", "#c3d5e8", "#f4f7fb", "#7890b0", "#16263f"),
    ("#a8d8c9", "#f4f1d0", "#fffdf0", "#7fb08a", "#1c4532"),
    ("#7fb2e5", "#f0f7ff", "#ffffff", "#d5e4f3", "#5f86b3"),
    ("#e9806e", "#fcd9a8", "#fff3d6", "#a8748c", "#3b2d4f"),
    ("#6cb8f0", "#e9f7ff", "#fff9c9", "#a9cf7d", "#3f7d32"),
    ("#0d1535", "#474a8c", "#f3f0d7", "#343a70", "#0b0f26"),
    ("#7a5ca8", "#ffc38a", "#fff1c1", "#b56f83", "#40284d"),
)
"""Colours: the top of the sky, the horizon, the sun, the farthest and the nearest hills."""


def landscape(seed: int, width: int = 480, height: int = 320) -> bytes:
    """A PNG of some hills below an evening sky."""
    rows = bytearray()
    for y in range(height):
        rows.append(0)
        for x in range(width):
            tops = [
                height * (0.45 + 0.17 * n) + 22 * sin((x + 90 * seed) / (70 - 12 * n) + n) for n in range(3)
            ]
            ground = sum(y > top for top in tops)
            sky = y / height
            colour = (
                (int(250 - 90 * sky), int(170 + 40 * sky), int(120 + 110 * sky)),
                (118, 140, 168),
                (74, 103, 128),
                (38, 62, 84),
            )[ground]
            rows += bytes(colour)

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    head = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return (
        b"\x89PNG\r\n\x1a\n"
        + chunk(b"IHDR", head)
        + chunk(b"IDAT", zlib.compress(rows, 9))
        + chunk(b"IEND", b"")
    )


def photo(seed: int, width: int = 800) -> bytes:
    """A JPEG of hills in the colours of one of the scenes."""
    top, horizon, sun, far, near = SCENES[seed % len(SCENES)]
    size = (width, height := width * 3 // 4)
    sky = Image.linear_gradient("L").resize(size).point(lambda level: min(255, level * 2))
    picture = Image.composite(Image.new("RGB", size, horizon), Image.new("RGB", size, top), sky)
    draw = ImageDraw.Draw(picture)
    draw.circle((width * (0.5 + 0.3 * sin(seed * 2.1)), height * 0.3), height * 0.08, sun)
    for layer in range(4):
        shades = zip(ImageColor.getrgb(far), ImageColor.getrgb(near), strict=True)
        colour = tuple(a + (b - a) * layer // 3 for a, b in shades)
        phases = [(x, x / width * (7 - layer) + seed * 1.7 + layer * 2.4) for x in range(width + 1)]
        ridge = [
            (x, height * (0.48 + 0.13 * layer + 0.06 * sin(at) + 0.02 * sin(2.7 * at))) for x, at in phases
        ]
        draw.polygon([*ridge, size, (0, height)], colour)
    picture.save(content := BytesIO(), "JPEG", quality=92)
    return content.getvalue()


def fill(server: ServerProcess) -> None:
    """Buckets and objects as people have them."""
    s3 = boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
    )
    for bucket in BUCKETS:
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    for folder in ("Family/", "Lisbon/", "Norway/", "Scans/", "Work/"):
        s3.put_object(Bucket="photos", Key=f"2026/{folder}notes.txt", Body=b"")
    for number, name in enumerate(PHOTOS):
        s3.put_object(Bucket="photos", Key=f"2026/{name}.jpg", Body=photo(number), ContentType="image/jpeg")
    s3.put_object(Bucket="photos", Key="2026/trip.pdf", Body=b"%PDF-1.7")


def take(browser: Browser, server: ServerProcess, path: Path) -> None:
    """Save the picture of a folder as a grid."""
    browser.look(width=WIDTH, height=HEIGHT)
    sign_in(browser, server.console)
    browser.go(f"{server.console}/buckets/photos?prefix=2026/")
    # The click also moves the pointer away from the tiles.
    browser.click_until(".views [title=Grid]", f"{server.console}/buckets/photos")
    browser.wait("return document.querySelectorAll('.grid img').length === arguments[0]", len(PHOTOS))
    browser.picture(path, WIDTH, HEIGHT)


def main() -> None:
    """Write the picture to the path in the first argument."""
    with tempfile.TemporaryDirectory() as folder:
        server = ServerProcess(Path(folder, "server"), forked=False)
        browser = Browser(Path(folder))
        try:
            server.start()
            fill(server)
            take(browser, server, Path(sys.argv[1]))
        finally:
            browser.close()
            server.kill()


if __name__ == "__main__":
    main()
