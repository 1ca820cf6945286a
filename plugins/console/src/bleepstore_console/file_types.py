"""The icon of an object, by the extension of its key. A listing does not have content types."""

from __future__ import annotations

_EXTENSIONS = {
    "archive": "7z bz2 deb dmg gz iso jar rar rpm tar tgz whl xz zip zst",
    "audio": "aac aiff flac m4a mid mp3 oga ogg opus wav wma",
    "code": "c cpp cs css go h htm html ini ipynb java js json jsonl kt ndjson php py rb rs sh sql swift "
    "tf toml ts tsx xml yaml yml",
    "image": "arw avif bmp cr2 dng gif heic heif ico jpeg jpg nef png psd svg tif tiff webp",
    "pdf": "pdf",
    "slides": "odp pps ppt pptx",
    "table": "arrow avro csv db numbers ods orc parquet sqlite tsv xls xlsx",
    "text": "doc docx epub log markdown md odt pages rst rtf tex txt",
    "video": "3gp avi m4v mkv mov mp4 mpeg mpg ogv webm wmv",
}
_ICONS = {extension: icon for icon, extensions in _EXTENSIONS.items() for extension in extensions.split()}


def file_type(key: str) -> str:
    """The name of an icon: ``image`` for ``a/b.JPG``, and ``file`` if the type is unknown."""
    _, dot, extension = key.rpartition(".")
    return _ICONS.get(extension.lower(), "file") if dot else "file"
