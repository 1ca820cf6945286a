"""Status 200 with an ``<Error>`` in the body.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html and
API_CopyObject.html ("A 200 OK response can contain either a success or an error.")
"""

from __future__ import annotations

from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.s3.documents import XML_TYPE
from bleepstore.s3.error_replies import error_document

from bleepstore_testing.rehearsal.faults.active_faults import Match
from bleepstore_testing.rehearsal.faults.fault_errors import error_of
from bleepstore_testing.rehearsal.request_log import RequestLog


async def error_in_body(match: Match, x: Exchange, handler: Handler) -> Reply:
    """Reply with status 200 and an error document.

    If the fault affects the request, the operation is not run.
    """
    if not match.take():
        return await handler(x)
    error = error_of(match.fault, x)
    x.error = error.code
    RequestLog.of(x.services).refused(x, error)
    body = error_document(error, x.raw_path, x.request_id, x.host_id)
    return Reply(headers={"content-type": XML_TYPE}, body=body)
