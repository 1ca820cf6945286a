"""The object store for gateways: it keeps the metadata of objects that are stored in a cloud ("upstream").

Each write first records an intent, changes the cloud, and then records the result::

    Reserve ──> publish(expect=token) ──> CommitObject, CompleteUpload
       │             │ TokenMismatch: another program changed the object: update the metadata, try again
       │             │ no answer:     resolve the intent by the state of the cloud
       └─ Reserve ──> delete(token) ────> DeleteObject

The modules:

- ``gateway``: the object store
- ``bucket_objects``: the object store for an existing cloud bucket that is served in place
- ``cloud_listing``, ``served_values``: its listings, and the ETags and dates in them
- ``ownership``: checks the store marker before writes and claims
- ``folder_objects``: the object store if the cloud is a folder
- ``folder_renames``, ``rename_resolution``: renames in a folder, and the end of their intents
- ``writes``: writes and deletes
- ``intent_resolution``: finds out whether an interrupted write succeeded
- ``lost_intents``: finds out what became of a write whose intent another process has ended
- ``upstream_changes``: updates the metadata after another program changed an object in the cloud
- ``same_bytes``, ``replaced_rows``: whether such an object has new bytes, and what its row loses then
"""
