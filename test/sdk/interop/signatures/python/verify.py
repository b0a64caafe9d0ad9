"""Verifies signed calls with PyJWT. ../../signatures.ts describes the input and the output."""

import base64
import hashlib
import sys
from pathlib import Path

import jwt

algorithm = sys.argv[1]
keys = jwt.PyJWKSet.from_json(Path(sys.argv[2]).read_text(encoding="utf-8"))


def verdict(token: str, origin: str, method: str, path: str, body: str) -> str:
    try:
        key = keys[jwt.get_unverified_header(token)["kid"]]
        claims = jwt.decode(token, key, [algorithm], {"require": ["exp"]}, audience=origin)
    except (jwt.InvalidTokenError, KeyError):
        return "rejected"
    digest = base64.urlsafe_b64encode(hashlib.sha256(body.encode()).digest()).rstrip(b"=").decode()
    if (claims["method"], claims["path"], claims["body_sha256"]) != (method, path, digest):
        return "rejected"
    return f"{claims['gid']} {claims['branch_id']} {claims['op']}"


for line in sys.stdin.buffer:
    print(verdict(*line.decode().rstrip("\n").split(" ", 4)))
