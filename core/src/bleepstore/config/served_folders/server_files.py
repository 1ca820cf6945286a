"""Lists the files that a server reads or runs, also those that do not exist yet.

See ``specs/storage/folders.md``.
"""

from __future__ import annotations

import contextlib
import os
import re
import site
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

from bleepstore.auth.users.key_file import KeyFile
from bleepstore.config.bucket_documents import ConfiguredDocument
from bleepstore.config.data_directory import VARIABLES, configured_files, values_in
from bleepstore.config.environment import SECRETS
from bleepstore.config.user_entries import PolicyFile
from bleepstore.settings import Settings
from bleepstore.storage.folder_urls import folder_of

Shape: TypeAlias = Literal["file", "place", "folder", "tree", "modules"]
"""What the server uses of a path. ``place``: some files in this folder, which are listed too. ``folder``: any
name in it. ``tree``: anything below it. ``modules``: anything below it that Python can import."""

_OF_LIBRARIES: Mapping[str, Shape] = {
    **dict.fromkeys(("LD_PRELOAD", "LD_AUDIT", "DYLD_INSERT_LIBRARIES", "OPENSSL_CONF"), "file"),
    **dict.fromkeys(("SSL_CERT_FILE", "AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"), "file"),
    **dict.fromkeys(("LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", "OPENSSL_MODULES", "SSL_CERT_DIR"), "folder"),
}
"""The variables of ld.so(8), dyld(1), openssl-env(7) and the SDKs that name code or trusted certificates."""
_OF_SYSTEM = ("/etc", "/etc/ssl", "/etc/ssl/certs", "/lib", "/lib64", "/usr/lib")
_CREDENTIALS = {
    "s3": (
        *("~/.aws/credentials", "~/.aws/config", "~/.aws/sso/", "~/.aws/models/", "~/.boto"),
        *("AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE", "AWS_CREDENTIAL_FILE", "BOTO_CONFIG"),
        *("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
    ),
    "gs": ("~/.config/gcloud/", "CLOUDSDK_CONFIG/", "GOOGLE_APPLICATION_CREDENTIALS"),
    "az": ("~/.azure/", "AZURE_CONFIG_DIR/", "AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_FEDERATED_TOKEN_FILE"),
}
"""The paths and variables by which the SDK of each cloud finds its keys. A folder ends with a slash."""


class ServerFile(NamedTuple):
    name: str
    """The setting, variable or purpose, for messages."""
    path: Path
    shape: Shape = "file"
    is_secret: bool = False
    """Clients must not read it. Other files only must not be changed."""


def named_files(settings: Settings, directory: Path) -> Iterator[ServerFile]:
    """The configuration, the files that it names, and the key file. Any of them can have a secret."""
    file = settings.server.configuration_file
    for name, path in configured_files(settings, Path(file) if file else None).items():
        if name != VARIABLES:
            yield ServerFile(name, Path(path), is_secret=True)
    if (key_file := KeyFile(settings.auth.key_file, directory).path) is not None:
        yield ServerFile("auth.key_file", key_file, is_secret=True)


def further_files(settings: Settings, directory: Path, environ: Mapping[str, str]) -> Iterator[ServerFile]:
    """The files besides :func:`named_files` that the settings and variables make a server use."""
    for name, path in values_in("", settings, Path):
        # These are the folder and the store themselves, or belong to engines that are not used.
        if name == "data_dir" or name.startswith(("storage.", "metadata.")):
            continue
        if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir can raise
            yield ServerFile(name, path, "tree", is_secret=True)
        elif not os.path.lexists(path) and name.partition(".")[0] in settings.sections:
            yield ServerFile(name, path, "place", is_secret=True)  # a plugin may create a folder there
    for name, policy in values_in("", settings, PolicyFile):
        yield ServerFile(name, policy.path)
    for name, document in values_in("", settings, ConfiguredDocument):
        if document.path is not None:
            yield ServerFile(name, document.path)
    key_file = settings.auth.key_file
    if key_file is None or key_file.absolute().parent == directory.absolute():
        yield ServerFile("auth.key_file", Path(f"{directory.absolute()}.key"))  # it would be preferred
    for name, value in (*os.environ.items(), *environ.items()):
        if value and re.fullmatch(r"(BLEEPSTORE|MINIO)_\w+_FILE|SSLKEYLOGFILE", name):
            is_written = name in ("BLEEPSTORE_RUN_FILE", "SSLKEYLOGFILE")
            for path in (Path(value), *([] if "/" in value else [SECRETS / value])):
                yield ServerFile(name, path, is_secret=is_written or os.path.lexists(path))
    yield ServerFile("the server's environment variables", Path("/proc/self/environ"), is_secret=True)
    target = str(getattr(settings.sections.get("backup"), "to", ""))
    if (backups := folder_of(target)) is not None:
        yield ServerFile("backup.to", backups, "tree", is_secret=True)
    for path in _temporary_folders():  # a backup has a copy of the database there
        yield ServerFile("the temporary folder (TMPDIR)", path, "folder", is_secret=bool(target))
    yield from _files_of_sdks(settings, target.partition(":")[0])


def _temporary_folders() -> Iterator[Path]:
    """The candidates of ``tempfile.gettempdir``, which would write a file, up to the first usable one."""
    chosen = getattr(sys.modules.get("tempfile"), "tempdir", None)
    if chosen:
        yield Path(os.fsdecode(chosen))  # child processes search again
    for name in filter(None, (*map(os.environ.get, ("TMPDIR", "TEMP", "TMP")), "/tmp", "/var/tmp", ".")):  # noqa: S108 - no write
        yield Path(name)
        if os.access(f"{name}/", os.W_OK | os.X_OK):
            return


def _files_of_sdks(settings: Settings, scheme: str) -> Iterator[ServerFile]:
    """The credentials of the clouds that the store uses. ``scheme`` is from the URL of its backups."""
    replicas = getattr(settings.sections.get("replication"), "targets", {}).values()
    uses_aws = (
        settings.encryption.kms == "aws"
        or any(target.type == "sqs" for target in settings.notifications.targets.values())
        or any(getattr(target, "credential_chain", False) for target in replicas)
    )
    entries = (*_CREDENTIALS.get(scheme, ()), *(_CREDENTIALS["s3"] if uses_aws else ()))
    for entry in entries:
        name = "" if entry.startswith("~") else entry.rstrip("/")
        if value := os.environ.get(name) if name else entry:
            path = Path(os.path.expanduser(value))  # noqa: PTH111 - Path.expanduser can raise
            shape: Shape = "tree" if entry.endswith("/") else "file"
            yield ServerFile(name or "cloud credentials", path, shape, os.path.lexists(path))
    if entries:  # an SDK can start a program that prints the keys
        yield from (ServerFile("PATH", Path(folder), "folder") for folder in os.get_exec_path())


def code_files() -> Iterator[ServerFile]:
    """The code that this process, its children or the next start would run. The largest parts come first."""
    for prefix in (sys.prefix, sys.base_prefix):
        yield ServerFile("Python's installation", Path(prefix), "place")
        yield ServerFile("Python's installation", Path(prefix, "lib"), "folder")
    if sys.executable:
        program = Path(sys.executable)
        for path in (program, program.with_name("pyvenv.cfg"), program.parent.parent / "pyvenv.cfg"):
            yield ServerFile("Python's installation", path)
        yield ServerFile("Python's installation", Path(f"{program}._pth"))
    entries = dict[str, str]()
    for name, entry in _search_path():
        entries.setdefault(entry, name)
    yield from (ServerFile(name, Path(entry), "modules") for entry, name in entries.items())
    for entry in entries:
        for link in filter(_is_linked_module, _entries(entry)):
            yield ServerFile("a linked module", Path(link), "tree")
    yield from _imported_files()
    for cache in filter(None, (sys.pycache_prefix, os.environ.get("PYTHONPYCACHEPREFIX"))):
        yield ServerFile("PYTHONPYCACHEPREFIX", Path(cache), "tree")
    for name, shape in _OF_LIBRARIES.items():
        if value := os.environ.get(name):
            paths = re.split("[: ]" if name == "LD_PRELOAD" else "[:;]", value)
            # The loader searches a library without a slash. An empty entry of a list is the current folder.
            is_searched = shape == "file" and name.startswith("LD_")
            yield from (ServerFile(name, Path(one), shape) for one in paths if "/" in one or not is_searched)
    yield from (ServerFile("the operating system", Path(folder), "folder") for folder in _OF_SYSTEM)


def _search_path() -> Iterator[tuple[str, str]]:
    """The entries of ``sys.path``, and those that Python would add if they existed. Each has its source."""
    if variable := os.environ.get("PYTHONPATH"):
        yield from (("PYTHONPATH", entry) for entry in variable.split(os.pathsep))
    archive = "python{}{}.zip".format(*sys.version_info)
    for entry in (*sys.path, Path(sys.base_prefix, sys.platlibdir, archive)):
        yield "Python's search path (sys.path)", str(entry)
    # Some child processes get neither the options nor the variables that turn the user's folder off.
    has_user_site = site.ENABLE_USER_SITE or sys.base_prefix in site.PREFIXES
    for folder in (*site.getsitepackages(), *([site.getusersitepackages()] if has_user_site else ())):
        yield "Python's packages", folder
        for file in _entries(folder):
            if file.name.endswith(".pth"):
                with contextlib.suppress(OSError):
                    for line in os.fsdecode(Path(file).read_bytes()).splitlines():
                        if line.strip() and not line.startswith(("#", "import ", "import\t")):
                            yield file.name, str(Path(folder, line.rstrip()))


def _entries(folder: str) -> list[os.DirEntry[str]]:
    try:
        return list(os.scandir(folder or "."))
    except (OSError, ValueError):
        return []


def _is_linked_module(entry: os.DirEntry[str]) -> bool:
    return entry.is_symlink() and (is_importable(entry.name) or entry.name.endswith(".pth"))


def is_importable(name: str) -> bool:
    """Whether Python could use a name in a folder of its search path: as a module, or to find plugins."""
    return name.isidentifier() or name.endswith((".py", ".pyc", ".so", "-info", ".egg"))


def _imported_files() -> Iterator[ServerFile]:
    """The script and the packages. An editable installation can have a finder instead of a search path."""
    for name, module in list(sys.modules.items()):
        if "." in name or name in sys.stdlib_module_names:
            continue
        values = getattr(module, "__dict__", {})
        folders = values.get("MAPPING", {}).values() if name.startswith("__editable__") else ()
        for folder in (*folders, *(paths if isinstance(paths := values.get("__path__"), list) else ())):
            yield ServerFile(f"the package {name}", Path(folder), "tree")
        if isinstance(file := values.get("__file__"), str) and not file.startswith("<"):
            yield ServerFile("the program" if name == "__main__" else f"the module {name}", Path(file))
