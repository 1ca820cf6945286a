"""What a bucket with versioning must contain, now and at each earlier moment."""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta

from tests.support.waiting import wait_for


@dataclass(eq=False)
class Version:
    """Tags, annotations and the hold change in place: undo restores a version as it is now."""

    id: str
    body: bytes | None
    """``None``: a delete marker."""
    is_encrypted: bool = False
    tags: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, bytes] = field(default_factory=dict)
    is_held: bool = False
    is_removed: bool = False

    def copy(self, version_id, **changes):
        copied = {"tags": dict(self.tags), "annotations": dict(self.annotations), "is_held": False}
        return replace(self, id=version_id, **copied | changes)

    @property
    def content(self):
        return self.body, self.tags, self.annotations


@dataclass
class Moment:
    time: datetime
    latest: dict[str, Version]

    @property
    def objects(self):
        return {key: version for key, version in self.latest.items() if version.body is not None}

    @property
    def lost_keys(self):
        """The keys whose version of that time was removed permanently. Undo promises nothing for them."""
        return {key for key, version in self.latest.items() if version.is_removed}


@dataclass
class BucketModel:
    name: str
    versions: dict[str, list[Version]] = field(default_factory=dict)
    """The oldest first."""
    moments: list[Moment] = field(default_factory=list)

    def add(self, key, version):
        self.versions.setdefault(key, []).append(version)

    def remove(self, key, version):
        version.is_removed = True
        self.versions[key].remove(version)

    @property
    def latest(self):
        return {key: versions[-1] for key, versions in self.versions.items() if versions}

    @property
    def objects(self):
        return {key: version for key, version in self.latest.items() if version.body is not None}

    def remaining_object(self, key, moment):
        """The object of a moment, as if the removed versions had never existed. Ids ascend with time."""
        newest = moment.latest[key].id if key in moment.latest else ""
        versions = [one for one in self.versions[key] if one.id <= newest]
        return versions[-1] if versions and versions[-1].body is not None else None

    def stored(self):
        """Key and version of all versions that are not delete markers."""
        return [(key, one) for key, kept in self.versions.items() for one in kept if one.body is not None]


def next_moment():
    """A time after all earlier writes and before all later ones."""
    moment = datetime.now(UTC) + timedelta(milliseconds=1)
    wait_for(lambda: datetime.now(UTC) > moment + timedelta(milliseconds=1))
    return moment
