"""The errors of a target name the HTTP status and the code of the service, and no secret."""

import json

import pytest

from tests.faults.backups.target_kinds import Service
from tests.support.emulators import faulty_http

pytestmark = pytest.mark.full
ROOTS = {"bleepstore": "s3://b", "gcp": "gs://b", "azure": "az://container"}
IMPATIENT = {"aws": {"attempts": 1}, "gcp": {"deadline": 1}, "azure": {"attempts": 1}}


def answer_of(kind, status, code):
    if kind != "gcp":
        return faulty_http.error_of(status, code, x_ms_error_code=code)
    error = {"code": status, "message": "so armed", "errors": [{"reason": code}]}
    return status, {"content-type": "application/json"}, json.dumps({"error": error}).encode()


@pytest.mark.parametrize("kind", ROOTS)
@pytest.mark.parametrize(("status", "code"), [(403, "CapExceeded"), (503, "Later"), (502, "")])
def test_refusal_names_status_and_code(store, kind, status, code):
    with faulty_http.listening(faulty_http.Faults(lambda _: answer_of(kind, status, code))) as stand_in:
        Service(kind, ROOTS[kind], stand_in.endpoint).receive(store).section = IMPATIENT
        assert f"HTTP {status} {code}".strip() in store.back_up(status=2)


def test_refused_encryption_names_status_and_code(store):
    answer = faulty_http.error_of(400, "KMS.DisabledException")
    with faulty_http.listening(faulty_http.Faults(lambda _: answer)) as stand_in:
        Service("bleepstore", "s3://b", stand_in.endpoint).receive(store)
        assert "HTTP 400 KMS.DisabledException" in store.back_up(status=2)


def test_refused_connection_hides_the_shared_access_signature(store):
    with faulty_http.closed_port() as port:
        store.url = "az://container"
        store.environ = {"AZURE_STORAGE_SAS_TOKEN": "sv=2024-01-01&sig=hush"}
        store.section = {"azure": {"attempts": 1, "endpoint": f"http://127.0.0.1:{port}/account"}}
        message = store.back_up(status=2)
    assert str(port) in message
    assert "hush" not in message


@pytest.mark.ci
def test_refused_connection_hides_the_password_of_the_address(store):
    with faulty_http.closed_port() as port:
        Service("bleepstore", "s3://b", f"http://user:hush@127.0.0.1:{port}").receive(
            store
        ).section = IMPATIENT
        assert "hush" not in store.back_up(status=2)
