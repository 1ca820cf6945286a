"""Sends the tags, the ACL, the lock and the annotations of a version to its copy.

Each request has the present state and not a difference, so it can be repeated.
"""

from __future__ import annotations

from bleepstore import xml
from bleepstore.auth.policies import acl
from bleepstore.client import ClientError
from bleepstore.exchange import Services
from bleepstore.http.dates import iso_time
from bleepstore.metadata import Lock, ObjectRecord
from bleepstore.metadata.replication import ACL, LEGAL_HOLD, RETENTION, TAGS
from bleepstore.objects.annotation_values import decrypt_value
from bleepstore.s3.headers.lock_headers import BYPASS_HEADER
from bleepstore.s3.other_servers.replica_protocol import CHANGE, REPLICA
from bleepstore.s3.tags import tagging
from bleepstore.xml import shapes

from bleepstore_features.replication.destination import Destination
from bleepstore_features.replication.failures import ErrorWithReason

CHANGES = (TAGS, RETENTION, LEGAL_HOLD, ACL)
"""The changes are sent in this order. The ACL is last, because targets refuse it most often."""
DENIALS = {
    TAGS: "DstPutTaggingNotPermitted",
    RETENTION: "DstPutRetentionNotPermitted",
    LEGAL_HOLD: "DstPutLegalHoldNotPermitted",
    ACL: "DstPutAclNotPermitted",
}
"""The ``failureReason`` if the target denies a change."""
DELETED = frozenset({"NoSuchKey", "NoSuchVersion"})
"""Errors if the target does not have the copy any more. There is nothing to change then."""
WITHOUT_ACLS = frozenset({"AccessControlListNotSupported", "NotImplemented"})
"""Errors of buckets and servers without ACLs. As on AWS, their copies are private."""


class VersionChanges:
    """The changes of one version."""

    def __init__(self, services: Services, destination: Destination, record: ObjectRecord, copy: str) -> None:
        """Prepare to update the copy of ``record``, whose version id at the target is ``copy``."""
        self._services = services
        self._destination = destination
        self._record = record
        self._copy = copy

    async def send(self, change: int) -> None:
        """Send one of :data:`CHANGES`. Raises ClientError."""
        send = {TAGS: self._tags, ACL: self._acl, RETENTION: self._retention, LEGAL_HOLD: self._legal_hold}
        try:
            await send[change]()
        except ClientError as error:
            if error.code == "AccessDenied":
                raise ErrorWithReason(error.status, error.code, error.message, DENIALS[change]) from error
            lacks_acls = change == ACL and error.code in WITHOUT_ACLS
            if error.code not in DELETED and not lacks_acls:
                raise

    async def _request(
        self, method: str, resource: str, document: object = None, *, bypass: bool = False
    ) -> None:
        headers = {REPLICA: CHANGE} if self._destination.identity else {}
        if bypass:
            headers[BYPASS_HEADER] = "true"
        body = b"" if document is None else xml.write(document)
        query = {resource: "", "versionId": self._copy}
        await self._destination.document(method, self._record.key, query, headers, body)

    async def _tags(self) -> None:
        stored = self._record.properties.tags
        if stored is None:
            await self._request("DELETE", "tagging")
        else:
            await self._request("PUT", "tagging", tagging(stored))

    async def _acl(self) -> None:
        """Send the ACL. Grants to the owner become grants to the owner of the copy."""
        query = {"acl": "", "versionId": self._copy}
        existing, _ = await self._destination.document("GET", self._record.key, query)
        owner = existing.findtext("{*}Owner/{*}ID") or ""
        properties = self._record.properties
        # A grant that is older than the dialect has no effect here, and must not publish the copy.
        stored = None if acl.dialect_ignores_acls(self._services) else properties.acl
        source = acl.effective(stored, properties.owner)

        def grantee(name: str) -> shapes.Grantee:
            if name in acl.GROUPS:
                return shapes.Grantee(type="Group", uri=name)
            return shapes.Grantee(type="CanonicalUser", id=owner if name == source.owner else name)

        grants = tuple(
            shapes.Grant(grantee=grantee(grant.grantee), permission=grant.permission)
            for grant in source.grants
        )
        await self._request(
            "PUT", "acl", shapes.AccessControlPolicy(owner=shapes.Owner(id=owner), grants=grants)
        )

    async def _retention(self) -> None:
        """Send the retention.

        The bypass is requested only if it is needed, to shorten or remove a retention.
        """
        lock = await self._services.metadata.lock(self._record) or Lock()
        retention = shapes.Retention()
        if lock.until is not None and lock.until > self._services.clock():
            retention = shapes.Retention(mode=lock.mode, retain_until_date=iso_time(lock.until))
        try:
            await self._request("PUT", "retention", retention)
        except ClientError as error:
            if error.status not in (400, 403):
                raise
            await self._request("PUT", "retention", retention, bypass=True)

    async def _legal_hold(self) -> None:
        lock = await self._services.metadata.lock(self._record) or Lock()
        await self._request("PUT", "legal-hold", shapes.LegalHold(status="ON" if lock.hold else "OFF"))

    async def send_annotations(self) -> None:
        """Send the annotations.

        The target must be a BleepStore: ignoring ``?annotation`` would overwrite or delete the object.

        Raises ClientError, StorageFault.
        """
        try:
            await self._annotations({"annotation": "", "versionId": self._copy})
        except ClientError as error:
            if error.code not in (*DELETED, "NotImplemented"):  # or the target does not store annotations
                raise

    async def _annotations(self, query: dict[str, str]) -> None:
        reads = self._services.metadata.annotation_reads
        destination = self._destination
        record = self._record
        if reads is None:
            return
        listing, _ = await destination.document("GET", record.key, query)
        existing = {
            entry.findtext("{*}AnnotationName", ""): entry.findtext("{*}ETag", "").strip('"')
            for entry in listing.iterfind("{*}Annotations/{*}AnnotationEntry")
        }
        wanted = await reads.page(record)
        removed_names = existing.keys() - {annotation.name for annotation in wanted}
        for name in removed_names:
            await self._annotate("DELETE", {**query, "annotationName": name})
        for annotation in wanted:
            name = annotation.name
            if existing.get(name) == annotation.etag:
                continue
            stored = await reads.get(record, name)
            if stored is None:
                continue
            text = await decrypt_value(self._services.objects, *stored)
            named_query = {**query, "annotationName": name}
            # With SSE-KMS equal texts have different ETags, and a locked copy refuses to replace one.
            if name not in existing or await destination.read(record.key, named_query) != text:
                await self._annotate("PUT", named_query, text)

    async def _annotate(self, method: str, query: dict[str, str], text: bytes = b"") -> None:
        """Put or delete an annotation.

        The bypass is requested only if it is needed, for a copy with a retention.
        """
        try:
            await self._destination.send(method, self._record.key, query, body=text)
        except ClientError as error:
            if error.status != 403 or "object lock" not in str(error):
                raise
            await self._destination.send(method, self._record.key, query, {BYPASS_HEADER: "true"}, text)
