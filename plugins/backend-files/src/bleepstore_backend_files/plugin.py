"""The plugin for ``storage.backend: files``."""

from __future__ import annotations

import os
from collections.abc import Iterable

from bleepstore.exchange import Services
from bleepstore.plugin import Context, ProblemCheck, StorageSpec, StorageUrl, hookimpl
from bleepstore.problems import Problem
from bleepstore.storage import StorageBackend

from bleepstore_backend_files.settings import FilesSettings, FolderSettings


def build(context: Context) -> StorageBackend:
    if not os.supports_dir_fd and not isinstance(context.section, FilesSettings):
        from bleepstore_backend_files.backups.plain_target import PlainTarget

        return PlainTarget(context.section.path)
    if not isinstance(context.section, FilesSettings):
        from bleepstore_backend_files.backups.backup_target import FilesBackupTarget

        return FilesBackupTarget(context.section, context.directory)
    from bleepstore_backend_files.backend import FilesBackend

    backend = FilesBackend(context.section, context.directory)
    context.shared[FilesBackend] = backend  # ``services.storage`` may be a plugin's wrapper around it
    return backend


async def _problems(services: Services) -> Iterable[Problem]:
    from bleepstore_backend_files import folder_problems
    from bleepstore_backend_files.backend import FilesBackend

    backend = services.storage
    if not isinstance(backend, FilesBackend) or backend.read_only:
        return ()
    return await backend.calls.run(backend.place, folder_problems.find, backend.folder)


class FilesPlugin:
    """Serves the files of an ordinary folder."""

    name = "files"
    requires_api = (2, 8)

    @hookimpl
    def bleepstore_storage_backends(self) -> Iterable[StorageSpec]:
        url = StorageUrl(scheme="file", path="path", read_only="read_only", section=FolderSettings)
        return (StorageSpec(name="files", build=build, section=FilesSettings, url=url),)

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        is_used = context.settings.storage.backend == self.name
        return (ProblemCheck(name="served folder", run=_problems),) if is_used else ()

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        # Commands do not call this hook, so they keep the settings that the last server recorded.
        if services.settings.storage.backend == self.name:
            from bleepstore_backend_files.backend import FilesBackend

            backend = services.shared.get(FilesBackend)
            if backend is not None:
                backend.folder.mounts.record_server()
                if services.metadata.is_writer:
                    backend.check_excluded_names()


plugin = FilesPlugin()
