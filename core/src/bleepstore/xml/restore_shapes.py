"""The document of RestoreObject, without the elements of its type SELECT."""

from __future__ import annotations

from bleepstore.xml.elements import Shape


class GlacierJobParameters(Shape):
    tier: str | None = None


class RestoreRequest(Shape):
    days: int | None = None
    glacier_job_parameters: GlacierJobParameters | None = None
    type: str | None = None
    tier: str | None = None
    description: str | None = None
