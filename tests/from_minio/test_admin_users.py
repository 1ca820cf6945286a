"""Users through MinIO's admin API."""

from admin_clients import admin_error, minio_admin
from query_calls import KeyPair, connect
from warm_server import WarmServer


def test_added_user_signs_with_its_name(tmp_path):
    server = WarmServer(tmp_path).start()
    try:
        minio_admin(server.url).user_add("ann", "secret-of-ann")
        ann = KeyPair("ann", "ann", "secret-of-ann")
        assert connect(server.url, "sts", ann).get_caller_identity()["Arn"].endswith(":user/ann")
        assert admin_error(minio_admin(server.url, ann).user_add, "bob", "secret-of-bob").startswith("403")
    finally:
        server.kill()
