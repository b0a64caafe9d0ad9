"""Transactions whose branches this program tries, and the cluster then confirms or cancels."""

import random
import re
import threading
from collections.abc import AsyncIterator, Coroutine, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import Any
from urllib.parse import quote, urlencode

import httpx
from typing_extensions import TypeVar

from . import _checks, _coordinator, _json, _values
from ._cluster import Cluster, ClusterError, public_errors
from ._codings import may_be_encoded
from ._errors import DuplicateTccError, OutcomeUnknownError, Reason, RefusalError, UsageError
from ._io import Deadline, Exchange, Io, LostError, Reply, pause, run_sync
from ._options import TccOptions, body_of, requires_receipts
from ._receipts import NO_RECEIPT_FIXES, ReceiptRoutes
from ._signatures import HEADER, Signer
from ._verdict import Response, Rule, Verdict

T = TypeVar("T", default=None)

_BRANCHES_MAX = 99
_RESPONSE_BYTES_MAX = 16 << 20
_SHOWN_MAX = 1_024
_BACKOFF, _BACKOFF_MAX = 0.1, 5.0
_DEFAULT_TIMEOUT = 35
"""The cluster's default."""
_SUBMIT_MARGIN_MAX = 2.0
_LOOK_SECONDS_MAX = 2.0
_DENIALS = ("refusal", "ongoing", "error")
_RECEIPT = re.compile(r"none|\d\d(\.\d\d){0,15}")
_NOT_RETRIED = (
    "The try is not retried, because its route has sent this client no receipt, so the service may"
    " execute every attempt. If the service has a barrier, declare that with uses_barrier=True"
)


@dataclass
class _Evidence:
    """What the attempts of one try have shown."""

    is_unsent: bool = False
    """The last attempt has provably not left this process."""
    has_handler: bool = False
    """An attempt has got a verdict, which only the handlers of Assent's SDKs send."""


@dataclass(frozen=True)
class Participants:
    """Makes tries as the cluster makes its calls."""

    io: Io
    signer: Signer | None
    timeout: float
    requires_receipt: bool = False
    receipt_routes: ReceiptRoutes = field(default_factory=ReceiptRoutes)

    async def call(
        self,
        url: httpx.URL,
        ids: Mapping[str, str],
        headers: Mapping[str, str],
        body: bytes,
        evidence: _Evidence,
    ) -> str:
        route = url
        query = urlencode(ids, quote_via=quote).encode()
        url = url.copy_with(
            path=url.raw_path.partition(b"?")[0].decode(),
            query=b"&".join(filter(None, (url.query, query))),
        )
        if self.signer:
            headers = {**headers, HEADER: self.signer.sign(url, ids, body)}
        name = f"the try {url.host}{url.path}"
        try:
            reply = await self.io.send(
                Exchange(url, headers, body, timeout=self.timeout, bytes_max=_RESPONSE_BYTES_MAX)
            )
        except LostError as lost:
            evidence.is_unsent = not lost.may_have_arrived
            raise OutcomeUnknownError(f"{name} {lost}") from None
        evidence.is_unsent = False
        evidence.has_handler |= _denies_success(reply)
        if _has_receipt(reply):
            self.receipt_routes.add(route)
        if self.requires_receipt:
            _check_receipt(name, reply)
        return _judge(name, reply)


def _has_receipt(reply: Reply) -> bool:
    return bool(_RECEIPT.fullmatch(reply.headers.get("Assent-Barrier", "")))


def _denies_success(reply: Reply) -> bool:
    return reply.headers.get("Assent-Verdict") in _DENIALS


def _check_receipt(name: str, reply: Reply) -> None:
    responded, text = f"{name} responded with {reply.status}", reply.text.strip()[:_SHOWN_MAX]
    is_success = _verdict_of(reply) is Verdict.SUCCESS
    if not _has_receipt(reply):
        message = f"{responded}, without the required receipt (the header Assent-Barrier): {text}"
        raise OutcomeUnknownError(f"{message}. {NO_RECEIPT_FIXES}" if is_success else message)
    if is_success and _denies_success(reply):
        raise OutcomeUnknownError(
            f"{responded}, although its handler gave no success (the header Assent-Verdict)."
            f" A middleware or a gateway has changed the response: {text}"
        )


def _verdict_of(reply: Reply) -> Verdict:
    is_opaque = may_be_encoded(reply.headers, reply.text)
    return Rule().judge(Response(reply.status, reply.text, is_unreadable=is_opaque))


def _judge(name: str, reply: Reply) -> str:
    verdict = _verdict_of(reply)
    if verdict is Verdict.SUCCESS:
        return reply.text
    message = f"{name} responded with {reply.status}: {reply.text.strip()[:_SHOWN_MAX]}"
    raise RefusalError(message) if verdict is Verdict.REFUSAL else OutcomeUnknownError(message)


class AsyncTcc:
    """Makes the tries of one transaction. They may run concurrently."""

    def __init__(
        self,
        cluster: Cluster,
        participants: Participants,
        gid: str,
        headers: Mapping[str, str],
        retries_end: Deadline,
    ) -> None:
        self.gid = gid
        self._retries_end = retries_end
        self._cluster = cluster
        self._participants = participants
        self._headers = headers
        self._lock = threading.Lock()
        self._started = self._succeeded = 0
        self._is_closed = False

    def call(
        self,
        url: str,
        payload: object,
        *,
        confirm: str,
        cancel: str,
        returns: type[T] | None = None,
        uses_barrier: bool | None = None,
    ) -> Coroutine[Any, Any, T]:
        """Register a branch, so that it can be cancelled, and call its try.

        The payload goes to all three URLs. The response is validated as `returns`. It raises
        `RefusalError` if the service has refused. `uses_barrier` declares the try safe to retry: it
        is then retried while its outcome is unknown, until shortly before the TCC's timeout. A try
        that needs a receipt is retried too, but only if its route has sent this client a receipt,
        or if the request was never sent.
        """
        # Not a coroutine function, so that a try that is never awaited counts as failed.
        with self._lock:
            if self._is_closed:
                raise UsageError(f"the block of TCC {self.gid} has ended")
            self._started += 1
            _checks.require(
                self._started <= _BRANCHES_MAX, f"a TCC has at most {_BRANCHES_MAX} branches"
            )
            ids = {"gid": self.gid, "trans_type": "tcc", "branch_id": f"{self._started:02}"}
        branch = {
            "data": _json.encode(payload),
            "confirm": _checks.text(confirm, "confirm"),
            "cancel": _checks.text(cancel, "cancel"),
        }
        target, receipts = _checks.url(url, "the try's URL"), self._cluster.receipts
        needs_receipt = self._participants.requires_receipt and not receipts.is_listed(str(url))
        _values.check_payload(payload, is_ours=needs_receipt)
        participants = replace(self._participants, requires_receipt=needs_receipt)
        return self._try(participants, target, ids, branch, returns, uses_barrier)

    async def _try(
        self,
        participants: Participants,
        url: httpx.URL,
        ids: dict[str, str],
        branch: dict[str, str],
        returns: object,
        uses_barrier: bool | None,
    ) -> Any:
        await self._register(ids | branch)
        is_retried = participants.requires_receipt if uses_barrier is None else uses_barrier
        backoff, evidence, body = _BACKOFF, _Evidence(), branch["data"].encode()
        while True:
            # A service with dtm's client registers nested branches at `dtm`.
            query = ids | {"op": "try", "dtm": self._cluster.endpoint}
            try:
                text = await participants.call(url, query, self._headers, body, evidence)
                break
            except OutcomeUnknownError as error:
                if not is_retried:
                    raise
                # A service that never sends receipts may execute every attempt.
                is_safe = uses_barrier or evidence.is_unsent or evidence.has_handler
                if not is_safe and not participants.receipt_routes.has(url):
                    raise OutcomeUnknownError(f"{error.args[0]}. {_NOT_RETRIED}") from None
                if not await self._await_retry(backoff):
                    raise
            await self._check_undecided(ids | branch)
            backoff = min(2 * backoff, _BACKOFF_MAX)
            left = max(_BACKOFF, self._retries_end.left)
            participants = replace(participants, timeout=min(participants.timeout, left))
        result = None if returns is None else _json.decode(text, returns, is_result=True)
        with self._lock:
            self._succeeded += 1
        return result

    async def _register(self, registration: _json.Object) -> None:
        with public_errors():
            if not await _coordinator.send_tcc(self._cluster, "registerBranch", registration):
                raise OutcomeUnknownError(f"another call has submitted TCC {self.gid}")

    async def _await_retry(self, backoff: float) -> bool:
        seconds = random.uniform(backoff / 2, backoff)
        has_time = await pause(self._cluster.io, seconds, within=self._retries_end.left)
        return has_time and not self._is_closed

    async def _check_undecided(self, registration: _json.Object) -> None:
        """A registration fails once the TCC is decided. A cluster that is down stops no retry."""
        try:
            await self._cluster.briefly("registerBranch", registration, _LOOK_SECONDS_MAX)
        except ClusterError as error:
            if error.reason is Reason.WRONG_STATE:
                await self._register(registration)

    def _close(self) -> bool:
        """Return whether every try has succeeded."""
        with self._lock:
            self._is_closed = True
            return self._succeeded == self._started


class Tcc:
    """Makes the tries of one transaction. It is thread-safe."""

    def __init__(self, inner: AsyncTcc) -> None:
        self.gid = inner.gid
        self._inner = inner

    def call(
        self,
        url: str,
        payload: object,
        *,
        confirm: str,
        cancel: str,
        returns: type[T] | None = None,
        uses_barrier: bool | None = None,
    ) -> T:
        """See `AsyncTcc.call`."""
        return run_sync(
            self._inner.call(
                url,
                payload,
                confirm=confirm,
                cancel=cancel,
                returns=returns,
                uses_barrier=uses_barrier,
            )
        )


def _counted(body: _json.Object, count: int) -> _json.Object:
    """The cluster aborts if an earlier attempt with this gid has left other branches."""
    return {**body, "req_extra": {"branch_count": str(count)}}


@asynccontextmanager
async def transaction(
    cluster: Cluster, participants: Participants, gid: str, options: TccOptions
) -> AsyncIterator[AsyncTcc]:
    body = body_of("tcc", gid, options, TccOptions, cluster.receipts)
    timeout = body.get("timeout_to_fail", _DEFAULT_TIMEOUT)
    retries_end = Deadline(timeout - min(_SUBMIT_MARGIN_MAX, timeout / 10))
    with public_errors():
        if not await _coordinator.send_tcc(cluster, "prepare", _counted(body, 0)):
            raise DuplicateTccError(f"TCC {gid} was submitted before, so it is confirmed")
    participants = replace(participants, requires_receipt=requires_receipts(options))
    tries = AsyncTcc(cluster, participants, gid, dict(options.get("headers", {})), retries_end)
    try:
        try:
            yield tries
        finally:
            is_complete = tries._close()
        if not is_complete:
            raise UsageError(f"TCC {gid} is cancelled, because a try has failed or was not awaited")
    except Exception as error:
        await _coordinator.abort(cluster, body, error)
        raise
    except BaseException as error:
        await cluster.io.clean_up(_coordinator.abort(cluster, body, error))
        raise
    try:
        await _coordinator.send_tcc(cluster, "submit", _counted(body, tries._started))
    except ClusterError as error:
        # Only a rollback tells that the tries will not stand.
        raise error.with_unknown(not error.is_taken).public() from None
