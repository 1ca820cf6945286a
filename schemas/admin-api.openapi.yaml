openapi: 3.1.0
info:
  title: BleepStore admin API
  version: "1.0"
  description: >-
    The paths under /_bleepstore/, which are not part of S3. If the host name contains a bucket (virtual-host style),
    these paths are object keys in that bucket instead. specs/server/admin-api.md describes signing, permissions, errors and
    pagination.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: http://127.0.0.1:9000
paths:
  /_bleepstore/health/live:
    get:
      operationId: live
      summary: Check that the process responds.
      security: []
      responses:
        "200":
          description: The process is running.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
  /_bleepstore/health/ready:
    get:
      operationId: ready
      summary: Check that metadata and storage can serve requests.
      security: []
      parameters:
        - name: files
          in: query
          description: A cluster node also returns 503 while it counts or fetches its files.
          schema:
            type: boolean
      responses:
        "200":
          description: Requests will succeed.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        "400":
          description: The parameter is not a boolean.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        "503":
          description: Requests would fail. The reply contains the reason.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
  /_bleepstore/metrics:
    get:
      operationId: metrics
      summary: Metrics for Prometheus. Clients on other machines or behind a proxy need the token.
      security:
        - {}
        - metricsToken: []
      responses:
        "200":
          description: The metrics as text, or in the OpenMetrics format if the client requests it.
          content:
            text/plain:
              schema:
                type: string
            application/openmetrics-text:
              schema:
                type: string
        "403":
          description: The client is on another machine or behind a proxy, and has no valid token.
          content:
            text/plain:
              schema:
                type: string
  /_bleepstore/openapi/s3.yaml:
    get:
      operationId: s3Schema
      summary: The OpenAPI schema of the S3 API that this server implements.
      security: []
      responses:
        "200":
          description: The schema.
          content:
            application/yaml:
              schema: {}
  /_bleepstore/v1/server:
    get:
      operationId: GetServer
      summary: The version, workers, engines, disks and disabled features of this server or node.
      responses:
        "200":
          description: The state of the server.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Server"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/configuration:
    get:
      operationId: GetConfiguration
      summary: The active settings, and the source of each.
      responses:
        "200":
          description: All settings.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Configuration"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets:
    get:
      operationId: ListBuckets
      summary: The buckets of all accounts by name, with usage and quota.
      parameters:
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Limit"
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Buckets"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}:
    get:
      operationId: GetBucket
      summary: Usage and quota of a bucket.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: The bucket.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Bucket"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/quota:
    put:
      operationId: SetBucketQuota
      summary: Set a bucket's quota. null means unlimited. Existing objects are kept.
      description: >-
        Quotas count more than the sizes that this API reports (see docs/secure/quotas.md). A quota stays in effect
        until it is set again, or until the server starts with a changed quota in its configuration. Deleting a bucket
        deletes its quota, and a new bucket with the same name has none. For a limit that always applies, use
        SetAccountQuota. A served cloud bucket enforces no quotas: a new limit gets 501, and an existing one can be removed.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Quota"
      responses:
        "200":
          description: The bucket with the new quota.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Bucket"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/accounts:
    get:
      operationId: ListAccounts
      summary: The configured accounts, each with its total usage and quota.
      description: Objects written by users belong to the root account.
      responses:
        "200":
          description: All accounts.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Accounts"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/accounts/{account}/quota:
    put:
      operationId: SetAccountQuota
      summary: Set the total quota for all of an account's buckets. null means unlimited.
      description: >-
        The quota stays in effect until it is set again, or until the server starts with a changed quota in its
        configuration. In a served cloud bucket, a new limit gets 501.
      parameters:
        - $ref: "#/components/parameters/Account"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Quota"
      responses:
        "200":
          description: The account with the new quota.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Account"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/uploads:
    get:
      operationId: ListUploads
      summary: Unfinished multipart uploads, by key.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/AfterKey"
        - $ref: "#/components/parameters/AfterUpload"
        - $ref: "#/components/parameters/UploadLimit"
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Uploads"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/uploads/{upload}:
    delete:
      operationId: AbortUpload
      summary: Abort a multipart upload, and free the space of its parts.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Upload"
        - $ref: "#/components/parameters/Key"
      responses:
        "200":
          description: The aborted upload.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Upload"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/lifecycle:
    get:
      operationId: ListExpirations
      summary: Objects that the lifecycle rules of a bucket will remove. This call removes nothing.
      description: >-
        Lists, by key, what lifecycle rules and the keep_deleted setting will remove or change by the next midnight
        (UTC), or by the midnight that days selects.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Days"
        - $ref: "#/components/parameters/Disabled"
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Expirations"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/lifecycle/object:
    get:
      operationId: ExplainExpiration
      summary: The effect of each lifecycle rule on each version of an object.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Key"
      responses:
        "200":
          description: The newest 100 versions.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ExplainedVersions"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/keep-deleted:
    get:
      operationId: GetKeepDeleted
      summary: How many days a bucket keeps deleted and replaced objects.
      description: Open to non-administrators. Requires s3:GetLifecycleConfiguration.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: The setting.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/KeepDeleted"
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: SetKeepDeleted
      summary: Keep deleted and replaced objects for some days. This enables versioning.
      description: Open to non-administrators. Requires s3:PutLifecycleConfiguration and s3:PutBucketVersioning.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [days]
              additionalProperties: false
              properties:
                days:
                  type: integer
                  minimum: 1
                  maximum: 36500
      responses:
        "200":
          description: The new setting.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/KeepDeleted"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: DeleteKeepDeleted
      summary: Stop keeping deleted objects. Objects that are already deleted are kept until they expire.
      description: Open to non-administrators. Requires s3:PutLifecycleConfiguration and s3:PutBucketVersioning.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: The new setting.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/KeepDeleted"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/find:
    get:
      operationId: ListMatchingObjects
      summary: Search for objects by key. Results are in key order.
      description: >-
        Open to non-administrators. Requires s3:ListBucket. Conditions on s3:prefix apply to the prefix parameter, as in
        ListObjectsV2. Unsigned requests are rejected, even for public buckets.


        Only current objects are searched, not deleted objects or older versions. There is no index, so the server reads
        every key. Each response arrives after about a quarter of a second with the matches so far, possibly none. The
        search is complete when after is null. All searches in a worker take turns, and together use at most one CPU.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Text"
        - $ref: "#/components/parameters/Words"
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/ObjectLimit"
      responses:
        "200":
          description: The next matching objects.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FoundObjects"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/sorted:
    get:
      operationId: ListSortedObjects
      summary: The newest or the biggest objects.
      description: >-
        Open to non-administrators. Requires s3:ListBucket, and searches like ListMatchingObjects. Each response
        contains the top objects among the keys that it covered. Continue until after is null, and merge the lists.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - name: by
          in: query
          required: true
          description: The order.
          schema: {type: string, enum: [newest, biggest]}
        - $ref: "#/components/parameters/Text"
        - $ref: "#/components/parameters/Words"
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/ObjectLimit"
      responses:
        "200":
          description: The newest or biggest objects in the next range of keys.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FoundObjects"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/folder:
    get:
      operationId: ListFolder
      summary: All objects and common prefixes of a folder.
      description: >-
        Open to non-administrators. Requires s3:ListBucket. Intended for clients that sort a folder. prefix and
        delimiter work as in ListObjectsV2, and policy conditions apply as they would to a ListObjectsV2 with these two
        parameters and no max-keys. Times are in milliseconds since 1970.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
        - name: delimiter
          in: query
          schema: {type: string}
        - name: limit
          in: query
          description: The maximum number of entries. An object whose key is the prefix does not count.
          schema: {type: integer, minimum: 1, maximum: 10000, default: 10000}
      responses:
        "200":
          description: The entries. If there are more than the limit, complete is false and the lists are empty.
          content:
            application/json:
              schema:
                type: object
                required: [complete, folders, objects]
                properties:
                  complete: {type: boolean}
                  folders: {type: array, items: {type: string}}
                  objects:
                    type: object
                    description: Columns of the same length, in the order of the keys.
                    required: [key, size, etag, modified_ms]
                    properties:
                      key: {type: array, items: {type: string}}
                      size: {type: array, items: {type: integer}}
                      etag: {type: array, items: {type: string}}
                      modified_ms: {type: array, items: {type: integer}}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/snapshots:
    get:
      operationId: ListSnapshots
      summary: The snapshots of a bucket, oldest first.
      description: Open to non-administrators. Requires bleepstore:ReadSnapshot on the bucket.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: All snapshots.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Snapshots"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: AddSnapshot
      summary: Take a snapshot.
      description: >-
        Open to non-administrators. Requires bleepstore:CreateSnapshot on the bucket. The call copies for up to 2
        seconds, and the server then continues in the background. Poll GetSnapshot until state is ready. A 404 while
        polling means that the copy was removed, or was abandoned because the disk is full.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name:
                  type: [string, "null"]
                  pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$"
                  description: Must not consist of 19 digits. Defaults to the snapshot's version.
      responses:
        "200":
          description: The snapshot, which may be unfinished.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Snapshot"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/snapshots/{snapshot}:
    get:
      operationId: GetSnapshot
      summary: One snapshot with the progress of its copy.
      description: Open to non-administrators. Requires bleepstore:ReadSnapshot on the bucket.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Snapshot"
      responses:
        "200":
          description: The snapshot.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Snapshot"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: RemoveSnapshot
      summary: Delete a snapshot, even an unfinished one.
      description: Open to non-administrators. Requires bleepstore:DeleteSnapshot on the bucket.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Snapshot"
      responses:
        "200":
          description: An empty object.
          content:
            application/json:
              schema:
                type: object
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/forks:
    post:
      operationId: AddFork
      summary: Copy a bucket or a snapshot to a new bucket.
      description: >-
        Open to non-administrators. Requires s3:CreateBucket, s3:ListBucket and permission to read all objects, plus
        bleepstore:ReadSnapshot to copy a snapshot (see docs/use/snapshots.md). The copy proceeds as in AddSnapshot.
        Poll GetFork until state is ready.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {type: string, description: Name of the new bucket.}
                snapshot: {type: [string, "null"], description: Name or version of the snapshot to copy.}
      responses:
        "200":
          description: The fork, which may be unfinished.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Fork"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/forks/{fork}:
    get:
      operationId: GetFork
      summary: A fork of the bucket with the progress of its copy.
      description: Open to non-administrators. Requires s3:ListBucket on the bucket.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Fork"
      responses:
        "200":
          description: The fork.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Fork"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/at:
    get:
      operationId: ListObjectsAt
      summary: The objects and common prefixes that a versioned bucket contained at a given time.
      description: Open to non-administrators. Requires s3:ListBucketVersions.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - name: time
          in: query
          required: true
          description: A time with its offset from UTC, such as 2026-01-31T10:05:00Z.
          schema: {type: string}
        - name: prefix
          in: query
          schema: {type: string}
        - name: delimiter
          in: query
          schema: {type: string}
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Limit"
      responses:
        "200":
          description: A page. It can be empty even though more pages follow.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PastObjects"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/undo:
    post:
      operationId: UndoChanges
      summary: Return a bucket's objects to an earlier time, by adding versions and delete markers.
      description: >-
        Open to non-administrators. Requires s3:ListBucketVersions, and for each object the permissions of CopyObject or
        DeleteObject. Objects that the caller may not change are skipped. The call returns when all objects have been
        processed.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [to, prefix, dry_run]
              additionalProperties: false
              properties:
                to: {type: string, description: "A time with its offset from UTC, such as 2026-01-31T10:05:00Z."}
                prefix: {type: string, description: Only objects whose keys begin with this.}
                dry_run: {type: boolean, description: Only count.}
      responses:
        "200":
          description: Object counts.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UndoneChanges"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/snapshots/{snapshot}/restore:
    post:
      operationId: RestoreSnapshot
      summary: Restore a bucket's objects from one of its snapshots.
      description: >-
        Open to non-administrators. Requires s3:ListBucket and bleepstore:ReadSnapshot. Objects that the caller may not
        change through S3 are skipped. Unless versioning is enabled, the call first takes a snapshot, which requires
        bleepstore:CreateSnapshot. The call returns when all objects have been processed.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Snapshot"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [prefix, dry_run]
              additionalProperties: false
              properties:
                prefix: {type: string, description: Only objects whose keys begin with this.}
                dry_run: {type: boolean, description: Only count.}
      responses:
        "200":
          description: Object counts.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RestoredSnapshot"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/rights:
    get:
      operationId: ListBucketRights
      summary: The changes that the caller may make in a bucket.
      description: >-
        Open to non-administrators. Requires s3:ListBucket, or s3:PutObject on the prefix. Object actions are checked
        for the folder given in prefix.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: Policy actions. A policy condition can still deny a request.
          content:
            application/json:
              schema:
                type: object
                required: [actions, refused]
                additionalProperties: false
                properties:
                  actions:
                    type: array
                    items: {type: string}
                  refused:
                    description: The other actions that were checked.
                    type: array
                    items: {type: string}
                  versioning:
                    description: >-
                      Present only if actions includes s3:DeleteObject, whose response reveals the state anyway. null if
                      versioning was never enabled.
                    enum: [Enabled, Suspended, null]
                  snapshots:
                    description: The snapshots that prevent a deletion of the bucket, if it has some. Only with s3:DeleteBucket among the actions.
                    type: integer
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/move-quota:
    post:
      operationId: CheckMoveQuota
      summary: What a move or a copy of objects into the bucket adds to its quotas. Nothing is changed.
      description: >-
        Open to non-administrators. Requires s3:ListBucket, or s3:PutObject on the prefix. The bucket in the path is the
        destination. The console and bleepstore mv call this, CheckMoveRights and CheckMoveFiles before they move many
        objects. No space is reserved.


        Call it with no keys to learn whether a quota could reject the move (limited). quotas lists the unused part of
        each quota, and the objects and bytes that these keys would add. Sum them over all calls and subtract the
        largest marker, because the last delete marker needs no space.


        Objects that the caller may not read, write or delete are not counted. If none is counted, quotas is empty.
        Otherwise it reveals only what the caller could read in a QuotaExceeded error.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [source, keys, copy, existing]
              additionalProperties: false
              properties:
                source: {type: string, description: The bucket that has the objects.}
                keys: {$ref: "#/components/schemas/OldAndNewNames"}
                copy: {type: boolean, description: The objects also stay in the source.}
                existing: {enum: [skip, keep, replace], description: What to do if a new key already exists.}
      responses:
        "200":
          description: The growth by these objects alone.
          content:
            application/json:
              schema:
                type: object
                required: [limited, quotas, taken]
                additionalProperties: false
                properties:
                  limited: {type: boolean, description: Whether a quota can refuse an object of such a move.}
                  quotas:
                    description: Empty unless the caller may move one of the objects.
                    type: array
                    items:
                      type: object
                      required: [holder, free_objects, free_bytes, objects, bytes, marker, temporary]
                      additionalProperties: false
                      properties:
                        holder: {enum: [bucket, account]}
                        free_objects: {type: [integer, "null"]}
                        free_bytes: {type: [integer, "null"]}
                        objects: {type: integer}
                        bytes: {type: integer}
                        marker:
                          description: >-
                            The size of one of the delete markers included in bytes. The last marker of a move needs no
                            space.
                          type: integer
                        temporary:
                          description: Bytes of the largest object that counts twice until its source is deleted.
                          type: [integer, "null"]
                  taken:
                    description: The old keys whose new keys exist. Empty unless limited is true.
                    type: array
                    items: {type: string}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/move-rights:
    post:
      operationId: CheckMoveRights
      summary: Who loses or gains access if folders of the bucket move. Nothing is changed.
      description: >-
        Open to non-administrators. Requires s3:ListBucket on the prefix, which all old names must start with. The
        bucket in the path is the source.


        The check covers permissions boundaries and the policies of users, groups, access keys and both buckets. It
        ignores ACLs, sessions and plugin authorizers. Conditions are assumed to favor access, except those on s3:prefix
        and the principal. It skips folders in which the caller may not delete, and destinations in other buckets that
        the caller can neither list nor write to.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [destination, folders]
              additionalProperties: false
              properties:
                destination: {type: string, description: The bucket of the new names.}
                folders: {$ref: "#/components/schemas/OldAndNewNames"}
      responses:
        "200":
          description: >-
            losing covers those who may list, read, write or delete at the old location but not at the new one. gaining
            covers those who are denied at the old location and allowed at the new one.
          content:
            application/json:
              schema:
                type: object
                required: [losing, gaining]
                additionalProperties: false
                properties:
                  losing: {$ref: "#/components/schemas/AffectedPeople"}
                  gaining: {$ref: "#/components/schemas/AffectedPeople"}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/remove-empty-folders:
    post:
      operationId: RemoveEmptyFolders
      summary: Move the empty folders left after moving a prefix in a served folder. Other stores do nothing.
      description: >-
        Open to non-administrators. Requires s3:ListBucket on the prefix, and for each folder s3:DeleteObject on its old
        name and s3:PutObject on its new one. prefix is the old prefix, and ends with a slash.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [destination, to]
              additionalProperties: false
              properties:
                destination: {type: string, description: The bucket of the new prefix.}
                to: {type: string, description: The new prefix. It is empty or ends with a slash.}
      responses:
        "200":
          description: >-
            The first 20 remaining names, relative to the old prefix, some with a cause in parentheses. Excluded names
            are only counted, in a first entry such as " (2 excluded names)".
          content:
            application/json:
              schema:
                type: object
                required: [remaining]
                additionalProperties: false
                properties:
                  remaining:
                    type: array
                    items: {type: string}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/move-files:
    post:
      operationId: CheckMoveFiles
      summary: What a move does to the files of a served folder. Nothing is changed.
      description: >-
        Open to non-administrators. Requires only a valid signature. With no keys, it reports only serves_folder and
        renames. expirations matches what x-amz-expiration would show after the move. It omits files that the caller may
        not move, and files with the same rule and future expiry time in both locations.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [source, destination, keys]
              additionalProperties: false
              properties:
                source: {type: string, description: The bucket of the old keys.}
                destination: {type: string, description: The bucket of the new keys.}
                keys: {$ref: "#/components/schemas/OldAndNewNames"}
      responses:
        "200":
          description: The kind of the store, and the files that a lifecycle rule would delete at their new place.
          content:
            application/json:
              schema:
                type: object
                required: [serves_folder, renames, expirations]
                additionalProperties: false
                properties:
                  serves_folder: {type: boolean}
                  renames: {type: boolean, description: Whether the store has RenameObject.}
                  expirations:
                    type: array
                    items:
                      type: object
                      required: [key, rule, at]
                      additionalProperties: false
                      properties:
                        key: {type: string, description: The old key.}
                        rule: {type: string}
                        at: {type: [string, "null"], description: Null if the rule is already due.}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/iam-rights:
    get:
      operationId: ListIamRights
      summary: The changes of users, keys, groups and policies that the caller may make.
      description: Open to non-administrators. Requires only a valid signature.
      parameters:
        - name: resource
          in: query
          description: The ARN of a user, a group or a policy. Without it, the changes that are allowed for any of them.
          schema: {type: string, maxLength: 2048}
      responses:
        "200":
          description: Policy actions. A policy condition can still deny a request.
          content:
            application/json:
              schema:
                type: object
                required: [actions]
                additionalProperties: false
                properties:
                  actions:
                    type: array
                    items: {type: string}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/own-folders:
    get:
      operationId: ListOwnFolders
      summary: The buckets and folders that the caller's policies mention and grant access to.
      description: Open to non-administrators. Requires only a valid signature. See specs/access/iam.md#own-folders.
      parameters:
        - name: bucket
          in: query
          description: Only the folders in this bucket, including those of patterns that match its name.
          schema: {type: string}
        - name: prefix
          in: query
          description: A folder in that bucket, for the member parents.
          schema: {type: string}
      responses:
        "200":
          description: What the caller can reach.
          content:
            application/json:
              schema:
                type: object
                required: [user, actions, folders, patterns, parents, truncated]
                additionalProperties: false
                properties:
                  user: {type: [string, "null"], description: Null for an account or a session.}
                  actions:
                    type: array
                    items: {type: string, enum: ["s3:ListAllMyBuckets", "s3:CreateBucket"]}
                  folders:
                    type: array
                    items: {$ref: "#/components/schemas/OwnFolder"}
                  patterns:
                    description: The names of these buckets have wildcards.
                    type: array
                    items: {$ref: "#/components/schemas/OwnFolder"}
                  parents:
                    description: The prefixes from the bucket down to the requested folder that the caller may list.
                    type: array
                    items: {type: string}
                  truncated: {type: boolean}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/inventories:
    get:
      operationId: ListInventories
      summary: The inventory configurations of all buckets, each with its last complete report.
      parameters:
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: A page. It can be empty even though more pages follow.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Inventories"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/inventories/{id}:
    post:
      operationId: RunInventory
      summary: Write an inventory report now. The call returns when it is complete.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - name: id
          in: path
          required: true
          description: The id of the inventory configuration.
          schema:
            type: string
      responses:
        "200":
          description: The report.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/InventoryReport"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/analytics:
    post:
      operationId: RunAnalytics
      summary: Write the storage class analyses of a bucket now. The call returns when they are complete.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: The results.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AnalyticsExports"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/status:
    get:
      operationId: GetStatus
      summary: Whether the store is safe, and the problems of all its nodes.
      parameters:
        - name: cached
          in: query
          description: Return the result of the last checks immediately, instead of running them.
          schema:
            type: string
            enum: ["true", "false", "1", "0"]
      responses:
        "200":
          description: The status.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Status"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/status/acknowledgements:
    post:
      operationId: AcknowledgeLosses
      summary: Remove past losses from the problems of all nodes.
      description: In a cluster, this affects all nodes that respond.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {type: string, minLength: 1, description: "The id or the kind of a problem, or all."}
      responses:
        "200":
          description: The ids of the problems that were removed.
          content:
            application/json:
              schema:
                type: object
                required: [acknowledged]
                additionalProperties: false
                properties:
                  acknowledged: {type: array, items: {type: string}}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/tasks:
    get:
      operationId: ListTasks
      summary: Background tasks, with their last reports and their progress.
      description: >-
        Includes the progress of the scrub. The task named copies finishes snapshots and forks, and deletes the rows of
        removed ones.
      responses:
        "200":
          description: The tasks of this server or node.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Tasks"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/history:
    get:
      operationId: GetRequestHistory
      summary: S3 requests, errors and bytes on this server or node in the last hour or day.
      description: >-
        Covers all workers. A request and its bytes are counted in the minute in which it ends. The history is kept in
        memory. It survives a worker restart, but not a server restart. Returns 501 NotImplemented if metrics are
        disabled.
      parameters:
        - name: span
          in: query
          description: An hour has 60 steps of 1 minute, and a day has 96 steps of 15 minutes.
          schema: {type: string, enum: [hour, day], default: hour}
      responses:
        "200":
          description: The steps, oldest first. The last one has not ended.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RequestHistory"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/encryption:
    get:
      operationId: GetEncryption
      summary: The source of the root key, the key provider, and data key counts.
      description: Never returns key material. A gateway returns 501 NotImplemented.
      parameters:
        - name: check
          in: query
          description: "1: test the root key and the key provider, for at most 5 seconds."
          schema: {type: integer, minimum: 0, maximum: 1, default: 0}
      responses:
        "200":
          description: The state of the keys.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Encryption"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/encryption/outdated:
    get:
      operationId: CountOutdatedVersions
      summary: Count the versions that bleepstore rekey would rewrite, in the next part of the store.
      description: >-
        Each response covers about a quarter of a second of work. Continue until after is null, and add up the counts.
        Note that after reveals an object key.
      parameters:
        - name: bucket
          in: query
          description: The field of the same name in after, from the previous response.
          schema: {type: string}
        - name: key
          in: query
          description: The field of the same name in after, from the previous response.
          schema: {type: string}
        - name: seq
          in: query
          description: The field of the same name in after, from the previous response.
          schema: {type: integer, minimum: 0}
      responses:
        "200":
          description: The counts of this part.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OutdatedVersions"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/alerts/test:
    post:
      operationId: TestAlerts
      summary: Send a test message to alerts.url, and call alerts.heartbeat_url.
      description: In a cluster, the node that receives the request sends both.
      responses:
        "200":
          description: The result for each URL that is set.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AlertTest"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/backups:
    get:
      operationId: ListBackups
      summary: The newest 500 backups at backup.to.
      description: >-
        The list is cached for a minute, or until this node makes a new backup. GetStatus reports the next run, the last
        check and the alerts. See the BackupJob schema for how to follow the job.
      parameters:
        - name: wait
          in: query
          description: Seconds to wait while the server reads the target.
          schema: {type: integer, minimum: 0, maximum: 20, default: 20}
      responses:
        "200":
          $ref: "#/components/responses/BackupList"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/backups/run:
    post:
      operationId: StartBackup
      summary: Start a backup to backup.to, unless the last requested one is still running.
      description: >-
        If this node is already running a backup, the new one waits for it. Temporary credentials may make this call,
        because it starts only what the schedule would. See the BackupJob schema for how to follow the job.
      responses:
        "200":
          $ref: "#/components/responses/BackupRun"
        default:
          $ref: "#/components/responses/Error"
    get:
      operationId: GetBackupRun
      summary: The progress and result of the last StartBackup.
      responses:
        "200":
          $ref: "#/components/responses/BackupRun"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/backups/files:
    get:
      operationId: GetBackupFiles
      summary: The progress and result of the last search and copy.
      description: Requires the root credentials.
      responses:
        "200":
          $ref: "#/components/responses/BackupFiles"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: CancelBackupFiles
      summary: Stop the running search or copy.
      description: Requires the root credentials. A canceled copy keeps the objects that it has finished.
      responses:
        "200":
          $ref: "#/components/responses/BackupFiles"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/backups/files/search:
    post:
      operationId: SearchBackups
      summary: Start searching the backups for keys with a prefix.
      description: >-
        Runs bleepstore backups find. Requires the root credentials. Only one search or copy runs at a time; a second
        one returns 409 Conflict. See the BackupJob schema for how to follow the job.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [bucket]
              additionalProperties: false
              properties:
                bucket: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,254}$"}
                prefix: {type: [string, "null"], maxLength: 1024}
      responses:
        "200":
          $ref: "#/components/responses/BackupFiles"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/backups/files/copy:
    post:
      operationId: CopyFromBackup
      summary: Start copying an object or a folder from a backup into the store.
      description: >-
        Runs bleepstore backups get. Requires the root credentials. Only one search or copy runs at a time; a second one
        returns 409 Conflict. See the BackupJob schema for how to follow the job.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [bucket, key]
              additionalProperties: false
              properties:
                bucket: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,254}$"}
                key: {type: string, maxLength: 1024, description: A key or a folder. Empty means the whole bucket.}
                number: {type: [integer, "null"], minimum: 1, description: "The backup. By default the newest one that has the key or the folder. Without overwrite, a folder comes from the newest one with a key that the store lacks."}
                overwrite: {type: boolean, default: false}
                new_key: {type: [string, "null"], maxLength: 1024, description: Another key or folder in the same bucket for the copy.}
      responses:
        "200":
          $ref: "#/components/responses/BackupFiles"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/events/targets:
    get:
      operationId: ListEventTargets
      summary: Notification targets, with their pending events and last responses.
      responses:
        "200":
          description: All configured targets. In a cluster, only the node that delivers knows their answers.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/EventTargets"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/events/targets/{target}/test:
    post:
      operationId: TestEventTarget
      summary: Deliver a test event to a notification target.
      parameters:
        - name: target
          in: path
          required: true
          description: Its name in notifications.targets.
          schema:
            type: string
      responses:
        "200":
          description: Whether the target accepted the event.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/EventTargetTest"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/replication:
    get:
      operationId: ListReplicationRules
      summary: The replication rules of all buckets, with their lag and their last errors.
      description: All nodes of a cluster return the same result.
      parameters:
        - name: after
          in: query
          description: The value of `after` in the previous response.
          schema:
            type: string
      responses:
        "200":
          description: A page of rules, by bucket.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ReplicationRules"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/replication:
    get:
      operationId: GetReplicationStatus
      summary: The replication rules of a bucket, with their lag and their last errors.
      description: >-
        Open to non-administrators. Requires s3:GetReplicationConfiguration. A caller who may not call
        ListReplicationRules sees only the code of an error, because the message can contain the target's URL. Seeing
        the object key of an error requires s3:ListBucket.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: All rules of the bucket.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ReplicationRules"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/website:
    get:
      operationId: ListWebsiteHosts
      summary: The host names of the website of a bucket.
      description: Open to non-administrators. Requires s3:GetBucketWebsite.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: Returned even if the bucket has no website configuration.
          content:
            application/json:
              schema:
                type: object
                required: [hosts, local_url]
                additionalProperties: false
                properties:
                  hosts:
                    type: array
                    items: {type: string}
                  local_url:
                    type: [string, "null"]
                    description: The URL with BUCKET.s3-website.localhost, or null if this name does not lead to the website.
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/replication/targets:
    get:
      operationId: ListReplicationTargets
      summary: The configured targets that the rules of a bucket may use.
      description: >-
        Open to non-administrators. Requires s3:PutReplicationConfiguration. Returns names from replication.targets.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      responses:
        "200":
          description: Their names.
          content:
            application/json:
              schema:
                type: object
                required: [targets]
                additionalProperties: false
                properties:
                  targets:
                    type: array
                    items: {type: string}
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/replication/check:
    get:
      operationId: CheckReplication
      summary: Compare the next versions of a bucket with their copies.
      description: >-
        Open to non-administrators. Requires s3:GetReplicationConfiguration, and s3:ListBucketVersions on the prefix. If
        the target is a bucket on this server, s3:ListBucketVersions is required there as well. Error messages are
        shortened as in GetReplicationStatus.


        This call implements bleepstore replication check. Targets are checked in name order. Each response covers one
        target, and its counts apply only to that page. A call returns after about 2 seconds or 1,000 findings. With
        deep=1, it first finishes up to 8 objects, however large they are.


        after holds the entire state, so any worker or node can serve the next call. Repeat the other parameters with
        it. If a target cannot be used, error gives the reason and after points to the next target.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/CheckTarget"
        - $ref: "#/components/parameters/CheckDeep"
        - $ref: "#/components/parameters/CheckReplicas"
        - $ref: "#/components/parameters/CheckTargetOnly"
      responses:
        "200":
          description: A page for one target. It can be empty even though more pages follow.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ReplicationFindings"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/replication/repair:
    post:
      operationId: RepairReplication
      summary: Compare the next versions with their copies, and queue the differences again.
      description: >-
        Open to non-administrators. Works like CheckReplication, but requires s3:PutReplicationConfiguration instead of
        s3:GetReplicationConfiguration.
      parameters:
        - $ref: "#/components/parameters/Bucket"
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/CheckTarget"
        - $ref: "#/components/parameters/CheckDeep"
        - $ref: "#/components/parameters/CheckReplicas"
        - $ref: "#/components/parameters/CheckTargetOnly"
      responses:
        "200":
          description: A page for one target. It can be empty even though more pages follow.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ReplicationFindings"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/log-level:
    get:
      operationId: GetLogLevel
      summary: The log level.
      responses:
        "200":
          description: The level.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LogLevel"
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: SetLogLevel
      summary: Set the log level of all processes until the next restart.
      description: The access log has a separate setting.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LogLevel"
      responses:
        "200":
          description: The new level.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LogLevel"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/clock/confirm:
    post:
      operationId: ConfirmClock
      summary: Record the server's current time, and resume expiry and replication after a clock jump or a restore.
      description: See specs/features/undo-and-expiry.md.
      responses:
        "200":
          description: The time, and whether expiry was paused.
          content:
            application/json:
              schema:
                type: object
                required: [time, was_paused]
                properties:
                  time:
                    type: string
                    format: date-time
                  was_paused:
                    type: boolean
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/requests:
    get:
      operationId: ListRequests
      summary: Requests to S3 that ended since the previous reply, or that end from now on.
      description: >-
        To follow requests, first call with an empty after to fetch the recent ones, or without after to fetch only the
        current position. Then keep calling with the after value of the last response, and set wait to avoid busy
        polling. The response covers all workers, but only one node of a cluster. Its fields are those of the access
        log; specs/server/admin-api.md#trace describes cause and details. For temporary credentials, user is the user or account that
        requested the session.


        Each worker keeps 160 KiB of requests, plus 80 KiB of those with status 403 or 5xx. All requests are recorded
        while a client is polling, and for 15 seconds afterward. At other times, each worker records at most 20 requests
        per second for each status, so that there are recent requests to show.
      parameters:
        - $ref: "#/components/parameters/Since"
        - $ref: "#/components/parameters/Wait"
        - $ref: "#/components/parameters/OfBucket"
        - $ref: "#/components/parameters/OfUser"
        - $ref: "#/components/parameters/Errors"
        - $ref: "#/components/parameters/Console"
        - $ref: "#/components/parameters/RequestLimit"
        - name: details
          in: query
          description: "1: add the member details. It needs the action bleepstore:TraceRequests."
          schema: {type: integer, enum: [0, 1], default: 0}
        - name: id
          in: query
          description: Only the request with this id.
          schema: {type: string}
      responses:
        "200":
          description: Requests in chronological order. Returned as soon as there is one, or when the wait times out.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Requests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/faults:
    post:
      operationId: CreateFault
      summary: Make matching requests to a test server fail or wait, from now on.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewFault"
      responses:
        "200":
          description: The fault.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Fault"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
    get:
      operationId: ListFaults
      summary: The faults and holds that are in effect.
      responses:
        "200":
          description: The faults, oldest first.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Faults"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/faults/{id}:
    get:
      operationId: GetFault
      summary: A fault with its counts. The call can wait until requests are held or stalled.
      parameters:
        - $ref: "#/components/parameters/Fault"
        - name: waiting
          in: query
          description: Wait until this many requests are held or stalled.
          schema: {type: integer, minimum: 0, maximum: 100000, default: 1}
        - name: wait
          in: query
          description: Maximum seconds to wait.
          schema: {type: number, minimum: 0, maximum: 60, default: 0}
      responses:
        "200":
          description: The fault, even if the wait timed out. Check its waiting field.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Fault"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: DeleteFault
      summary: Remove a fault, and let its waiting requests continue.
      parameters:
        - $ref: "#/components/parameters/Fault"
      responses:
        "200":
          description: The fault with its last counts.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Fault"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/faults/{id}/release:
    post:
      operationId: ReleaseFault
      summary: Release the requests that are currently held or stalled. The fault stays in effect.
      parameters:
        - $ref: "#/components/parameters/Fault"
      responses:
        "200":
          description: The fault.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Fault"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/roles:
    post:
      operationId: CreateTestRole
      summary: Apply policies to the requests of the root account. Without policies, record their permissions.
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewTestRole"
      responses:
        "200":
          description: The role.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TestRole"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/roles/{id}:
    get:
      operationId: GetTestRole
      summary: The refusals or the recorded permissions of a role.
      parameters:
        - name: id
          in: path
          required: true
          description: The id of the role.
          schema: {type: string}
      responses:
        "200":
          description: The role.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TestRole"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: DeleteTestRole
      summary: Remove a role. Requests that are running keep it.
      parameters:
        - name: id
          in: path
          required: true
          description: The id of the role.
          schema: {type: string}
      responses:
        "200":
          description: The role in its last state.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TestRole"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/reset:
    post:
      operationId: ResetRehearsal
      summary: Remove all faults, holds and test roles, and empty the request log. Buckets do not change.
      responses:
        "200":
          description: The removed faults with their last counts.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Faults"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/leniency:
    put:
      operationId: SetLeniency
      summary: Turn leniency off or on. Only a server that was started with server.lenient has this call.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Leniency"
      responses:
        "200":
          description: The new state.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Leniency"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/rehearsal/requests:
    get:
      operationId: ListRecordedRequests
      summary: The requests to a test server, in order of arrival. They must match all filters.
      parameters:
        - name: after
          in: query
          description: Only requests with a higher number. Use the position of an earlier reply or of a fault.
          schema: {type: integer, minimum: 0, default: 0}
        - name: operation
          in: query
          description: The name of an operation, or several with commas.
          schema: {type: string, examples: [PutObject]}
        - name: bucket
          in: query
          description: A pattern with * and ?.
          schema: {type: string, maxLength: 1024}
        - name: key
          in: query
          description: A pattern with * and ?. It is compared with key, keys and prefix of a request.
          schema: {type: string, maxLength: 1024}
        - $ref: "#/components/parameters/OfUser"
        - name: status
          in: query
          description: The HTTP status of the reply.
          schema: {type: integer, minimum: 100, maximum: 599}
        - name: limit
          in: query
          description: Maximum number of requests. With 0, the reply only has the current position.
          schema: {type: integer, minimum: 0, maximum: 10000, default: 10000}
      responses:
        "200":
          description: A page of requests.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RecordedRequests"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
  /_bleepstore/v1/buckets/{bucket}/age:
    post:
      operationId: AgeBucket
      summary: Move a bucket's stored times back on a test server, and run the work that becomes due.
      parameters:
        - $ref: "#/components/parameters/Bucket"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Duration"
      responses:
        "200":
          description: The work is complete. If a part of it fails, the status is 409 and the bucket is aged anyway.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AgedBucket"
        "501":
          $ref: "#/components/responses/NotForTests"
        default:
          $ref: "#/components/responses/Error"
security:
  - administrator: []
components:
  parameters:
    Bucket:
      name: bucket
      in: path
      required: true
      description: Name of the bucket.
      schema: {type: string}
    Snapshot:
      name: snapshot
      in: path
      required: true
      description: Name or version of the snapshot.
      schema: {type: string}
    Fork:
      name: fork
      in: path
      required: true
      description: Name of the fork.
      schema: {type: string}
    Account:
      name: account
      in: path
      required: true
      description: Access key or canonical id of the account.
      schema: {type: string}
    Fault:
      name: id
      in: path
      required: true
      description: Id of the fault.
      schema: {type: string}
    Upload:
      name: upload
      in: path
      required: true
      description: Id of the upload.
      schema: {type: string}
    Key:
      name: key
      in: query
      required: true
      description: Key of the object.
      schema: {type: string}
    After:
      name: after
      in: query
      description: The value of after in the previous page.
      schema: {type: string}
    Disabled:
      name: disabled
      in: query
      description: "1: also apply disabled rules."
      schema: {type: integer, minimum: 0, maximum: 1, default: 0}
    Days:
      name: days
      in: query
      description: The number of midnights (UTC) to look ahead.
      schema: {type: integer, minimum: 1, maximum: 36500, default: 1}
    Limit:
      name: limit
      in: query
      description: Maximum number of buckets in a page.
      schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}
    ObjectLimit:
      name: limit
      in: query
      description: Maximum number of objects in a reply.
      schema: {type: integer, minimum: 1, maximum: 1000, default: 100}
    Text:
      name: text
      in: query
      description: >-
        A substring of the key, up to 1,024 bytes. Case is ignored, and composed and decomposed characters are equal.
        There are no wildcards. If it is missing or empty, all keys match. If words is also given, a key must match
        both.
      schema: {type: string}
    Words:
      name: words
      in: query
      description: >-
        Up to 32 words, separated by whitespace and up to 1,024 bytes in total. The key must contain all of them, in any
        order.


        Words and keys are compared in lowercase, in Unicode form NFKD and without accents, so cafe matches "2026/Café
        menu.pdf". The letters ß, æ, œ, þ, đ, ð, ħ, ı, ł, ø and ŧ match ss, ae, oe, th, d, d, h, i, l, o and t.
        Non-ASCII keys take longer to search.


        A word that contains `*` is a pattern, such as `*.pdf`, `img_*.jpg` or `2026/*`. This is the only wildcard, and
        it matches any characters, including slashes. A pattern must match from the start of the key, or from after a
        slash or a space, to the end of the key.
      schema: {type: string}
    Prefix:
      name: prefix
      in: query
      description: Search only objects whose keys start with this text.
      schema: {type: string}
    CheckTarget:
      name: target
      in: query
      description: Only this target.
      schema: {type: string}
    CheckDeep:
      name: deep
      in: query
      description: Also compare metadata, tags, retention, legal hold and bytes.
      schema: {type: integer, enum: [0, 1], default: 0}
    CheckReplicas:
      name: replicas
      in: query
      description: Include versions that the bucket got by replication.
      schema: {type: integer, enum: [0, 1], default: 0}
    CheckTargetOnly:
      name: target_only
      in: query
      description: List the versions that only the target has.
      schema: {type: integer, enum: [0, 1], default: 0}
    AfterKey:
      name: after_key
      in: query
      description: The member of the same name in after of the previous page.
      schema: {type: string}
    AfterUpload:
      name: after_upload
      in: query
      description: The member of the same name in after of the previous page.
      schema: {type: string}
    UploadLimit:
      name: limit
      in: query
      description: Maximum number of uploads in a page.
      schema: {type: integer, minimum: 1, maximum: 100, default: 100}
    Since:
      name: after
      in: query
      description: The value of after in the previous reply.
      schema: {type: string, pattern: "^([0-9]{1,4}-[0-9]{1,18}([.]|$))*$"}
    Wait:
      name: wait
      in: query
      description: Maximum seconds to wait for a request.
      schema: {type: integer, minimum: 0, maximum: 5, default: 0}
    OfBucket:
      name: bucket
      in: query
      description: Only requests to this bucket.
      schema: {type: string}
    OfUser:
      name: user
      in: query
      description: "Only requests of this user or account. A hyphen: requests without a valid signature."
      schema: {type: string}
    Errors:
      name: errors
      in: query
      description: >-
        1: only failed and aborted requests. This includes a DeleteObjects with a rejected key, but not 404 responses to
        the console.
      schema: {type: integer, minimum: 0, maximum: 1, default: 0}
    Console:
      name: console
      in: query
      description: "0: omit the console's requests."
      schema: {type: integer, minimum: 0, maximum: 1, default: 1}
    RequestLimit:
      name: limit
      in: query
      description: Return only the last requests, at most this number. By default all are returned.
      schema: {type: integer, minimum: 1, maximum: 1000}
  responses:
    BackupList:
      description: The target and the job that reads its list. Both are null without backup.to.
      content:
        application/json:
          schema:
            type: object
            required: [url, listing]
            additionalProperties: false
            properties:
              url: {type: [string, "null"]}
              listing: {$ref: "#/components/schemas/BackupJob"}
    BackupRun:
      description: The last requested backup of this node.
      content:
        application/json:
          schema:
            type: object
            required: [run]
            additionalProperties: false
            properties:
              run: {$ref: "#/components/schemas/BackupJob"}
    BackupFiles:
      description: The last search of this node, and the last copy after it.
      content:
        application/json:
          schema:
            type: object
            required: [search, copy]
            additionalProperties: false
            properties:
              search: {$ref: "#/components/schemas/BackupJob"}
              copy: {$ref: "#/components/schemas/BackupJob"}
    Error:
      description: The request was refused or has failed.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
    NotForTests:
      description: The server was not started with --for-tests.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
  securitySchemes:
    administrator:
      type: http
      scheme: AWS4-HMAC-SHA256
      description: >-
        Signature Version 4 for the service s3. Unless a call says otherwise, the signer must be the root account, or a
        user whose policies allow the action bleepstore:NAME, where NAME is the operationId.
    metricsToken:
      type: http
      scheme: bearer
      description: The value of the setting metrics.token.
  schemas:
    Error:
      type: object
      required: [code, message, request_id]
      additionalProperties: false
      properties:
        code:
          type: string
        message:
          type: string
        request_id:
          type: string
    Engine:
      type: object
      required: [measures]
      properties:
        engine:
          type: string
        backend:
          type: string
        store:
          type: string
          description: Id of the store.
        measures:
          type: object
          description: Numbers by name. The name ends with the unit. The engine determines which measures exist.
          additionalProperties:
            type: number
        fault:
          type: string
          description: The reason if there are no measures.
      additionalProperties: false
    Server:
      type: object
      required: [version, started, uptime_seconds, node, nodes, processes, metadata, storage, encryption]
      additionalProperties: false
      properties:
        version:
          type: string
        started:
          $ref: "#/components/schemas/Time"
        uptime_seconds:
          type: integer
        node:
          type: [string, "null"]
          description: Name of the node of a cluster.
        nodes:
          type: array
          description: All nodes of the cluster.
          items:
            type: object
            required: [name, in_service]
            additionalProperties: false
            properties:
              name:
                type: string
              in_service:
                type: boolean
        processes:
          type: array
          description: The processes that answer requests.
          items:
            type: object
            required: [pid, started, resident_bytes]
            additionalProperties: false
            properties:
              pid:
                type: integer
              started:
                $ref: "#/components/schemas/Time"
              resident_bytes:
                type: [integer, "null"]
                description: Memory including shared pages. null if the system does not provide it.
        metadata:
          $ref: "#/components/schemas/Engine"
        storage:
          $ref: "#/components/schemas/Engine"
        folder:
          type: object
          description: Only if the store serves a folder.
          required: [path, read_only]
          additionalProperties: false
          properties:
            path: {type: string}
            read_only: {type: boolean}
        disks:
          $ref: "#/components/schemas/Disks"
        encryption:
          type: [object, "null"]
          description: The state of the keys. null in a gateway.
          required: [root_key, kms]
          additionalProperties: false
          properties:
            root_key:
              enum: [file, setting, provider, null]
              description: The source of the root key.
            kms:
              type: string
              description: Name of the key provider.
            data_keys:
              type: integer
            unwrapped_data_keys:
              type: integer
              description: Data keys that anyone with the data directory can use.
            refused_algorithms:
              $ref: "#/components/schemas/RefusedAlgorithms"
            fault:
              type: string
              description: The reason if the root key cannot be used.
        disabled_features:
          type: array
          description: The built-in features that plugins.disabled turns off, or that are not installed.
          items:
            type: string
        dialect:
          type: string
          description: Whose rules the store has for policies, ACLs and keys. It is aws without a dialect.
    Disks:
      type: array
      description: Only if the server or node has several disks. The first is root_dir.
      items:
        type: object
        required: [path, state, missing, fault, write_fault, size, used, free, progress]
        additionalProperties: false
        properties:
          path: {type: string}
          state:
            enum: [active, draining, drained]
            description: Only an active disk gets new files.
          missing: {type: boolean, description: It may have files and cannot be read.}
          fault: {type: [string, "null"], description: Why it cannot be read.}
          write_fault: {type: [string, "null"], description: Why it can only be read.}
          size: {type: integer, description: Bytes of its file system. 0 if they are unknown.}
          used: {type: integer}
          free: {type: integer}
          progress: {type: [number, "null"], description: "The completed part of a drain, from 0 to 1."}
    RequestHistory:
      type: object
      required: [node, since, step_seconds, steps]
      additionalProperties: false
      properties:
        node:
          type: [string, "null"]
        since:
          $ref: "#/components/schemas/Time"
          description: When the server started. Earlier steps contain zeros.
        step_seconds:
          type: integer
        steps:
          type: array
          items:
            type: object
            required: [time, requests, client_errors, server_errors, received_bytes, sent_bytes]
            additionalProperties: false
            properties:
              time:
                $ref: "#/components/schemas/Time"
              requests: {type: integer, description: Including those with errors.}
              client_errors: {type: integer, description: Responses with a 4xx status except 404 to the console.}
              server_errors: {type: integer, description: Replies with a status from 500 to 599.}
              received_bytes: {type: integer}
              sent_bytes: {type: integer}
    RefusedAlgorithms:
      type: array
      description: The kinds of encryption that get 501, because the server has no root key.
      items: {enum: [AES256, "aws:kms"]}
    Encryption:
      type: object
      required: [node, root_key, root_key_name, kms, encrypts_all, encrypted_at_rest, data_keys, unwrapped_data_keys, series, check]
      additionalProperties: false
      properties:
        node:
          type: [string, "null"]
        root_key:
          enum: [file, setting, provider, null]
          description: The source of the root key.
        root_key_name:
          type: [string, "null"]
          description: The path of its file, or its name at the key provider.
        kms: {type: string, description: Name of the key provider.}
        encrypts_all: {type: boolean, description: Whether all new objects are encrypted.}
        encrypted_at_rest: {type: boolean, description: The setting storage.encrypted_at_rest.}
        refused_algorithms:
          $ref: "#/components/schemas/RefusedAlgorithms"
        data_keys: {type: integer}
        unwrapped_data_keys: {type: integer, description: Data keys that anyone with the data directory can use.}
        series:
          type: array
          description: The number of data keys of SSE-S3 and of each KMS key, at most 100 entries.
          items:
            type: object
            required: [kms_key, data_keys]
            additionalProperties: false
            properties:
              kms_key:
                type: [string, "null"]
                description: An ARN, or null for SSE-S3.
              data_keys: {type: integer}
        check:
          type: [object, "null"]
          required: [fault, under_earlier_root_key, under_missing_root_key]
          additionalProperties: false
          properties:
            fault:
              type: [string, "null"]
              description: The reason if the root key or the key provider cannot be used.
            under_earlier_root_key: {type: integer, description: Data keys that bleepstore key rotate would move to the current root key.}
            under_missing_root_key: {type: integer, description: Data keys whose root key is not in the file or setting.}
    OutdatedVersions:
      type: object
      required: [counts, after]
      additionalProperties: false
      properties:
        counts:
          type: object
          required: [earlier_key, to_encrypt, current, plain, customer]
          additionalProperties: false
          properties:
            earlier_key: {type: integer, description: Versions with a data key that is not the newest.}
            to_encrypt: {type: integer, description: Unencrypted versions that would be encrypted if they were written now.}
            current: {type: integer, description: Versions with the newest data key.}
            plain: {type: integer, description: Versions that stay unencrypted.}
            customer: {type: integer, description: Versions with SSE-C.}
        after:
          type: [object, "null"]
          required: [bucket, key, seq]
          additionalProperties: false
          properties:
            bucket: {type: string}
            key: {type: string}
            seq: {type: integer}
    Configuration:
      type: object
      required: [settings]
      additionalProperties: false
      properties:
        settings:
          type: object
          description: Settings by dotted path. Secrets are ***.
          additionalProperties:
            type: object
            required: [value, source]
            additionalProperties: false
            properties:
              value: {}
              source:
                type: string
                description: FILE:LINE, the name of a variable, command line, default, or computed (by the server).
    Quota:
      type: object
      required: [max_bytes, max_objects]
      additionalProperties: false
      properties:
        max_bytes: {type: [integer, "null"], minimum: 0, maximum: 4611686018427387904}
        max_objects: {type: [integer, "null"], minimum: 0, maximum: 4611686018427387904}
    Bucket:
      type: object
      required: [name, owner, created, public, objects, bytes, parts, part_bytes, max_objects, max_bytes]
      additionalProperties: false
      properties:
        name: {type: string}
        owner: {type: string}
        created: {$ref: "#/components/schemas/Time"}
        public:
          type: boolean
          description: Whether the bucket's policy or ACL grants access to everyone.
        objects: {type: [integer, "null"], minimum: 0, description: "null for a served cloud bucket, whose usage is unknown."}
        bytes: {type: [integer, "null"], minimum: 0}
        parts: {type: integer, minimum: 0}
        part_bytes: {type: integer, minimum: 0}
        max_objects: {type: [integer, "null"], minimum: 0, maximum: 4611686018427387904}
        max_bytes: {type: [integer, "null"], minimum: 0, maximum: 4611686018427387904}
        snapshots: {type: integer, minimum: 0}
        snapshot_objects:
          type: integer
          minimum: 0
          description: In all snapshots of the bucket. `objects` and `bytes` do not include them.
        snapshot_bytes: {type: integer, minimum: 0}
    Buckets:
      type: object
      required: [buckets, after]
      additionalProperties: false
      properties:
        buckets: {type: array, items: {$ref: "#/components/schemas/Bucket"}}
        after: {type: [string, "null"]}
    Account:
      type: object
      required: [access_key, id, name, objects, bytes, parts, part_bytes, max_objects, max_bytes]
      additionalProperties: false
      properties:
        access_key: {type: string}
        id: {type: string}
        name: {type: string}
        objects: {type: [integer, "null"], minimum: 0, description: "null for a served cloud bucket, whose usage is unknown."}
        bytes: {type: [integer, "null"], minimum: 0}
        parts: {type: integer, minimum: 0}
        part_bytes: {type: integer, minimum: 0}
        max_objects: {type: [integer, "null"], minimum: 0, maximum: 4611686018427387904}
        max_bytes: {type: [integer, "null"], minimum: 0, maximum: 4611686018427387904}
        snapshots: {type: integer, minimum: 0}
        snapshot_objects:
          type: integer
          minimum: 0
          description: In all snapshots of the account. `objects` and `bytes` include them.
        snapshot_bytes: {type: integer, minimum: 0}
    Accounts:
      type: object
      required: [accounts]
      additionalProperties: false
      properties:
        accounts: {type: array, items: {$ref: "#/components/schemas/Account"}}
    Upload:
      type: object
      required: [bucket, key, id, begun, last_part, parts, bytes]
      additionalProperties: false
      properties:
        bucket: {type: string}
        key: {type: string}
        id: {type: string}
        begun: {$ref: "#/components/schemas/Time"}
        last_part: {type: [string, "null"], format: date-time}
        parts: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0}
    Uploads:
      type: object
      required: [uploads, after]
      additionalProperties: false
      properties:
        uploads: {type: array, items: {$ref: "#/components/schemas/Upload"}}
        after: {type: [object, "null"], properties: {after_key: {type: string}, after_upload: {type: string}}}
    Expiration:
      type: object
      required: [action, rule, at]
      properties:
        action: {enum: [expire, remove-version, remove-marker, change-class, abort-upload]}
        rule: {type: string, description: Its ID.}
        at: {$ref: "#/components/schemas/Time"}
    KeepDeleted:
      type: object
      required: [days, versioning]
      additionalProperties: false
      properties:
        days:
          type: [integer, "null"]
          description: null if the setting is off.
        versioning:
          type: [string, "null"]
          enum: [Enabled, Suspended, null]
          description: The state of versioning. null if it was never enabled.
    ReplicationRules:
      type: object
      required: [rules, after]
      additionalProperties: false
      properties:
        rules:
          type: array
          items: {$ref: "#/components/schemas/ReplicationRule"}
        after: {type: [string, "null"]}
    ReplicationRule:
      type: object
      required: [bucket, rule, prefix, target, state, pending, failed, lag_seconds, walking, last_error]
      additionalProperties: false
      properties:
        bucket: {type: string}
        rule: {type: string, description: Its ID.}
        prefix: {type: string}
        target: {type: string, description: "A name in replication.targets, or a bucket of this server."}
        state:
          enum: [working, down, refusing, disabled, damaged, paused]
          description: >-
            The state of the target, `disabled` if the rule is not enabled, `damaged` if its queue is, or `paused`
            after a restore.
        pause: {type: string, description: "Why the rule is paused, and how to resume it. Only in the state `paused`."}
        pending: {type: integer, description: Versions and delete markers that wait to be sent.}
        failed: {type: integer, description: "Those that have failed, or that wait for a refusing target."}
        lag_seconds: {type: number, description: For how long the oldest pending or failed version has waited.}
        walking: {type: boolean, description: Whether existing versions are still being queued.}
        last_error:
          type: [object, "null"]
          required: [message, at, key]
          additionalProperties: false
          properties:
            message: {type: string, description: Callers who are not administrators get only the code.}
            at: {$ref: "#/components/schemas/Time"}
            key:
              type: [string, "null"]
              description: null if the error concerned the whole target, or if the caller may not list the key.
    PastObjects:
      type: object
      required: [prefixes, objects, after]
      additionalProperties: false
      properties:
        prefixes:
          type: array
          items: {type: string}
        objects:
          type: array
          items:
            type: object
            required: [key, version, bytes, etag, modified, undated]
            additionalProperties: false
            properties:
              key: {type: string}
              version: {type: string, description: Its version id.}
              bytes: {type: integer}
              etag: {type: string}
              modified: {$ref: "#/components/schemas/Time"}
              undated: {type: boolean, description: Whether it may have been written after that time.}
        after: {type: [string, "null"]}
    ReplicationFindings:
      type: object
      required: [target, findings, counts, error, after]
      additionalProperties: false
      properties:
        target: {type: string}
        findings:
          type: array
          items:
            type: object
            required: [kind, key, version, delete_marker, detail, queued, not_repairable]
            additionalProperties: false
            properties:
              kind:
                enum: [missing, differs, not_latest, wrong_order, unreadable, pending, failed, target_only]
              key: {type: string}
              version: {type: string, description: "The id at the source. For target_only, the id at the target."}
              delete_marker: {type: boolean}
              detail: {type: string}
              queued: {type: boolean, description: Whether this call has queued the version again.}
              not_repairable: {type: [string, "null"], description: Why a repair cannot correct it.}
        counts:
          type: object
          required: [checked, excluded, changed, target_only, target_only_latest]
          additionalProperties: {type: integer}
        exclusions:
          type: object
          description: Counts of excluded versions by reason (see specs/features/replication.md). Counts of 0 are omitted.
          additionalProperties: {type: integer}
        error: {type: [string, "null"], description: Why the check of this target has ended early.}
        after: {type: [string, "null"]}
    OldAndNewNames:
      type: array
      items: {type: array, minItems: 2, maxItems: 2, items: {type: string}}
    AffectedPeople:
      type: object
      required: [everyone, users, names]
      additionalProperties: false
      properties:
        everyone: {type: boolean, description: Anonymous clients are affected.}
        users: {type: boolean, description: "A user, an access key or an account is affected."}
        names:
          description: Empty unless the caller has the permission iam:ListUsers.
          type: array
          items: {type: string}
    Snapshots:
      type: object
      required: [snapshots]
      additionalProperties: false
      properties:
        snapshots:
          type: array
          items:
            $ref: "#/components/schemas/Snapshot"
    Snapshot:
      type: object
      required: [name, label, version, created, state, objects, bytes, remaining]
      additionalProperties: false
      properties:
        name: {type: string}
        label: {type: string, description: "The name in Tigris's header, if it was invalid or taken."}
        version: {type: string, description: 19 digits that identify the snapshot.}
        created: {type: string, description: The moment whose objects it has.}
        state: {type: string, enum: [copying, ready]}
        objects: {type: integer}
        bytes: {type: integer}
        remaining: {type: integer, description: At most this many objects are not copied yet.}
    Fork:
      type: object
      required: [name, source, snapshot, created, state, objects, bytes, remaining]
      additionalProperties: false
      properties:
        name: {type: string}
        source: {type: string}
        snapshot: {type: [string, "null"], description: The version of the snapshot that was copied.}
        created: {type: string, description: The time at which the copy began.}
        state: {type: string, enum: [copying, ready]}
        objects: {type: integer}
        bytes: {type: integer}
        remaining: {type: integer, description: At most this many objects are not copied yet.}
        warnings:
          description: Only in the reply to AddFork. The denies that cover the source and not the fork.
          type: array
          items: {type: string}
    UndoneChanges:
      type: object
      required:
        [to, before, between_runs, restored, restored_undated, deleted, lost, undated, denied, newer, bytes,
         missing_objects, missing_bytes, stopped]
      additionalProperties: false
      properties:
        to: {type: string}
        before:
          type: string
          description: >-
            The time before the first change, including those of an unfinished call that this one resumes. Use it to
            undo both.
        between_runs:
          type: [string, "null"]
          description: If this call continues an unfinished one, the time before its own first change.
        restored: {type: integer, description: Objects with the version of that time again.}
        restored_undated:
          type: integer
          description: Those of the restored objects whose version may have been written after that time.
        undated: {type: integer, description: Unchanged objects that may have been written after that time.}
        deleted: {type: integer, description: Objects that did not exist at that time.}
        lost: {type: integer, description: Unchanged objects whose version of that time was not kept or cannot be read.}
        denied: {type: integer, description: Unchanged objects that the caller may not change.}
        newer: {type: integer, description: Unchanged objects that were written after the call.}
        bytes: {type: integer, description: Total size of the restored objects.}
        missing_objects: {type: integer, description: By how much the quota is too small. Only in a dry run.}
        missing_bytes: {type: integer}
        stopped:
          type: [string, "null"]
          description: Why the call ended before all objects were changed. Repeat it to continue.
    RestoredSnapshot:
      type: object
      required:
        [before, kept_as, between_runs, restored, restored_undated, deleted, lost, undated, denied, newer,
         bytes, missing_objects, missing_bytes, stopped]
      additionalProperties: false
      properties:
        before:
          type: [string, "null"]
          description: If versioning is enabled, the time before the first change. UndoChanges can return to it.
        kept_as:
          type: [string, "null"]
          description: >-
            The name of the snapshot that was taken first, by this call or by an unfinished call that it
            continues. Restore it to undo both.
        between_runs:
          type: [string, "null"]
          description: >-
            If this call continues an unfinished one, the time before its own first change. Without
            versioning, the snapshot that it took because clients had written objects in between.
        restored: {type: integer, description: Objects that are as in the snapshot again.}
        restored_undated: {type: integer, description: Always 0.}
        undated: {type: integer, description: Always 0.}
        lost: {type: integer, description: Unchanged objects whose data in the snapshot cannot be read.}
        deleted: {type: integer, description: Objects that the snapshot does not have.}
        denied: {type: integer, description: Unchanged objects that the caller may not change.}
        newer: {type: integer, description: Unchanged objects that were written after the call.}
        bytes: {type: integer, description: Total size of the restored objects.}
        missing_objects: {type: integer, description: By how much the quota is too small. Only in a dry run.}
        missing_bytes: {type: integer}
        stopped:
          type: [string, "null"]
          description: Why the call ended before all objects were changed. Repeat it to continue.
    Expirations:
      type: object
      required: [due, looked_at, after]
      additionalProperties: false
      properties:
        due:
          type: array
          items:
            allOf:
              - $ref: "#/components/schemas/Expiration"
              - type: object
                required: [key, version, bytes]
                properties:
                  key: {type: string}
                  version: {type: [string, "null"], description: "null: the version without an id, or an upload."}
                  bytes: {type: integer, minimum: 0}
        looked_at: {type: integer, description: Number of checked versions.}
        pause: {type: [string, "null"], description: "Why the rules are paused, and how to resume them."}
        after: {type: [string, "null"]}
    ExplainedVersions:
      type: object
      required: [versions]
      additionalProperties: false
      properties:
        pause: {type: [string, "null"], description: "Why the rules are paused, and how to resume them."}
        versions:
          type: array
          items:
            type: object
            required: [version, latest, delete_marker, modified, bytes, due, lock, rules]
            additionalProperties: false
            properties:
              version: {type: [string, "null"]}
              latest: {type: boolean}
              delete_marker: {type: boolean}
              modified: {$ref: "#/components/schemas/Time"}
              arrived:
                description: When an imported or served file arrived, if its age counts from then.
                anyOf: [{type: "null"}, {$ref: "#/components/schemas/Time"}]
              bytes: {type: integer, minimum: 0}
              due: {anyOf: [{type: "null"}, {$ref: "#/components/schemas/Expiration"}]}
              lock:
                type: [object, "null"]
                description: The object lock that protects the version from the rules.
                required: [until, legal_hold]
                additionalProperties: false
                properties:
                  until: {anyOf: [{type: "null"}, {$ref: "#/components/schemas/Time"}]}
                  legal_hold: {type: boolean}
              rules:
                type: array
                items:
                  type: object
                  required: [rule, says]
                  additionalProperties: false
                  properties: {rule: {type: string}, says: {type: string}}
    OwnFolder:
      type: object
      required: [bucket, prefix, actions]
      additionalProperties: false
      properties:
        bucket: {type: string}
        prefix: {type: string}
        actions:
          type: array
          items: {type: string, enum: ["s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject"]}
    FoundObjects:
      type: object
      required: [objects, after]
      additionalProperties: false
      properties:
        objects:
          type: array
          items:
            type: object
            required: [key, size, modified]
            additionalProperties: false
            properties:
              key: {type: string}
              size: {type: integer, minimum: 0}
              modified: {type: string, format: date-time}
        after:
          type: [string, "null"]
          description: The last key that was searched. null if the search is complete.
    Inventories:
      type: object
      required: [inventories, after]
      properties:
        inventories:
          type: array
          items:
            type: object
            required: [bucket, id, enabled, frequency, format, destination, last_manifest]
            properties:
              bucket:
                type: string
              id:
                type: string
              enabled:
                type: boolean
              frequency:
                type: string
                enum: [Daily, Weekly]
              format:
                type: string
                enum: [CSV, Parquet]
              destination:
                type: string
                description: The bucket that gets the reports.
              last_manifest:
                type: [string, "null"]
                description: The key of manifest.json of the last complete report in the destination.
        after:
          type: [string, "null"]
    InventoryReport:
      type: object
      required: [id, destination, manifest, rows, files, bytes, seconds]
      properties:
        id:
          type: string
          description: The id of the inventory configuration.
        destination:
          type: string
          description: The bucket with the report.
        manifest:
          type: string
          description: The key of manifest.json.
        rows:
          type: integer
        files:
          type: integer
          description: Number of data files.
        bytes:
          type: integer
          description: Size of the data files.
        seconds:
          type: number
          description: How long it took.
    AnalyticsExports:
      type: object
      required: [exports]
      properties:
        exports:
          type: array
          items:
            type: object
            required: [id, destination, key, objects, bytes, problem]
            properties:
              id:
                type: string
                description: The id of the analytics configuration.
              destination:
                type: string
                description: The bucket with the file.
              key:
                type: string
              objects:
                type: integer
                description: Number of objects that match the filter.
              bytes:
                type: integer
              problem:
                type: string
                description: Why the file was not written. Empty if it was.
    Backup:
      type: [object, "null"]
      description: A complete backup, or null if there is none.
      required: [began, node, place, same_disk, metadata_only, ended]
      additionalProperties: false
      properties:
        began: {type: string}
        node: {type: [string, "null"], description: null without a cluster.}
        place: {type: [string, "null"], description: null if only its time is known.}
        same_disk: {type: [boolean, "null"], description: It is lost with a disk of the store. null if that is unknown.}
        location: {type: string, description: "What is known about its disk, in words."}
        metadata_only: {type: boolean}
        ended: {type: boolean, description: Backups to this place have ended on purpose.}
    BackupJob:
      type: [object, "null"]
      description: >-
        A backup command that the server runs in a child process, or null if none has run since startup. The backup
        calls belong to the local plugin, and use only the target in backup.to. Poll the corresponding GET until state
        is done, failed or cancelled.


        Jobs are kept in memory, shared by a node's workers, and end when the server stops. In a cluster, poll the node
        that started the job. The child process decrypts the database into a private folder in TMPDIR. That folder is
        removed when the child or the server exits, unless both are killed at the same time.
      required: [id, state, request, began, finished, progress, failure, result]
      additionalProperties: false
      properties:
        id: {type: string}
        state: {type: string, enum: [waiting, running, cancelling, done, failed, cancelled]}
        request: {type: object, description: The members of the call that has started it.}
        began: {$ref: "#/components/schemas/Time"}
        finished: {type: [string, "null"]}
        progress:
          type: [object, "null"]
          required: [step, done, total]
          properties:
            step: {type: string, description: "search counts backups; copy and send count bytes."}
            done: {type: integer}
            total: {type: [integer, "null"]}
        failure: {type: [string, "null"], description: Why it failed.}
        result:
          type: [object, "null"]
          description: Set if it is done. The members depend on the call.
          properties:
            complete: {type: boolean, description: "The command's exit code was 0. ListBackups does not have it."}
            messages: {type: array, items: {type: string}, description: The output of a backup.}
            backups: {type: array, items: {type: object}, description: "As in bleepstore backups list --json, the newest first."}
            count: {type: integer, description: The number of all backups.}
            keep_seconds: {type: [integer, "null"]}
            message: {type: string, description: The summary of a search or a copy.}
            notes: {type: array, items: {type: string}}
            findings: {type: array, items: {type: object}, description: "The first 20 objects or backups that failed, with kind, bucket, key and message."}
            states: {type: array, items: {type: object}, description: "The first 200 results, as in bleepstore backups find --json."}
            truncated: {type: boolean, description: The search has more results.}
            number: {type: [integer, "null"], description: The backup that a copy has used.}
            overwrite_number: {type: [integer, "null"], description: The backup that the same copy uses with overwrite.}
            restored: {type: integer}
            unchanged: {type: integer}
            failed: {type: integer}
    BackupTarget:
      type: object
      description: The backups that the server makes. Only if a node that answers has backup.to.
      required: [url, every_seconds, pause_seconds, newest, running, checked, findings, failure]
      additionalProperties: false
      properties:
        url: {type: string}
        every_seconds: {type: number, description: The setting backup.every.}
        pause_seconds: {type: number, description: The time between two runs. A large database can lengthen it.}
        at: {type: [string, "null"], description: "The setting backup.at, in the time zone of the server."}
        next_run: {type: [string, "null"], description: When the next run is due. Null during a run.}
        newest:
          type: [object, "null"]
          required: [number, time, current_at, metadata_only]
          additionalProperties: false
          properties:
            number: {type: integer}
            time: {$ref: "#/components/schemas/Time"}
            current_at: {type: string, description: When this backup was last known to have all changes of the store.}
            metadata_only: {type: boolean}
        running:
          type: [object, "null"]
          required: [began, node, sent_bytes]
          additionalProperties: false
          properties:
            began: {$ref: "#/components/schemas/Time"}
            node: {type: [string, "null"], description: null without a cluster.}
            sent_bytes: {type: integer, description: Of the files that are complete. 0 for a run of a command.}
        checked: {type: [string, "null"], description: The last check of the files of the target.}
        findings: {type: [string, "null"], description: What that check has found.}
        check_summary: {type: [string, "null"], description: What that check has compared and read.}
        failure:
          type: [object, "null"]
          description: null unless the last run has failed.
          required: [began, cause]
          additionalProperties: false
          properties:
            began: {$ref: "#/components/schemas/Time"}
            cause: {type: string}
    Status:
      type: object
      required: [safe, protected, protection, objects, bytes, last_backup, last_scrub, nodes, problems]
      additionalProperties: false
      properties:
        safe: {type: boolean, description: No problem is known.}
        trial: {type: boolean, description: Only in a store that `restore --trial` has created.}
        alerts:
          type: object
          description: Only from a running server.
          required: [destinations, last_sent, last_failure]
          additionalProperties: false
          properties:
            destinations: {type: array, items: {type: string, enum: [url, heartbeat_url]}, description: The URLs of the section alerts that a node has.}
            last_sent: {type: [string, "null"], description: The time of the last alert or test. null if no node has sent one since startup.}
            last_failure: {type: [string, "null"], description: Why that message did not arrive.}
        cloud:
          type: object
          description: Only for a served cloud bucket.
          required: [url, read_only]
          additionalProperties: false
          properties:
            url: {type: string}
            read_only: {type: boolean}
        not_served:
          type: object
          description: Only for a served folder. The names in it that cannot be buckets or keys.
          required: [count, examples]
          additionalProperties: false
          properties:
            count: {type: integer}
            examples: {type: array, items: {type: string}, description: "The first 20, each with its cause."}
            remedy: {type: string, description: "Only if the folder as one bucket would serve more: what to do first, and what is lost."}
            command: {type: string, description: The command line for that fix.}
            list_command: {type: string, description: The command line that lists all these names.}
        protected:
          type: boolean
          description: The store has checked copies on several machines, or a recent backup elsewhere.
        protection:
          type: object
          required: [copies, backup, backup_elsewhere, lack]
          additionalProperties: false
          properties:
            copies:
              type: [integer, "null"]
              description: The number of nodes that should have each object. null in a gateway.
            copies_text: {type: string, description: "The copies and their places, in words."}
            backup:
              $ref: "#/components/schemas/Backup"
            backup_elsewhere:
              $ref: "#/components/schemas/Backup"
            lack: {type: [string, "null"], description: Why the store is not protected.}
            empty: {type: boolean, description: "The store has no data yet, so `lack` needs no warning."}
            metadata_only: {type: boolean, description: The store's backups lack the bytes of the objects.}
            target:
              $ref: "#/components/schemas/BackupTarget"
        folder:
          type: object
          description: Only if the store serves a folder. Such a store is never protected.
          required: [path, read_only, disk_bytes, disk_free_bytes]
          additionalProperties: false
          properties:
            path: {type: string}
            read_only: {type: boolean}
            warning: {type: string, description: Only if the server runs as root. It is not a problem.}
            disk_bytes: {type: [integer, "null"], description: null if the folder does not answer.}
            disk_free_bytes: {type: [integer, "null"]}
        objects: {type: [integer, "null"], minimum: 0, description: null if the metadata cannot be read.}
        bytes: {type: [integer, "null"], minimum: 0}
        last_backup: {type: [string, "null"], description: The latest backup of any node.}
        last_scrub: {type: [string, "null"], description: The earliest of the last scrubs of the nodes.}
        nodes:
          type: array
          items:
            type: object
            required: [name, answers, disk_bytes, disk_free_bytes, last_backup, last_scrub]
            additionalProperties: false
            properties:
              name: {type: [string, "null"], description: null without a cluster.}
              answers: {type: boolean}
              disk_bytes:
                type: [integer, "null"]
                description: Of the metadata's disk or of the objects' disks together, whichever has less free space.
              disk_free_bytes: {type: [integer, "null"]}
              storage_bytes:
                type: [integer, "null"]
                description: Of the objects' disks together. Only if the node has several disks.
              storage_free_bytes: {type: [integer, "null"]}
              disks:
                $ref: "#/components/schemas/Disks"
              last_backup: {type: [string, "null"]}
              last_scrub: {type: [string, "null"]}
              checksum_progress:
                type: [number, "null"]
                description: The part of the rows of its metadata that have checksums, from 0 to 1. null if the node does not report it.
              weight: {type: [integer, "null"], description: null without a cluster.}
              zone: {type: [string, "null"]}
              share: {type: [number, "null"], description: "The part of all copies of files that the node should hold, from 0 to 1."}
              suggested_weight: {type: [integer, "null"], description: Set if the cluster could store much more with other weights.}
        problems:
          type: array
          items:
            type: object
            required: [id, kind, subject, severity, text, remedy, since, is_loss, node]
            additionalProperties: false
            properties:
              id: {type: string}
              kind: {type: string}
              subject: {type: string}
              severity: {type: string, enum: [critical, warning]}
              text: {type: string}
              remedy: {type: string}
              since: {$ref: "#/components/schemas/Time"}
              is_loss: {type: boolean, description: It stays until it is acknowledged.}
              node: {type: [string, "null"]}
    Tasks:
      type: object
      required: [tasks]
      additionalProperties: false
      properties:
        tasks:
          type: array
          items:
            type: object
            required: [name, process, at, text, progress]
            additionalProperties: false
            properties:
              name: {type: string}
              process: {type: integer, description: Id of the process that runs the task.}
              at: {$ref: "#/components/schemas/Time"}
              text: {type: string, description: The last report of the task.}
              progress: {type: [number, "null"], minimum: 0, maximum: 1, description: null if the task has no end.}
    EventTargets:
      type: object
      required: [targets]
      additionalProperties: false
      properties:
        targets:
          type: array
          items:
            type: object
            required: [name, type, arn, waiting_events, lag_seconds, delivered, refused, dropped, answer, answered, failing_since]
            additionalProperties: false
            properties:
              name: {type: string}
              type: {type: string}
              arn: {type: string, description: The ARN by which notification configurations name the target.}
              waiting_events: {type: integer, minimum: 0}
              lag_seconds: {type: number, minimum: 0, description: Age of the oldest event that waits.}
              delivered: {type: integer, minimum: 0, description: Messages that the target accepted since startup.}
              refused: {type: integer, minimum: 0, description: Messages that were skipped after 10 refusals.}
              dropped: {type: integer, minimum: 0, description: Events that had waited too long.}
              answer: {type: [string, "null"], description: The last answer. accepted means success.}
              answered: {type: [string, "null"], format: date-time}
              failing_since: {type: [string, "null"], format: date-time, description: null if the target works.}
    AlertTest:
      type: object
      required: [receivers]
      additionalProperties: false
      properties:
        receivers:
          type: array
          items:
            type: object
            required: [setting, accepted, answer]
            additionalProperties: false
            properties:
              setting: {type: string, enum: [alerts.url, alerts.heartbeat_url]}
              accepted: {type: boolean}
              answer: {type: [string, "null"], description: Why the request has failed.}
    EventTargetTest:
      type: object
      required: [accepted, answer, seconds]
      additionalProperties: false
      properties:
        accepted: {type: boolean}
        answer: {type: [string, "null"], description: Why the target did not accept the event.}
        seconds: {type: number, minimum: 0}
    LogLevel:
      type: object
      required: [level]
      additionalProperties: false
      properties:
        level: {type: string, enum: [debug, info, warning, error]}
    Requests:
      type: object
      required: [requests, missed, after, node]
      additionalProperties: false
      properties:
        requests: {type: array, items: {$ref: "#/components/schemas/Request"}}
        missed:
          type: boolean
          description: Some requests are missing, because they are no longer stored.
        after:
          type: string
          description: The position for the next call.
        node:
          type: [string, "null"]
          description: In a cluster, the node that has answered. The requests of other nodes are not listed.
    Request:
      type: object
      required: [time, id, user, session, operation, method, bucket, key, status, error, rule, cause, whole, in, out, ms, address, console]
      additionalProperties: false
      properties:
        time: {type: string, format: date-time}
        id: {type: string}
        user: {type: string}
        session:
          type: [string, "null"]
          description: The name of the session, if temporary credentials of the user signed. The client chooses it.
        operation: {type: string}
        method: {type: string}
        bucket: {type: string}
        key: {type: string}
        status: {type: integer}
        error: {type: string}
        rule:
          type: string
          description: >-
            Why a request with status 403 was refused: the statement of a policy, a missing permission, a lock, a quota
            or a problem with the signature. Otherwise empty.
        cause:
          type: string
          description: >-
            A human-readable explanation of why the request was rejected and how to fix it. Empty if unknown.
        details:
          description: Only with details=1. It is null if none were recorded, or if they are no longer stored.
          oneOf: [{$ref: "#/components/schemas/RequestDetails"}, {type: "null"}]
        whole:
          type: boolean
          description: "false: the response was aborted."
        in: {type: integer, minimum: 0}
        out: {type: integer, minimum: 0}
        ms: {type: number}
        address: {type: string}
        console:
          type: boolean
          description: Whether the console sent the request.
    RequestDetails:
      type: object
      description: A value of the query or of a header is null if it may not be recorded. Long ones are shortened.
      required: [path, query, request_headers, reply_headers, keys, more_keys]
      additionalProperties: false
      properties:
        path: {type: string}
        query: {type: object, additionalProperties: {type: [string, "null"]}}
        request_headers: {type: object, additionalProperties: {type: [string, "null"]}}
        reply_headers: {type: object, additionalProperties: {type: [string, "null"]}}
        keys:
          type: [array, "null"]
          description: The keys of a DeleteObjects.
          items:
            type: object
            required: [key, version, error]
            additionalProperties: false
            properties:
              key: {type: string}
              version: {type: [string, "null"]}
              error: {type: [string, "null"]}
        more_keys:
          type: integer
          description: The number of keys that were not recorded.
    NewFault:
      type: object
      description: >-
        The selection of requests and the effects on them. A member that is null counts as missing. A fault without
        an effect has the error InternalError. specs/testing/test-servers.md lists the combinations that are refused.
      additionalProperties: false
      properties:
        operation:
          type: [string, array, "null"]
          description: The name of an operation of S3, IAM or STS, or several.
          items: {type: string}
          minItems: 1
          examples: [PutObject]
        bucket:
          type: [string, "null"]
          description: A pattern with * and ?.
          minLength: 1
          maxLength: 1024
        key:
          type: [string, "null"]
          description: >-
            A pattern with * and ?. It is compared with the prefix of a listing and the destination of a copy. In
            DeleteObjects, only the matching keys get the error, and other effects apply to the whole request.
          minLength: 1
          maxLength: 1024
        user:
          type: [string, "null"]
          description: The name of a user or an account, as in a recorded request.
          minLength: 1
          maxLength: 1024
        times:
          type: [integer, "null"]
          description: Maximum number of affected requests. Each retry is a request. By default there is no limit.
          minimum: 1
        skip:
          type: [integer, "null"]
          description: Number of matching requests that pass first.
          minimum: 0
        share:
          type: [number, "null"]
          description: The probability with which a matching request is affected.
          exclusiveMinimum: 0
          maximum: 1
        seed:
          type: [integer, "null"]
          description: With the same seed, share selects the same sequence of requests.
          minimum: 0
        error:
          type: [string, "null"]
          description: An error code of the service of the operation.
          examples: [SlowDown]
        message:
          type: [string, "null"]
          description: Replaces the message of the error.
          minLength: 1
          maxLength: 1024
        when:
          description: >-
            before (the default): the fault acts before the operation. after: after it took effect. body: the error is
            in the body of a reply with status 200.
          enum: [before, after, body, null]
        disconnect:
          description: Close the connection without a reply, before the operation or after it took effect.
          enum: [before, after, null]
        truncate:
          type: [integer, "null"]
          description: Close the connection after this many bytes of the reply's body.
          minimum: 0
        stall:
          type: [integer, "null"]
          description: Pause the reply's body after this many bytes, until the fault is released or removed.
          minimum: 0
        corrupt:
          type: [integer, "null"]
          description: Change the byte at this offset of the reply's body.
          minimum: 0
        delay:
          type: [number, "null"]
          description: Seconds for which each affected request waits.
          exclusiveMinimum: 0
          maximum: 3600
        bandwidth:
          type: [number, "null"]
          description: Bytes per second, in both directions.
          minimum: 1
        page_size:
          type: [integer, "null"]
          description: Maximum number of entries in a page of a listing. 0 needs ListObjectsV2 and times.
          minimum: 0
        hold:
          type: [boolean, "null"]
          description: Keep the request waiting until the fault is released or removed.
    Fault:
      type: object
      description: The members of NewFault with their defaults, and the state of the fault.
      required: [id, operation, bucket, key, user, times, skip, share, seed, error, message, when, disconnect, truncate, stall, corrupt, delay, bandwidth, page_size, hold, matched, hits, waiting, position]
      additionalProperties: false
      properties:
        id: {type: string}
        operation:
          type: [array, "null"]
          items: {type: string}
        bucket: {type: [string, "null"]}
        key: {type: [string, "null"]}
        user: {type: [string, "null"]}
        times: {type: [integer, "null"]}
        skip: {type: integer}
        share: {type: [number, "null"]}
        seed: {type: integer}
        error: {type: [string, "null"]}
        message: {type: [string, "null"]}
        when: {enum: [before, after, body]}
        disconnect: {enum: [before, after, null]}
        truncate: {type: [integer, "null"]}
        stall: {type: [integer, "null"]}
        corrupt: {type: [integer, "null"]}
        delay: {type: [number, "null"]}
        bandwidth: {type: [number, "null"]}
        page_size: {type: [integer, "null"]}
        hold: {type: boolean}
        matched:
          type: integer
          description: Requests that the fault selected, before skip, times and share were applied.
        hits:
          type: integer
          description: Requests that the fault affected.
        waiting:
          type: integer
          description: Requests that are held or stalled now.
        position:
          type: integer
          description: The position of the request log when the fault was created.
    NewTestRole:
      type: object
      additionalProperties: false
      properties:
        policies:
          type: array
          minItems: 1
          description: The identity policies of the role. Together they count as one policy.
          items:
            type: object
            required: [name, document]
            additionalProperties: false
            properties:
              name: {type: string, description: The name in errors and explanations.}
              document: {type: object, description: The policy as IAM accepts it.}
        context:
          type: [object, "null"]
          description: >-
            The values of condition keys that only production has. A value is a string, a number, a boolean, a
            list of these, or null for a key that requests do not have. It requires policies.
    TestRole:
      type: object
      required: [id, refusals, permissions, dropped]
      additionalProperties: false
      properties:
        id: {type: string}
        refusals:
          type: array
          description: Each different 403 while the policies of this role applied, the oldest first.
          items:
            type: object
            required: [explanation, count]
            additionalProperties: false
            properties:
              explanation: {type: string, description: Its words can change in any release.}
              count: {type: integer}
        permissions:
          type: array
          description: The permissions that a role without policies has recorded, in no particular order.
          items:
            type: object
            required: [action, bucket, folder]
            additionalProperties: false
            properties:
              action: {type: string, examples: ["s3:GetObject"]}
              bucket: {type: [string, "null"], description: It is null if the action is not about a bucket.}
              folder:
                type: [string, "null"]
                description: The key up to its last slash. It is null if the action is not about an object.
        dropped:
          type: integer
          description: How often a refusal or a permission was not kept because its list was full.
    Leniency:
      type: object
      required: [lenient]
      additionalProperties: false
      properties:
        lenient:
          type: boolean
          description: Whether the server accepts the keys, clocks and names that tests invent.
    Faults:
      type: object
      required: [faults]
      additionalProperties: false
      properties:
        faults:
          type: array
          items:
            $ref: "#/components/schemas/Fault"
    RecordedRequests:
      type: object
      required: [requests, position, truncated, dropped]
      additionalProperties: false
      properties:
        requests:
          type: array
          items:
            $ref: "#/components/schemas/RecordedRequest"
        position:
          type: integer
          description: The value of after for the next page, or for requests that arrive later.
        truncated:
          type: boolean
          description: Whether more requests match.
        dropped:
          type: integer
          description: Requests after the given position that are missing because the log was full, with any filter.
    RecordedRequest:
      type: object
      required: [number, time, operation, method, bucket, key, keys, prefix, source, version, range, status, error, reason, received, sent, user, fault, cause, details]
      additionalProperties: false
      properties:
        number:
          type: integer
          description: Counts the requests in order of arrival, from 1 at the start of the server.
        time:
          type: string
          format: date-time
          description: When the request arrived, with milliseconds.
        operation:
          type: [string, "null"]
          description: Its name in S3, S3 Control, IAM or STS.
        method: {type: string}
        bucket: {type: [string, "null"]}
        key: {type: [string, "null"]}
        keys:
          type: [array, "null"]
          description: The keys of a DeleteObjects that was executed.
          items: {type: string}
        prefix:
          type: [string, "null"]
          description: The prefix of a listing.
        source:
          type: [string, "null"]
          description: BUCKET/KEY of the source of a copy.
        version:
          type: [string, "null"]
          description: The parameter versionId.
        range:
          type: [string, "null"]
          description: The header Range or x-amz-copy-source-range.
        status:
          type: [integer, "null"]
          description: It is null if there is no reply yet, or if the connection was closed without one.
        error:
          type: [string, "null"]
          description: The error code of the reply.
        reason:
          type: [string, "null"]
          description: Why the request was refused, or that its connection was closed.
        received:
          type: integer
          description: Bytes of the request's body that the server has read.
        sent:
          type: integer
          description: Bytes of the reply's body that the server has written.
        user:
          type: string
          description: "The name of the user or the account. A hyphen: the request has no valid signature."
        fault:
          type: [string, "null"]
          description: Id of the first fault that affected the request.
        cause:
          type: [string, "null"]
          description: A human-readable explanation of why the request was rejected and how to fix it.
        details:
          description: Only the last few thousand requests have them. They need the action bleepstore:TraceRequests.
          oneOf: [{$ref: "#/components/schemas/RequestDetails"}, {type: "null"}]
    Duration:
      type: object
      description: The sum of the members. It must be at least one millisecond.
      additionalProperties: false
      properties:
        days: {type: number, minimum: 0}
        hours: {type: number, minimum: 0}
        minutes: {type: number, minimum: 0}
        seconds: {type: number, minimum: 0}
    AgedBucket:
      type: object
      required: [bucket, milliseconds, done]
      additionalProperties: false
      properties:
        bucket: {type: string}
        milliseconds:
          type: integer
          description: How far the times were moved.
        done:
          type: object
          description: Counts of actions by kind of work, such as lifecycle. Counts of 0 are omitted.
          additionalProperties:
            type: object
            additionalProperties: {type: integer}
    Time:
      type: string
      format: date-time
      examples: ["2026-01-02T03:04:05Z"]
    Health:
      type: object
      required: [status]
      additionalProperties: false
      properties:
        status:
          type: string
          enum: [live, ready, unavailable]
        files:
          type: string
          enum: [complete, incomplete]
          description: With `files=true`. If `incomplete`, copies are missing and waiting does not help.
        reason:
          type: string
          description: The reason why the server is not ready, in one line.
