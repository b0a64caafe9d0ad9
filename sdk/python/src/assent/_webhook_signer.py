"""Signs webhooks as a provider does, by the same rules with which the client verifies them."""

import base64
import json
import re
import time
import uuid
from functools import cached_property
from typing import Any

from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ._json import values_at
from ._webhook_signatures import Delivery, hmac_of, signed_bytes
from ._webhooks import Provider, certificate_folders, rules_of


class WebhookSigner:
    """Makes a provider's webhooks for a test. Its arguments are those of `forward_webhook`."""

    def __init__(self, provider: Provider, *, secret: str, url: str | None = None) -> None:
        self._provider, self._rules = provider, rules_of(provider)
        self._secret, self._url = secret, url
        # A client keeps the certificate of a URL.
        self._certificate_name = f"test-{uuid.uuid4()}"

    @cached_property
    def _key(self) -> rsa.RSAPrivateKey:
        return rsa.generate_private_key(65_537, 2_048)

    @property
    def certificate(self) -> str:
        """For PayPal: what your mock must respond to a GET under `/v1/notifications/certs/`."""
        key = self._key.public_key()
        return key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()

    def sign(self, content: object) -> tuple[dict[str, str], bytes]:
        """Return the headers and the body of a webhook with this content."""
        # In this copy, no two events share the object that gets a signature.
        rules, content = self._rules["signature"], json.loads(json.dumps(content))
        names = re.findall(r"\{header:([^{}]+)\}", rules["signed"])
        headers = {name.lower(): str(uuid.uuid4()) for name in names}
        headers["content-type"] = "application/json"
        if "certificate" in rules:
            url = certificate_folders(self._provider)[0] + self._certificate_name
            headers[rules["certificate"]["header"].lower()] = url
        stamp = f"t={int(time.time())}," if "{t}" in rules["signed"] else ""
        delivery = Delivery(headers, json.dumps(content).encode(), self._url)
        originals = values_at(content, self._rules.get("items", ""))
        if not originals or not all(isinstance(one, dict) for one in originals):
            raise ValueError(f"the webhook needs its events at {self._rules.get('items', '/')}")
        for event, original in zip(delivery.events(self._rules), originals, strict=True):
            signed = signed_bytes(rules, delivery, event, self._secret, stamp)
            text = stamp + rules.get("prefix", "") + self._signature_of(signed)
            if "header" in rules:
                headers[rules["header"].lower()] = text
            else:
                _put(original, rules["path"], text)
        return headers, json.dumps(content).encode()

    def _signature_of(self, signed: bytes) -> str:
        rules = self._rules["signature"]
        if "certificate" in rules:
            raw = self._key.sign(signed, PKCS1v15(), SHA256())
        else:
            raw = hmac_of(rules, self._secret, signed)
        return raw.hex() if rules["encoding"] == "hex" else base64.b64encode(raw).decode()


def _put(holder: Any, pointer: str, value: str) -> None:
    *parents, name = pointer.split("/")[1:]
    for parent in parents:
        holder = holder.setdefault(parent, {})
    holder[name] = value
