"""Reports what a provider's webhook says of its payments. The secret and the body stay here."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Protocol

from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from cryptography.x509 import load_pem_x509_certificate

from ._cluster import Cluster, ClusterError, public_errors
from ._errors import Reason, RejectedError, SignatureError
from ._io import Exchange, Io, LostError
from ._json import Object
from ._webhook_signatures import Delivery, Rules, check_signature, first_text_at, texts_at

_CERTIFICATE_BYTES_MAX = 64 << 10
_CERTIFICATE_TIMEOUT = 10
_CERTIFICATES_MAX = 8
_CERTIFICATE_NAME = r"[\w-]{1,128}"
# These two are the cluster's limits. No step has named a payment whose id is not such a name.
_EVENTS_PER_REQUEST = 32
_NAME = re.compile(r"\w[\w.:=+@-]{0,127}", re.ASCII)


class Headers(Protocol):
    """Not every framework's headers are a `Mapping`."""

    def items(self) -> Iterable[tuple[str, str]]: ...


class _Preset(Protocol):
    url: str
    webhooks: Rules


Provider = _Preset | Rules


def rules_of(provider: Provider) -> Rules:
    rules = provider if isinstance(provider, Mapping) else getattr(provider, "webhooks", {})
    if not {"name", "signature", "type", "events"} <= rules.keys():
        raise TypeError(
            "the provider is a preset such as Stripe(), or rules with name, signature, type, events"
        )
    return rules


def certificate_folders(provider: Provider) -> list[str]:
    """Return the URLs under which the provider's certificates are. A preset's own is the first."""
    rule = rules_of(provider)["signature"]["certificate"]
    own = [] if isinstance(provider, Mapping) else [provider.url]
    return [origin + rule["path"] for origin in (*own, *rule["origins"])]


class Forwarder:
    def __init__(self, cluster: Cluster, io: Io) -> None:
        self._cluster, self._io = cluster, io
        self._keys: dict[str, RSAPublicKey] = {}

    async def forward(
        self,
        provider: Provider,
        headers: Headers,
        body: bytes | str,
        secret: str | Sequence[str],
        url: str | None,
    ) -> None:
        rules, secrets = rules_of(provider), _secrets_of(secret)
        if not isinstance(body, bytes | str):
            raise TypeError("a webhook's body is its bytes. A parsed body has lost what was signed")
        raw = body if isinstance(body, bytes) else body.encode(errors="surrogatepass")
        delivery = Delivery({name.lower(): value for name, value in headers.items()}, raw, url)
        events, key = delivery.events(rules), await self._public_key(provider, delivery)
        for event in events:
            check_signature(rules["signature"], delivery, event, secrets, key)
        reports = [report for event in events for report in _reports_of(rules, event)]
        with public_errors():
            for at in range(0, len(reports), _EVENTS_PER_REQUEST):
                part = {"provider": rules["name"], "events": reports[at : at + _EVENTS_PER_REQUEST]}
                response = await self._cluster.post("reportPayments", part)
                # Any server can respond with 200.
                if response.get("dtm_result") != "SUCCESS":
                    raise ClusterError.malformed("its dtm_result is not SUCCESS")

    async def _public_key(self, provider: Provider, delivery: Delivery) -> RSAPublicKey | None:
        rule = rules_of(provider)["signature"].get("certificate")
        if rule is None:
            return None
        url = delivery.header(rule["header"])
        allowed = (re.escape(one) + _CERTIFICATE_NAME for one in certificate_folders(provider))
        if not any(re.fullmatch(one, url, re.ASCII) for one in allowed):
            raise SignatureError(
                f"the header {rule['header']} names no certificate of the provider"
            )
        key = self._keys.get(url) or await self._fetch_key(url)
        if len(self._keys) >= _CERTIFICATES_MAX:
            self._keys.clear()
        self._keys[url] = key
        return key

    async def _fetch_key(self, url: str) -> RSAPublicKey:
        limits = {"timeout": _CERTIFICATE_TIMEOUT, "bytes_max": _CERTIFICATE_BYTES_MAX}
        try:
            reply = await self._io.send(Exchange(url, {"Accept": "*/*"}, None, **limits))
        except LostError as error:
            why = str(error)
        else:
            if reply.status == 200 and (key := _key_in(reply.text.encode())):
                return key
            why = f"responded with {reply.status}, and no RSA key"
        raise RejectedError(f"the URL of the provider's certificate {why}", Reason.UNAVAILABLE)


def _key_in(pem: bytes) -> RSAPublicKey | None:
    with suppress(ValueError):
        is_bare = b"BEGIN CERTIFICATE" not in pem
        key = load_pem_public_key(pem) if is_bare else load_pem_x509_certificate(pem).public_key()
        return key if isinstance(key, RSAPublicKey) else None
    return None


def _secrets_of(secret: str | Sequence[str]) -> list[str]:
    """The error does not quote the value, which may be a secret."""
    secrets = secret if isinstance(secret, Sequence) and not isinstance(secret, str) else [secret]
    if not secrets or not all(isinstance(one, str) and one.strip() for one in secrets):
        raise ValueError("secret must be the webhooks' signing secret, or a list of such")
    return [one.strip() for one in secrets]


def _reports_of(rules: Rules, event: object) -> Iterator[Object]:
    kind = first_text_at(event, rules["type"])
    for rule in rules["events"]:
        conditions = rule.get("when", {}).items()
        if kind in rule["types"] and all(
            any(text in values for text in texts_at(event, path)) for path, values in conditions
        ):
            ids = (re.sub(r"^https?:.*/", "", text) for text in texts_at(event, rule["id"]))
            for payment in filter(_NAME.fullmatch, ids):
                yield {"id": payment, "result": rule["result"], "type": kind}
