"""What other tools hand to the SDK: the files of editors, and the errors of drivers."""

import json

import pytest
from sqlalchemy.exc import DBAPIError

from assent import Keys, Verifier
from assent._table import code_of

JWKS = json.dumps({"keys": [{"kty": "oct", "kid": "first", "k": "A" * 43}]})


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_key_file_may_have_a_byte_order_mark(tmp_path, encoding):
    path = tmp_path / "keys.json"
    path.write_bytes(f"\ufeff{JWKS}\r\n".encode(encoding))
    assert [key.id for key in Keys.from_file(path)._load()] == ["first"]


def test_a_key_file_in_another_encoding_is_named_as_the_cause(tmp_path):
    path = tmp_path / "keys.json"
    path.write_bytes(JWKS.replace("first", "clé").encode("latin-1"))
    with pytest.raises(Exception, match=r"keys\.json.*must be in UTF-8 or UTF-16"):
        Verifier(keys=Keys.from_file(path), audience="http://127.0.0.1:1", callers="any")


def test_the_sqlstate_of_pg8000_is_found():
    fields = {"S": "ERROR", "C": "55P03", "M": "canceling statement due to lock timeout"}
    assert code_of(DBAPIError("SELECT 1", {}, Exception(fields))) == "55P03"
