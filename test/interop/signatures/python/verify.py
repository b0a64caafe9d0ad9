"""Verifies signed calls with PyJWT. ../../signatures.ts describes the input and the output."""

import base64
import hashlib
import sys

import jwt

keys = jwt.PyJWKClient(sys.argv[1])


def verdict(token: str, origin: str, method: str, path: str, body: str) -> str:
    try:
        key = keys.get_signing_key_from_jwt(token)
        claims = jwt.decode(token, key, ["EdDSA"], {"require": ["exp"]}, audience=origin)
    except jwt.InvalidTokenError:
        return "rejected"
    digest = base64.urlsafe_b64encode(hashlib.sha256(body.encode()).digest()).rstrip(b"=").decode()
    if (claims["method"], claims["path"], claims["body_sha256"]) != (method, path, digest):
        return "rejected"
    return f"{claims['gid']} {claims['branch_id']} {claims['op']}"


for line in sys.stdin.buffer:
    print(verdict(*line.decode().rstrip("\n").split(" ", 4)))
