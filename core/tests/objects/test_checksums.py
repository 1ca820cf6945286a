import base64
import hashlib
import random
import subprocess
import sys

import pytest
from awscrt import checksums as crt
from bleepstore.errors import S3Error
from bleepstore.objects.checksums import (
    ALGORITHMS,
    HEADERS,
    checksummer,
    combine,
    composite,
    parse_value,
    upload_type,
)
from hypothesis import given
from hypothesis import strategies as st

# The check values of "123456789" published for each algorithm.
KNOWN = {
    "CRC32": "cbf43926",
    "CRC32C": "e3069283",
    "CRC64NVME": "ae8b14860a799888",
    "SHA1": hashlib.sha1(b"123456789").hexdigest(),
    "SHA256": hashlib.sha256(b"123456789").hexdigest(),
    "SHA512": hashlib.sha512(b"123456789").hexdigest(),
    "MD5": hashlib.md5(b"123456789").hexdigest(),
    "XXHASH64": "8cb841db40e6ae83",
}
EMPTY = {
    "XXHASH64": "ef46db3751d8e999",
    "XXHASH3": "2d06800538d394c2",
    "XXHASH128": "99aa06d3014798d86001c324468d497f",
}


@pytest.mark.parametrize("algorithm", KNOWN)
def test_check_values_of_the_algorithms(algorithm: str) -> None:
    """Wire trap 6"""
    running = checksummer(algorithm)
    running.update(b"1234")
    running.update(b"56789")
    assert running.digest().hex() == KNOWN[algorithm]


@pytest.mark.parametrize("algorithm", EMPTY)
def test_check_values_of_the_xxhash_family(algorithm: str) -> None:
    """Wire trap 6"""
    assert checksummer(algorithm).digest().hex() == EMPTY[algorithm]


@pytest.mark.parametrize("algorithm", sorted(ALGORITHMS))
def test_every_algorithm_of_the_model_runs_and_has_its_header(algorithm: str) -> None:
    """Wire trap 6"""
    running = checksummer(algorithm)
    running.update(b"a")
    text = running.base64()
    assert parse_value(algorithm, text) == base64.b64decode(text)
    assert HEADERS[f"x-amz-checksum-{algorithm.lower()}"] == algorithm
    for bad in ("", "a", text[:-4], text + "AAAA", text[:-1] + "!", text + "-3", "\u00e9"):
        with pytest.raises(S3Error) as caught:
            parse_value(algorithm, bad)
        # This is the wording of AWS.
        assert caught.value.message == f"Value for x-amz-checksum-{algorithm.lower()} header is invalid."


@given(st.lists(st.binary(max_size=50), max_size=6), st.sampled_from(["CRC32", "CRC32C", "CRC64NVME"]))
def test_combined_crcs_are_those_of_all_bytes(parts: list[bytes], algorithm: str) -> None:
    """Wire trap 7"""

    def checksum_of(data: bytes) -> str:
        running = checksummer(algorithm)
        running.update(data)
        return running.base64()

    combined = combine(algorithm, [(checksum_of(part), len(part)) for part in parts])
    assert combined == checksum_of(b"".join(parts))


def test_composite_is_the_checksum_of_the_checksums() -> None:
    """Wire trap 7"""
    first = hashlib.sha256(b"a").digest()
    second = hashlib.sha256(b"b").digest()
    of_both = hashlib.sha256(first + second).digest()

    checksum = composite("SHA256", [base64.b64encode(first).decode(), base64.b64encode(second).decode()])

    assert checksum == base64.b64encode(of_both).decode() + "-2"


def test_checksum_types_have_the_defaults_and_refusals_of_aws() -> None:
    """Wire trap 7"""
    assert upload_type("CRC32", None) == "COMPOSITE"
    assert upload_type("CRC32C", None) == "COMPOSITE"
    assert upload_type("SHA1", None) == "COMPOSITE"
    assert upload_type("CRC64NVME", None) == "FULL_OBJECT"
    assert upload_type("CRC32", "FULL_OBJECT") == "FULL_OBJECT"
    for algorithm, requested in (("SHA256", "FULL_OBJECT"), ("CRC64NVME", "COMPOSITE"), ("CRC32", "WHOLE")):
        with pytest.raises(S3Error) as caught:
            upload_type(algorithm, requested)
        assert caught.value.code == "InvalidRequest"


@pytest.mark.ci
def test_importing_loads_no_checksum_library() -> None:
    code = (
        "import sys, bleepstore.http.bodies.request_body, bleepstore.s3.entry;"
        "print([m for m in ('awscrt', 'email.header') if m in sys.modules])"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"


@pytest.mark.parametrize("algorithm", ["CRC32", "CRC32C", "CRC64NVME"])
@given(size=st.integers(0, 200_000), cut=st.integers(0, 200_000), seed=st.integers())
def test_crcs_equal_those_of_the_sdks(algorithm: str, size: int, cut: int, seed: int) -> None:
    data = random.Random(seed).randbytes(size)
    digest_size = ALGORITHMS[algorithm].digest_size

    def of_sdk(piece: bytes) -> str:
        crc = getattr(crt, algorithm.lower())(piece)
        return base64.b64encode(crc.to_bytes(digest_size)).decode()

    pieces = (data[:cut], data[cut:])
    running = checksummer(algorithm)
    for piece in pieces:
        running.update(piece)
    assert running.base64() == of_sdk(data)
    assert combine(algorithm, [(of_sdk(piece), len(piece)) for piece in pieces]) == of_sdk(data)
