"""The plugin: the section ``select`` and the operation SelectObjectContent."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Load, Operation, Reply
from bleepstore.interprocess import system
from bleepstore.plugin import Context, SectionSpec, hookimpl

from bleepstore_select.select_settings import SelectSettings


class SelectPlugin:
    """SQL queries on CSV, JSON and Parquet objects."""

    name = "select"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_sections(self) -> Iterable[SectionSpec]:
        return (SectionSpec(name="select", section=SelectSettings),)

    @hookimpl
    def bleepstore_operations(self, context: Context) -> Iterable[Operation]:
        from bleepstore.shares import Slots

        settings: SelectSettings = context.settings.sections.get("select") or SelectSettings()
        slots = Slots(settings.queries, spare=1, user_spare=1)

        async def select_object_content(x: Exchange) -> Reply:
            if x.identity.anonymous:
                raise S3Error(
                    "AccessDenied", "S3 Select does not support anonymous access. Sign the request."
                )
            if reason := system.not_on_windows("S3 Select"):
                raise S3Error("NotImplemented", reason)
            from bleepstore_select.running_query import answer

            return await answer(x, settings, slots, context.log)

        operation = Operation(
            name="SelectObjectContent",
            method="POST",
            scope=Scope.OBJECT,
            query=("select",),
            permission=Permission(action="s3:GetObject", right=AclRight.READ, on=Scope.OBJECT),
            loads=Load.OBJECT_DATA,
            queries_object=True,
            handler=select_object_content,
        )
        return (operation,)


plugin = SelectPlugin()
