"""Makes thumbnails. This module runs in a converter process: the server does not import it, or Pillow.

Authority for ``formats``, ``draft`` and the limit of pixels:
https://pillow.readthedocs.io/en/stable/reference/Image.html
"""

from __future__ import annotations

from contextlib import suppress
from io import BytesIO

from PIL import ExifTags, GifImagePlugin, Image, JpegImagePlugin, PngImagePlugin, WebPImagePlugin

from bleepstore_console.converters.child import serve

FORMATS = (
    JpegImagePlugin.JpegImageFile.format,
    PngImagePlugin.PngImageFile.format,
    GifImagePlugin.GifImageFile.format,
    WebPImagePlugin.WebPImageFile.format,
)
"""No other decoder gets the content."""
SIDE = 400
"""Maximum width and height of a thumbnail, in pixels."""
MAX_PIXELS = 52_000_000
"""Maximum size of a picture that is decoded in full."""
MAX_JPEG_PIXELS = 210_000_000
"""Maximum size of a baseline JPEG, which is decoded at up to an eighth of its width."""
MAX_SECONDS = 10.0
"""Maximum processor time for one picture."""
MAX_PROFILE = 16 * 1024
"""Bytes of a colour profile that is kept. Phones store their photos in Display P3."""
QUALITY = 82
TURNS = {
    2: Image.Transpose.FLIP_LEFT_RIGHT,
    3: Image.Transpose.ROTATE_180,
    4: Image.Transpose.FLIP_TOP_BOTTOM,
    5: Image.Transpose.TRANSPOSE,
    6: Image.Transpose.ROTATE_270,
    7: Image.Transpose.TRANSVERSE,
    8: Image.Transpose.ROTATE_90,
}
"""The turn for each EXIF orientation. ``exif_transpose`` also writes EXIF data, and fails if it is odd."""


def thumbnail(content: bytes) -> bytes:
    """The first frame as JPEG, or as PNG if it is transparent. Raises an error for unusable content."""
    with Image.open(BytesIO(content), formats=FORMATS) as source:
        is_baseline = isinstance(source, JpegImagePlugin.JpegImageFile) and "progressive" not in source.info
        if source.width * source.height > (MAX_JPEG_PIXELS if is_baseline else MAX_PIXELS):
            raise ValueError("the picture has too many pixels")
        scale = min(1, SIDE / max(source.size))
        size = max(1, round(source.width * scale)), max(1, round(source.height * scale))
        source.draft(None, size)
        source.load()
        picture = _scaled(source, size)
        with suppress(Exception):  # damaged EXIF data does not damage the picture
            picture = picture.transpose(TURNS[source.getexif()[ExifTags.Base.Orientation]])
        profile = source.info.get("icc_profile") or b""
    is_kept = len(profile) <= MAX_PROFILE and profile[16:20] == b"RGB "
    return _encoded(picture, profile if is_kept else None)


def _scaled(picture: Image.Image, size: tuple[int, int]) -> Image.Image:
    """Scale a picture. The result has the mode RGB or RGBA."""
    if picture.mode.startswith("I"):  # grey with 16 bits, which ``convert`` would clip to white
        picture = picture.point(lambda value: value / 257).convert("L")
        picture.info.clear()
    if picture.has_transparency_data:
        # With premultiplied alpha, ``resize`` makes no further copy of the full picture.
        picture = (picture if picture.mode == "RGBA" else picture.convert("RGBA")).convert("RGBa")
    elif picture.mode in ("1", "P"):  # these would be scaled without smoothing
        picture = picture.convert("RGB")
    picture = picture.resize(size, Image.Resampling.BICUBIC, reducing_gap=2)
    return picture.convert("RGBA" if picture.mode == "RGBa" else "RGB")


def _encoded(picture: Image.Image, profile: bytes | None) -> bytes:
    """Encode a picture without the metadata of its source, such as the place of a photo."""
    picture.info.clear()
    result = BytesIO()
    if picture.mode == "RGBA" and picture.getchannel("A").getextrema() != (255, 255):
        picture.save(result, "PNG", compress_level=3, icc_profile=profile)
    else:
        picture.convert("RGB").save(result, "JPEG", quality=QUALITY, icc_profile=profile)
    return result.getvalue()


if __name__ == "__main__":
    Image.MAX_IMAGE_PIXELS = MAX_JPEG_PIXELS
    serve(thumbnail, MAX_SECONDS)
