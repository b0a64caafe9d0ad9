"""The signatures of providers' webhooks. src/client/providers/webhook-rules.ts explains the rules.

A replay changes nothing in the cluster, so a webhook's age is not checked, and an application may
queue its webhooks.
"""

import base64
import hmac
import json
import re
import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
from cryptography.hazmat.primitives.hashes import SHA256

from ._errors import SignatureError
from ._json import ABSENT, values_at

Rules = Mapping[str, Any]

_BODY_BYTES_MAX = 1 << 20


@dataclass(frozen=True)
class Delivery:
    headers: Mapping[str, str]
    """Their names are in lower case."""
    body: bytes
    url: str | None

    def header(self, name: str) -> str:
        return self.headers.get(name.lower(), "")

    def events(self, rules: Rules) -> list[object]:
        """A body without events proves nothing, because the events may hold the signatures."""
        found: list[object] = []
        if len(self.body) <= _BODY_BYTES_MAX:
            with suppress(ValueError, RecursionError):
                # A number is signed as it is written.
                text = self.body.decode(errors="replace")
                content = json.loads(text, parse_int=str, parse_float=str)
                found = values_at(content, rules.get("items", ""))
        if not found or ABSENT in found:
            raise SignatureError("the body is not this provider's JSON, of up to 1 MiB")
        return found


def texts_at(event: object, pointer: str) -> list[str]:
    scalars = (one for one in values_at(event, pointer) if isinstance(one, str | bool))
    return [one if isinstance(one, str) else json.dumps(one) for one in scalars]


def first_text_at(event: object, pointer: str) -> str:
    return next(iter(texts_at(event, pointer)), "")


def check_signature(
    rules: Rules,
    delivery: Delivery,
    event: object,
    secrets: Sequence[str],
    public_key: RSAPublicKey | None,
) -> None:
    header, path = rules.get("header"), rules.get("path", "")
    given = delivery.header(header) if header else first_text_at(event, path)
    texts = _items_of(given, rules["prefix"]) if "prefix" in rules else [given]
    if not any(texts):
        raise SignatureError(f"the webhook has no signature in {header or path}")
    candidates = [_decoded(text, rules["encoding"]) for text in texts]
    for secret in secrets:
        signed = signed_bytes(rules, delivery, event, secret, given)
        if public_key is None:
            expected = hmac_of(rules, secret, signed)
            if any(hmac.compare_digest(one, expected) for one in candidates):
                return
        else:
            with suppress(InvalidSignature):
                public_key.verify(candidates[0], signed, PKCS1v15(), SHA256())
                return
    raise SignatureError(
        "the webhook's signature does not match. Check the secret, and pass the body exactly as it"
        " has arrived"
    )


def hmac_of(rules: Rules, secret: str, signed: bytes) -> bytes:
    encoding = rules.get("keyEncoding")
    # With an empty key, anybody could sign.
    if key := _decoded(secret, encoding) if encoding else secret.encode():
        return hmac.digest(key, signed, "sha256")
    raise ValueError(f"the secret of these webhooks must be {encoding}, as the provider shows it")


def signed_bytes(rules: Rules, delivery: Delivery, event: object, secret: str, given: str) -> bytes:
    """`given` is the text in the place of the signature, which may also have a time."""

    def text_of(name: str) -> str:
        if name.startswith("/"):
            return first_text_at(event, name)
        if name.startswith("header:"):
            return delivery.header(name.removeprefix("header:"))
        if name == "crc32":
            return str(zlib.crc32(delivery.body))
        if name == "t":
            return next(iter(_items_of(given, "t=")), "")
        if name == "secret":
            return secret
        if name != "url":
            raise ValueError(f"signature.signed has the unknown placeholder {{{name}}}")
        if delivery.url is None:
            raise ValueError("this provider signs the URL of your webhooks, so give that as url=")
        return delivery.url

    def bytes_of(name: str) -> bytes:
        return delivery.body if name == "body" else text_of(name).encode(errors="surrogatepass")

    parts = enumerate(re.split(r"\{([^{}]+)\}", rules["signed"]))
    return b"".join(bytes_of(part) if at % 2 else part.encode() for at, part in parts)


def _items_of(header: str, prefix: str) -> list[str]:
    items = map(str.strip, header.split(" " if "," in prefix else ","))
    return [item.removeprefix(prefix) for item in items if item.startswith(prefix)]


def _decoded(text: str, encoding: str) -> bytes:
    """Return no bytes for a text that is not in this encoding."""
    try:
        return bytes.fromhex(text) if encoding == "hex" else base64.b64decode(text, validate=True)
    except ValueError:
        return b""
