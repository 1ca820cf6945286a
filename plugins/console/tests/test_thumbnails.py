"""Thumbnails through the console of a real server: formats, limits, rights and caching."""

import struct
import zlib
from io import BytesIO
from pathlib import Path

import pytest
from bleepstore_console.thumbnails.requests import MAX_SIZE, has_thumbnail
from PIL import Image, ImageCms

RED = (200, 30, 30)
BLUE = (30, 30, 200)


def saved(picture, format_, **options):
    content = BytesIO()
    picture.save(content, format_, **options)
    return content.getvalue()


def red(size=(800, 600)):
    return Image.new("RGB", size, RED)


def black_png(side):
    """A valid PNG with one bit for each pixel, made without the memory for its pixels."""

    def chunk(name, content):
        return (
            struct.pack("!I", len(content)) + name + content + struct.pack("!I", zlib.crc32(name + content))
        )

    packer = zlib.compressobj(1)
    row = bytes(1 + side // 8)
    rows = b"".join(packer.compress(row) for _ in range(side)) + packer.flush()
    header = struct.pack("!IIBBBBB", side, side, 1, 0, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", rows) + chunk(b"IEND", b"")


def is_close(colour, expected):
    return all(abs(value - wanted) < 12 for value, wanted in zip(colour, expected, strict=True))


@pytest.fixture
def ask(console, s3, bucket):
    """``ask(content)``: the reply for the thumbnail of an object with this content."""

    def ask(content, key="photo.jpg"):
        etag = s3.put_object(Bucket=bucket, Key=key, Body=content)["ETag"].strip('"')
        return console.get(f"/buckets/{bucket}/thumbnail", params={"key": key, "etag": etag})

    return ask


@pytest.fixture
def thumbnail_of(ask):
    def thumbnail_of(content):
        reply = ask(content)
        assert reply.status_code == 200, reply.text
        picture = Image.open(BytesIO(reply.content))
        assert reply.headers["content-type"] == picture.get_format_mimetype()
        return picture

    return thumbnail_of


ANIMATED = {"save_all": True, "append_images": [Image.new("RGB", (800, 600), BLUE)]}
PICTURES = {
    "JPEG": lambda: saved(red(), "JPEG"),
    "progressive JPEG": lambda: saved(red(), "JPEG", progressive=True),
    "JPEG with a second picture": lambda: saved(red(), "MPO", **ANIMATED),
    "JPEG with damaged EXIF": lambda: saved(red(), "JPEG", exif=b"Exif\0\0II*\0\xff\xff\xff\x7f"),
    "CMYK": lambda: saved(red().convert("CMYK"), "JPEG"),
    "48 megapixels": lambda: saved(red((8064, 6048)), "JPEG"),
    "PNG": lambda: saved(red(), "PNG"),
    "PNG with a palette": lambda: saved(red().quantize(), "PNG"),
    "animated PNG": lambda: saved(red(), "PNG", **ANIMATED),
    "animated GIF": lambda: saved(red(), "GIF", **ANIMATED),
    "WebP": lambda: saved(red(), "WEBP"),
    "animated WebP": lambda: saved(red(), "WEBP", **ANIMATED),
}
UNUSABLE = {
    "empty": lambda: b"",
    "text": lambda: b"not a picture",
    "SVG": lambda: b'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>',
    "BMP": lambda: saved(red(), "BMP"),
    "TIFF": lambda: saved(red(), "TIFF"),
    "truncated JPEG": lambda: saved(Image.effect_noise((800, 600), 50), "JPEG")[:20_000],
    "truncated PNG": lambda: saved(Image.effect_noise((800, 600), 50), "PNG")[:20_000],
    "64 megapixels of PNG": lambda: black_png(8000),
    "gigabytes of pixels": lambda: black_png(32_000),
}


@pytest.mark.parametrize("name", PICTURES)
def test_thumbnail_shows_first_frame_in_400_pixels(thumbnail_of, name):
    picture = thumbnail_of(PICTURES[name]())
    assert picture.size == (400, 300)
    assert is_close(picture.getpixel((200, 150)), RED)


@pytest.mark.parametrize(("size", "expected"), [((30, 20), (30, 20)), ((4000, 1), (400, 1))])
def test_thumbnail_is_not_enlarged_and_not_empty(thumbnail_of, size, expected):
    assert thumbnail_of(saved(red(size), "PNG")).size == expected


@pytest.mark.parametrize("format_", ["JPEG", "PNG", "WEBP"])
def test_thumbnail_is_upright_and_keeps_only_the_colour_profile(thumbnail_of, format_):
    photo = red()
    exif = Image.Exif()
    photo.paste(BLUE, (0, 0, 400, 600))
    exif.update({0x0112: 6, 0x013B: "the photographer"})
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    picture = thumbnail_of(saved(photo, format_, exif=exif, icc_profile=profile))
    assert picture.size == (300, 400)
    assert is_close(picture.getpixel((150, 50)), BLUE)
    assert not picture.getexif()
    assert picture.info["icc_profile"] == profile


@pytest.mark.parametrize(
    ("mode", "format_"), [("RGBA", "PNG"), ("LA", "PNG"), ("RGBA", "GIF"), ("RGBA", "WEBP")]
)
def test_thumbnail_keeps_transparency(thumbnail_of, mode, format_):
    logo = Image.new("RGBA", (800, 600))
    logo.paste((*RED, 255), (0, 0, 400, 600))
    alpha = thumbnail_of(saved(logo.convert(mode), format_)).getchannel("A")
    assert alpha.getpixel((50, 150)) == 255
    assert alpha.getpixel((350, 150)) == 0


def test_thumbnail_of_16_bit_grey_is_not_white(thumbnail_of):
    picture = thumbnail_of(saved(Image.new("I;16", (800, 600), 0x4000), "PNG"))
    assert is_close(picture.getpixel((9, 9)), (64, 64, 64))


@pytest.mark.parametrize("name", UNUSABLE)
def test_unusable_content_is_refused_and_next_picture_works(ask, name):
    refusal = ask(UNUSABLE[name]())
    assert refusal.status_code == 422
    assert refusal.headers["cache-control"] == "private, max-age=3600"
    assert ask(saved(red(), "JPEG")).status_code == 200


def test_thumbnail_of_strange_key_is_found(ask, strange_key):
    assert ask(saved(red(), "JPEG"), strange_key).status_code == 200


def test_thumbnail_of_missing_object_is_plain_error(console, bucket):
    for key, status in (("missing.jpg", 404), ("", 400)):
        reply = console.get(f"/buckets/{bucket}/thumbnail", params={"key": key})
        assert reply.status_code == status
        assert reply.headers["cache-control"] == "no-store"
        assert reply.headers["content-type"].startswith("text/plain")


def test_cached_thumbnail_needs_right_and_unchanged_object(ask, console, sign_in_with, bucket):
    first = ask(saved(red(), "JPEG"))
    assert first.headers["cache-control"] == "private, no-cache"
    assert first.headers["vary"] == "Cookie"
    path = first.url.raw_path.decode()
    cached = {"if-none-match": first.headers["etag"]}
    unchanged = console.get(path, headers=cached)
    assert unchanged.status_code == 304
    assert unchanged.headers["cache-control"] == "private, no-cache"
    next_person = sign_in_with({"ListBucket": bucket})
    assert next_person.get(path, headers=cached).status_code == 403
    assert next_person.get(path).status_code == 403
    ask(saved(red((60, 60)), "JPEG"))
    assert Image.open(BytesIO(console.get(path, headers=cached).content)).size == (60, 60)


def test_server_does_not_load_pillow(ask, server):
    assert ask(saved(red(), "JPEG")).status_code == 200
    maps = Path(f"/proc/{server.process.pid}/maps")
    assert not maps.exists() or "_imaging" not in maps.read_text()


def test_pages_ask_for_thumbnails_by_extension_and_size():
    assert has_thumbnail("2026/IMG_1.JPG", MAX_SIZE)
    assert not has_thumbnail("IMG_1.jpg", MAX_SIZE + 1)
    assert not has_thumbnail("IMG_1.jpg", 0)
    assert not has_thumbnail("drawing.svg", 100)
