"""minio-py's admin client, and the outcomes of calls."""

import json
from collections.abc import Callable
from typing import Any

from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException
from urllib3 import PoolManager

from tests.support.accounts import FIRST


def minio_admin(url: str, pair: Any = FIRST) -> MinioAdmin:
    """A client without retries. ``pair`` has ``access_key``, ``secret_key`` and perhaps ``token``."""
    credentials = StaticProvider(pair.access_key, pair.secret_key, getattr(pair, "token", None))
    endpoint = url.removeprefix("http://")
    return MinioAdmin(
        endpoint=endpoint, credentials=credentials, secure=False, http_client=PoolManager(retries=False)
    )


def admin_error(call: Callable[..., Any], *arguments: Any, **parameters: Any) -> str:
    """Status, code and message of the error, such as ``403 AccessDenied: ...``; empty after a success."""
    try:
        call(*arguments, **parameters)
    except MinioAdminException as error:
        document = json.loads(error._body)
        return f"{error._code} {document['Code']}: {document['Message']}"
    return ""
