"""Verifies and makes `Assent-Signature`, a JWT about one call (docs/security.md)."""

import hashlib
import re
import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from enum import Enum
from typing import Final, Literal

import httpx
import jwt

from . import _checks, _json
from ._checks import require
from ._json import Object
from ._keys import Key, Keys, Ring, base64url
from ._targets import audience_of, is_same

HEADER = "Assent-Signature"
IDS = ("gid", "trans_type", "branch_id", "op")

_LIFETIME, _SKEW = 300, 60
_TOKEN_CHARS_MAX = 64 << 10


class Unverified(Enum):
    MARK = "UNVERIFIED"


UNVERIFIED: Final = Unverified.MARK
"""Instead of a verifier. Anybody who reaches a handler can then have a refund made."""


class SignatureRejectedError(Exception):
    """A call was not signed for this service. That is no refusal: the cluster retries it."""


def check(holds: object, message: str) -> None:
    if not holds:
        raise SignatureRejectedError(message)


def digest_of(body: bytes) -> str:
    return base64url(hashlib.sha256(body).digest())


@dataclass(frozen=True)
class SignedCall:
    ids: dict[str, str]
    callers: tuple[str, ...]
    body_digest: str


class Verifier:
    """Accepts only the calls that the cluster, or a known program, has signed for this service.

    Args:
        audience: The origin in this service's URLs, such as `http://127.0.0.1:8000`, or several.
        keys: The cluster's keys, which vouch for any caller.
        callers: The tokens and workers that may have this service called. A cluster without
            tokens names no callers, and needs `"any"`.
        worker_keys: The public keys of programs that make calls themselves, by their names.
        stripped_prefix: What a proxy removes from the start of the path, such as `/bank`.
    """

    def __init__(
        self,
        *,
        audience: str | Collection[str],
        keys: Keys | None = None,
        callers: Collection[str] | Literal["any"],
        worker_keys: Mapping[str, Keys] | None = None,
        stripped_prefix: str = "",
    ) -> None:
        self._audience = set(
            map(audience_of, [audience] if isinstance(audience, str) else audience)
        )
        require(self._audience and all(self._audience), "an audience is an origin without a path")
        is_list = callers and not isinstance(callers, str)
        require(callers == "any" or is_list, 'callers must be a list of names, or "any"')
        self._callers = set(callers) if is_list else None
        sources = {
            _checks.text(name, "a worker's name"): one for name, one in (worker_keys or {}).items()
        }
        if keys is not None:
            sources[""] = keys
        require(sources, "a verifier needs keys")
        self._rings = {worker: Ring(one, _check_public) for worker, one in sources.items()}
        require(
            re.fullmatch("(/[^/?#]+)*", stripped_prefix), "stripped_prefix is a path like /bank"
        )
        self._prefix = stripped_prefix
        self._may_block = any(ring.is_remote for ring in self._rings.values())

    def _verify(self, token: str, method: str, target: str) -> SignedCall:
        """Check all but the body, so that a stranger cannot make the service read one."""
        check(token, f"the call has no {HEADER}")
        key, claims = self._open(token)
        issued, expires, now = claims.get("iat"), claims.get("exp"), time.time()
        if not isinstance(issued, int | float) or not isinstance(expires, int | float):
            raise SignatureRejectedError("the signature has no times")
        check(issued <= now + _SKEW, "the signature is from the future: check the clocks")
        check(
            now - _SKEW <= min(expires, issued + _LIFETIME),
            "the signature has expired: check the clocks",
        )
        origin = audience_of(str(claims.get("aud")))
        check(
            origin in self._audience,
            f"the call was signed for {claims.get('aud')}, which is not in the audience",
        )
        check(claims.get("method") == method, "the call was signed for another method")
        check(
            is_same(str(claims.get("path")), self._prefix + target),
            "the call was signed for another path or query",
        )
        check(not key.is_secret or key.audience == origin, f"the key {key.id} is not for {origin}")
        ids = {name: str(claims.get(name, "")) for name in IDS}
        return SignedCall(ids, self._callers_of(claims, key), str(claims.get("body_sha256")))

    def _callers_of(self, claims: Object, key: Key) -> tuple[str, ...]:
        subject, others = claims.get("sub") or "", claims.get("others") or []
        check(key.subject in ("", subject), f"the key {key.id} signs only for {key.subject}")
        check(isinstance(others, list), "the signature has an invalid claim")
        callers = tuple(map(str, (subject, *others))) if subject else ()
        if self._callers is not None:
            check(callers, "the signature names no caller")
            for caller in callers:
                check(caller in self._callers, f"{caller} is not among the allowed callers")
        return callers

    def _open(self, token: str) -> tuple[Key, Object]:
        check(len(token) <= _TOKEN_CHARS_MAX, "the signature is too long")
        try:
            header = jwt.get_unverified_header(token)
        except (jwt.PyJWTError, ValueError, RecursionError):
            header = {}
        check(
            header.get("typ") == "JWT" and "crit" not in header and "kid" in header,
            "the signature is malformed",
        )
        named = self._named(header["kid"], fresh=False) or self._named(header["kid"], fresh=True)
        check(
            named, 'the signing key is not known: run "assent signing-key export" for this origin'
        )
        # Workers choose their own kids, and one must not hide the key of another.
        for key in named:
            try:
                # The key decides the algorithm, and never the token.
                payload = jwt.api_jws.decode(token, key.material, [key.algorithm])
            except jwt.PyJWTError:
                continue
            return key, _json.object_in(payload)
        raise SignatureRejectedError("the signature was not made with the key that it names")

    def _named(self, kid: str, *, fresh: bool) -> list[Key]:
        # Whatever a worker's file says, its keys speak for that worker alone.
        return [
            replace(key, subject=worker or key.subject)
            for worker, ring in self._rings.items()
            for key in ring.keys(fresh=fresh)
            if key.id == kid
        ]


def _check_public(keys: list[Key]) -> None:
    require(
        not any(key.can_sign for key in keys),
        'it can sign calls to all services. Use the output of "assent signing-key export"',
    )


class Signer:
    """Signs the calls that this program makes, with its own keys or with those of services."""

    def __init__(self, source: Keys) -> None:
        def check_first(keys: list[Key]) -> None:
            if keys[0].issuer:
                return
            require(
                keys[0].subject,
                "its first key names no program."
                " If these are the nodes' keys, a program must not have them."
                " Create or export the program's keys with --worker NAME",
            )
            require(keys[0].can_sign, "its first key is a service's, and cannot sign")

        self._ring = Ring(source, check_first)
        require(not self._ring.is_remote, "signing keys are secret, and cannot come from a URL")

    def sign(
        self, url: httpx.URL, ids: Mapping[str, str], body: bytes, method: str = "POST"
    ) -> str:
        audience = audience_of(f"{url.scheme}://{url.netloc.decode()}")
        first = (keys := self._ring.keys())[0]
        if first.issuer:
            # No service accepts the signature of a key for another origin.
            key = next((one for one in keys if one.audience == audience), first)
        else:
            key = first.derived_for(audience)
        name = first.issuer or first.subject
        now = int(time.time())
        claims = {
            "iss": name,
            "sub": name,
            "aud": audience,
            "method": method,
            "path": url.raw_path.decode(),
            **{name: ids[name] for name in IDS},
            "body_sha256": digest_of(body),
            "iat": now,
            "exp": now + _LIFETIME,
        }
        return jwt.encode(claims, key.material, key.algorithm, {"kid": key.id})
