"""The permissions for the tags and annotations of an object, which copies need in addition to their own."""

from __future__ import annotations

from bleepstore.access import AclRight, Permission, Scope

READ_TAGS = Permission(action="s3:GetObjectTagging", right=AclRight.OWNER, on=Scope.OBJECT)
"""The permission of GetObjectTagging. Also needed to see the number of tags in a reply."""
READ_ANNOTATIONS = Permission(action="s3:GetObjectAnnotation", right=AclRight.OWNER, on=Scope.OBJECT)
# ACLs grant these two together with the right to write.
SET_NEW_TAGS = Permission(action="s3:PutObjectTagging", right=AclRight.WRITE, on=Scope.BUCKET)
SET_NEW_ANNOTATIONS = Permission(action="s3:PutObjectAnnotation", right=AclRight.WRITE, on=Scope.BUCKET)
