"""The examples in the help of the commands of ``cli/plugin.py``. ``tests/release/pages`` runs them."""

EXAMPLES = (
    "bleepstore serve ./data  # the directory is created at the first start",
    "bleepstore serve ./data --port 9000 --bucket photos",
    "bleepstore serve ./state --files ./share --read-only  # the files of a folder, as they are",
    "bleepstore config init new.yaml  # write a file with comments",
    "bleepstore config check bleepstore.yaml",
    "bleepstore config show  # all settings, and where each comes from",
    "bleepstore config schema > bleepstore.schema.json  # for editors",
    "bleepstore health http://127.0.0.1:9000",
    "bleepstore health http://127.0.0.1:9000 --files --wait 2h  # before you stop the next node",
    "bleepstore presign s3://photos/2026/cat.jpg --expires 1h  # a link to download",
    "bleepstore presign put s3://photos/new.jpg  # a link to upload",
    "bleepstore plugins",
    "bleepstore completion bash > bleepstore.bash",
)
