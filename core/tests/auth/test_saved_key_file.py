"""The key file of users after an operator has edited it."""

from pathlib import Path

import pytest
from bleepstore.auth.users.key_file import KeyFile

KEY = "ab12" * 16
COMMENT = "# The key file of the server. Do not delete it."


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("above", ["", f"{COMMENT}\r\n"], ids=["only the key", "comment above"])
def test_key_file_saved_by_an_editor_keeps_its_key_pairs(encoding, above):
    file = Path("users.key")
    file.write_text(f"{KEY}\n")
    secret, key_name = KeyFile(file).new_secret("app", "salt", make=False)

    file.write_bytes(f"{above}{KEY}\r\n".encode(encoding))

    assert KeyFile(file).secret("app", "salt", key_name) == secret


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("comment", [COMMENT, "#" * 40], ids=["sentence", "number signs"])
def test_new_key_pair_does_not_depend_on_a_comment_and_an_earlier_one_stays_valid(encoding, comment):
    file = Path("users.key")
    file.write_bytes(f"{comment}\n".encode(encoding))
    earlier_secret, earlier_key_name = KeyFile(file).new_secret("app", "salt", make=False)

    file.write_bytes(f"{comment}\n{KEY}\n".encode(encoding))
    _, new_key_name = KeyFile(file).new_secret("app", "salt", make=False)

    assert new_key_name != earlier_key_name
    assert KeyFile(file).secret("app", "salt", earlier_key_name) == earlier_secret


def test_first_key_that_begins_with_a_number_sign_is_used():
    Path("one-key").write_text(f"#{KEY}\n")
    Path("two-keys").write_text(f"#{KEY}\n{KEY}\n")

    from_one_key = KeyFile(Path("one-key")).new_secret("app", "salt", make=False)
    from_two_keys = KeyFile(Path("two-keys")).new_secret("app", "salt", make=False)

    assert from_one_key == from_two_keys
