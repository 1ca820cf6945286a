"""Reads the four settings that decide about access to a bucket: policy, ACL, block and Object Ownership.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError

from bleepstore_console.client_calls import SIGNED_OUT, suppress_error
from bleepstore_console.sections.documents import (
    ACL,
    EVERYONE,
    POLICY,
    POLICY_STATUS,
    PUBLIC_ACCESS_BLOCK,
    Document,
    is_true,
    read_element,
    read_text,
    texts,
)
from bleepstore_console.sections.policy_grants import Extent, PolicyGrants, read_grants

OWNERSHIP = Document("ownershipControls")
ALL_ACCOUNTS = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
BLOCK_FLAGS = {
    "IgnorePublicAcls": "Public ACLs of the bucket and its objects have no effect.",
    "RestrictPublicBuckets": "A public policy has no effect for anonymous clients and other accounts.",
    "BlockPublicAcls": "New public ACLs are refused.",
    "BlockPublicPolicy": "New public policies are refused.",
}
"""The flags of a public access block, with their effects. The last two leave existing access as it is."""


class AclGrant(NamedTuple):
    grantee: str
    """The URI of a group, or the id of an account."""
    permission: str


@dataclass
class AccessSettings:
    """A setting that could not be read has its default here, and is named in ``unread``."""

    policy: PolicyGrants = field(default_factory=lambda: PolicyGrants({}))
    acl: list[AclGrant] = field(default_factory=list)
    """The grants that are in effect, except those of the owner."""
    owner: str = ""
    """The id of the bucket's owner. Empty if ACLs are disabled."""
    block: list[str] = field(default_factory=list)
    """The flags that are set."""
    is_block_supported: bool = False
    are_acls_disabled: bool = False
    is_policy_blocked: bool = False
    """Whether the policy is public, and the block takes its effect away."""
    unread: list[str] = field(default_factory=list)
    has_failed_read: bool = False
    """Whether a setting is unread for another reason than a missing permission."""

    @property
    def ignores_public_acls(self) -> bool:
        return self.are_acls_disabled or "IgnorePublicAcls" in self.block

    @property
    def block_effects(self) -> list[str]:
        effects = dict(BLOCK_FLAGS)
        if self.policy.public and not self.is_policy_blocked:
            verb = "may stay" if "policy status" in self.unread else "stays"
            effects["RestrictPublicBuckets"] = f"The current policy {verb} in effect."
        return [effects[flag] for flag in self.block]

    @property
    def accepts_public_policy(self) -> bool:
        """Whether a new public statement would be saved and have an effect."""
        return "BlockPublicPolicy" not in self.block and "RestrictPublicBuckets" not in self.block


async def read_settings(client: Client, bucket: str) -> AccessSettings:
    """Read all four settings. Raises ClientError only if the session has ended."""
    settings = AccessSettings()
    with _note_failure(settings, "policy"):
        settings.policy = read_grants(await read_text(client, bucket, POLICY), bucket)
    with _note_failure(settings, "public access block"), suppress_error(501):
        block = await read_element(client, bucket, PUBLIC_ACCESS_BLOCK)
        settings.block = [flag for flag in BLOCK_FLAGS if is_true(block, flag)]
        settings.is_block_supported = True
    with _note_failure(settings, "object ownership"), suppress_error(501, "OwnershipControlsNotFoundError"):
        ownership = await read_element(client, bucket, OWNERSHIP)
        settings.are_acls_disabled = texts(ownership, "Rule/ObjectOwnership") == ["BucketOwnerEnforced"]

    if not settings.are_acls_disabled:
        with _note_failure(settings, "ACL"):
            acl = await read_element(client, bucket, ACL)
            settings.owner = "".join(texts(acl, "Owner/ID"))
            settings.acl = _grants(acl)
    if settings.ignores_public_acls:
        settings.acl = [grant for grant in settings.acl if grant.grantee not in (EVERYONE, ALL_ACCOUNTS)]

    if settings.policy.public and "RestrictPublicBuckets" in settings.block:
        settings.is_policy_blocked = max(settings.policy.public.values()) > Extent.CONDITIONAL
        if not settings.is_policy_blocked:
            # A policy for the anonymous clients of one network is not "public", and the block lets it pass.
            with _note_failure(settings, "policy status"):
                status = await read_element(client, bucket, POLICY_STATUS)
                settings.is_policy_blocked = is_true(status, "IsPublic")
    return settings


@contextmanager
def _note_failure(settings: AccessSettings, name: str) -> Iterator[None]:
    try:
        yield
    except (ClientError, ValueError) as error:
        if isinstance(error, ClientError) and error.code in SIGNED_OUT:
            raise
        settings.unread.append(name)
        is_refused = isinstance(error, ClientError) and error.status == 403
        if not is_refused:
            settings.has_failed_read = True


def _grants(acl: Element | None) -> list[AclGrant]:
    if acl is None:
        return []
    owner = acl.findtext("Owner/ID", "")
    grants = []
    for grant in acl.iterfind("AccessControlList/Grant"):
        grantee = grant.findtext("Grantee/URI") or grant.findtext("Grantee/ID") or ""
        if grantee != owner:
            grants.append(AclGrant(grantee, grant.findtext("Permission", "")))
    return grants
