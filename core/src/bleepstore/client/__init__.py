"""A client of S3, of IAM and of the admin API. It streams both ways, and signs with one key pair.

``HttpTransport`` calls any S3 server at its address. ``AsgiTransport`` calls the application of the same
process, ``Services.application``, without a socket.
"""

from bleepstore.client.asgi_transport import AsgiTransport
from bleepstore.client.http_transport import HttpTransport
from bleepstore.client.own_folders import OwnFolder, OwnFolders
from bleepstore.client.queries import ObjectFormat, as_table, detect_format, result_rows
from bleepstore.client.s3 import Bucket, FailedDeletion, Object, Page, Part, Upload
from bleepstore.client.signed_client import Client
from bleepstore.client.text_encodings import guess_encoding, is_text_encoding
from bleepstore.client.transport import ClientError, Reply, Request, Transport

__all__ = [
    "AsgiTransport",
    "Bucket",
    "Client",
    "ClientError",
    "FailedDeletion",
    "HttpTransport",
    "Object",
    "ObjectFormat",
    "OwnFolder",
    "OwnFolders",
    "Page",
    "Part",
    "Reply",
    "Request",
    "Transport",
    "Upload",
    "as_table",
    "detect_format",
    "guess_encoding",
    "is_text_encoding",
    "result_rows",
]
