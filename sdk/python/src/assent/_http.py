"""The requests and responses of handlers, apart from any framework."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from urllib.parse import parse_qs

from ._attempt import Attempt
from ._barrier import ID
from ._branch import Branch
from ._signatures import (
    HEADER,
    IDS,
    UNVERIFIED,
    SignatureRejectedError,
    SignedCall,
    Unverified,
    Verifier,
    digest_of,
)

METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE")
BODY_BYTES_MAX = 4 << 20
"""The cluster's default limit for a transaction."""

_MESSAGE_CHARS_MAX = 2_000
_VERDICTS = {200: "success", 409: "refusal", 425: "ongoing"}
_MARKS = {
    401: {"code": "SIGNATURE_REJECTED"},
    409: {"dtm_result": "FAILURE"},
    425: {"dtm_result": "ONGOING"},
}


@dataclass(frozen=True)
class Response:
    status: int
    body: str
    headers: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def success(cls, result: str | None) -> Response:
        if result is None:
            return cls(200, '{"dtm_result":"SUCCESS"}')
        # The cluster would take these words for the outcome.
        return cls(
            200, result.replace("FAILURE", "FAILUR\\u0045").replace("ONGOING", "ONGOIN\\u0047")
        )

    @classmethod
    def error(cls, status: int, message: str) -> Response:
        message = message.replace("FAILURE", "failure").replace("ONGOING", "ongoing")
        body = json.dumps({**_MARKS.get(status, {}), "message": message[:_MESSAGE_CHARS_MAX]})
        return cls(status, body, {"WWW-Authenticate": HEADER} if status == 401 else {})

    def with_receipt(self, is_on_record: bool) -> Response:
        """The verdict outlasts a middleware that changes the status."""
        proof = {
            "Assent-Barrier": ID if is_on_record else "none",
            "Assent-Verdict": _VERDICTS.get(self.status, "error"),
        }
        return replace(self, headers={**self.headers, **proof})


class NotAcceptedError(Exception):
    """The request reaches no handler."""

    def __init__(self, status: int, message: str) -> None:
        self.response = Response.error(status, message)


@dataclass(frozen=True)
class Incoming:
    """A request that was accepted, with the branch that it names."""

    branch: Branch
    callers: tuple[str, ...]
    headers: Mapping[str, str]
    body: bytes


@dataclass(frozen=True)
class Head:
    """A request whose signature is valid so far. Its body is read only then."""

    target: str
    headers: Mapping[str, str]
    signed: SignedCall | None

    def with_body(self, body: bytes) -> Incoming:
        if len(body) > BODY_BYTES_MAX:
            raise NotAcceptedError(413, f"the body has more than {BODY_BYTES_MAX} bytes")
        raw_query = self.target.partition("?")[2]
        query = parse_qs(raw_query, keep_blank_values=True)

        def first(name: str) -> str:
            return query.get(name, [""])[0]

        # A step with an idempotency key has its branch only in the signature.
        ids = self.signed.ids if self.signed else {name: first(name) for name in IDS}
        if self.signed and self.signed.body_digest != digest_of(body):
            raise NotAcceptedError(401, "the call was signed for another body")
        for name, value in ids.items():
            is_one = all(other == value for other in query.get(name, ()))
            if self.signed and not is_one:
                raise NotAcceptedError(401, f"the URL has another {name} than the signature")
            if not is_one or not value:
                raise NotAcceptedError(400, f"the query needs exactly one {name}")
        branch = Branch(ids["gid"], ids["trans_type"], ids["branch_id"], ids["op"]).with_hints(
            first
        )
        callers = self.signed.callers if self.signed else ()
        return Incoming(branch, callers, self.headers, body)


@dataclass(frozen=True)
class Check:
    """The test kit puts it into a request's ASGI scope or WSGI environ, where no client can."""

    KEY = "assent.check"
    new_attempt: Callable[..., Attempt]


class Gate:
    def __init__(self, verifier: Verifier | Unverified) -> None:
        if verifier is not UNVERIFIED and not isinstance(verifier, Verifier):
            raise TypeError("handlers need a Verifier, or UNVERIFIED to authenticate nobody")
        self._verifier = verifier if isinstance(verifier, Verifier) else None
        self.may_block = self._verifier is not None and self._verifier._may_block

    def for_request(self, scope: Mapping[str, object]) -> tuple[Gate, Callable[..., Attempt]]:
        """Return its gate and the class of its attempt. The test kit's calls are not signed."""
        check = scope.get(Check.KEY)
        return (
            (Gate(UNVERIFIED), check.new_attempt) if isinstance(check, Check) else (self, Attempt)
        )

    def admit(self, method: str, target: str, headers: Mapping[str, str]) -> Head:
        """`headers` must ignore case, and `target` is the path and query as they have arrived."""
        if method not in METHODS:
            raise NotAcceptedError(405, f"a handler does not take {method}")
        if self._verifier is None:
            return Head(target, headers, None)
        try:
            return Head(
                target, headers, self._verifier._verify(headers.get(HEADER, ""), method, target)
            )
        except SignatureRejectedError as error:
            raise NotAcceptedError(401, str(error)) from None
