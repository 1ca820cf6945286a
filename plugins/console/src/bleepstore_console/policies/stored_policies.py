"""Reads, saves and deletes one policy: managed, inline in a user or a group, or that of a bucket.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_managed-versioning.html
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import unquote
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.rendering import address

BUILT_IN = "arn:aws:iam::aws:policy/"
LIST = "/users/policies"


class Stored(NamedTuple):
    document: str = ""
    """Empty if the policy does not exist."""
    is_configured: bool = False


class PolicyPlace(NamedTuple):
    """Where a policy is stored. Its methods raise ClientError."""

    kind: str
    """``managed``, ``user``, ``group`` or ``bucket``."""
    holder: str = ""
    """The user, the group or the bucket."""
    name: str = ""
    """The name is empty for a new policy, and for a bucket policy."""
    arn: str = ""

    @classmethod
    def of(cls, query: Mapping[str, str]) -> PolicyPlace:
        for kind in ("user", "group"):
            if query.get(kind):
                return cls(kind, query[kind], query.get("name", ""))
        return cls.managed(query.get("arn", ""))

    @classmethod
    def managed(cls, arn: str) -> PolicyPlace:
        return cls("managed", name=arn.rpartition("/")[2], arn=arn)

    @property
    def is_new(self) -> bool:
        return self.kind != "bucket" and not self.name

    @property
    def origin(self) -> str:
        """The policy's name in the server's explanations."""
        if self.kind == "bucket":
            return "the bucket policy"
        return f"policy {self.name}{f' of {self.kind} {self.holder}' if self.holder else ''}"

    def address(self, **query: str) -> str:
        """The address of the policy's editor."""
        if self.kind == "bucket":
            return address(f"/buckets/{self.holder}/policy", **query)
        own = {self.kind: self.holder, "name": self.name} if self.holder else {"arn": self.arn}
        return address(f"{LIST}/edit", **own, **query)

    @property
    def parent(self) -> str:
        """The address of the page that lists it."""
        return {
            "bucket": address(f"/buckets/{self.holder}/settings/policy"),
            "user": address("/users", user=self.holder),
            "group": address("/users/groups", group=self.holder),
        }.get(self.kind, LIST)

    async def read(self, client: Client) -> Stored:
        if self.kind == "bucket":
            with suppress_error("NoSuchBucketPolicy"):
                reply = await client.request("GET", f"/{self.holder}", {"policy": ""})
                return Stored((await reply.read()).decode(errors="replace"))
        elif self.name and self.holder:
            with suppress_error("NoSuchEntity"):
                return Stored(unquote((await self._inline(client, "Get")).findtext("{*}PolicyDocument", "")))
        elif self.arn:
            policy = await client.iam("GetPolicy", PolicyArn=self.arn)
            default = policy.findtext("{*}Policy/{*}DefaultVersionId", "")
            version = await client.iam("GetPolicyVersion", PolicyArn=self.arn, VersionId=default)
            is_configured = policy.findtext("{*}Policy/{*}Configured") == "true"
            return Stored(unquote(version.findtext(".//{*}Document", "")), is_configured)
        return Stored()

    async def save(self, client: Client, document: str) -> PolicyPlace:
        """Store the document. Returns the place, which has the ARN if a managed policy was created."""
        if self.kind == "bucket":
            await client.document("PUT", f"/{self.holder}", {"policy": ""}, document.encode())
        elif self.holder:
            await self._inline(client, "Put", PolicyDocument=document)
        elif self.arn:
            await self._add_version(client, document)
        else:
            created = await client.iam("CreatePolicy", PolicyName=self.name, PolicyDocument=document)
            return self.managed(created.findtext("{*}Policy/{*}Arn", ""))
        return self

    async def delete(self, client: Client) -> None:
        if self.kind == "bucket":
            await client.document("DELETE", f"/{self.holder}", {"policy": ""})
        elif self.holder:
            await self._inline(client, "Delete")
        else:
            await self._delete_managed(client)

    async def _inline(self, client: Client, verb: str, **parameters: str) -> Element:
        kind = self.kind.title()
        named = {f"{kind}Name": self.holder, "PolicyName": self.name}
        return await client.iam(f"{verb}{kind}Policy", **named, **parameters)

    async def _add_version(self, client: Client, document: str) -> None:
        """Add a default version, and delete the oldest one if the policy already has five.

        The server checks the document first, so a mistake deletes no version.
        """
        version = {"PolicyArn": self.arn, "PolicyDocument": document, "SetAsDefault": "true"}
        try:
            await client.iam("CreatePolicyVersion", **version)
        except ClientError as error:
            if error.code != "LimitExceeded" or "versions" not in error.message:
                raise
            for oldest in (await self._older_versions(client))[-1:]:
                await client.iam("DeletePolicyVersion", PolicyArn=self.arn, VersionId=oldest)
            await client.iam("CreatePolicyVersion", **version)

    async def _delete_managed(self, client: Client) -> None:
        policy = await client.iam("GetPolicy", PolicyArn=self.arn)
        counts = ("AttachmentCount", "PermissionsBoundaryUsageCount")
        if any(policy.findtext(f"{{*}}Policy/{{*}}{name}", "0") != "0" for name in counts):
            raise ClientError(409, "DeleteConflict", "Remove it from its users and groups first.")
        with suppress_error("DeleteConflict"):  # it has older versions, and the visitor may delete it
            await client.iam("DeletePolicy", PolicyArn=self.arn)
            return
        for version in await self._older_versions(client):
            await client.iam("DeletePolicyVersion", PolicyArn=self.arn, VersionId=version)
        await client.iam("DeletePolicy", PolicyArn=self.arn)

    async def _older_versions(self, client: Client) -> list[str]:
        """The versions that are not in effect, the newest first."""
        return [
            version.findtext("{*}VersionId", "")
            async for version in client.iam_members("ListPolicyVersions", "Versions", PolicyArn=self.arn)
            if version.findtext("{*}IsDefaultVersion") != "true"
        ]
