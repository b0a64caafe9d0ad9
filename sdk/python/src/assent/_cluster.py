"""Requests to the nodes, with failover between them."""

from __future__ import annotations

import json
import math
import random
import re
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING
from urllib.parse import quote

from . import _json
from ._asked_gid import AskedGid
from ._errors import AssentError, GidTakenError, OutcomeUnknownError, Reason, RejectedError
from ._io import Deadline, Exchange, Io, LostError, Reply, pause
from ._json import Object
from ._outage import Prepares
from ._receipts import ReceiptRule

if TYPE_CHECKING:
    from ._records import State
from ._attempt import current_attempt, is_repeatable, open_attempt

API = "/api/dtmsvr"

_RESPONSE_BYTES_MAX = 256 << 20
_SHOWN_MAX = 300
_UNKNOWN_GID = re.compile(r"no TransGlobal with gid: (.*) found", re.DOTALL)
_BACKOFF, _BACKOFF_MAX = 0.1, 2.0
_LAST_ATTEMPT_MIN = 0.2
"""No attempt starts with less time left: being cut off would only make the outcome unknown."""

_NOT_DONE = frozenset(
    {
        "RECEIVE_TIMEOUT",
        "NO_LEADER",
        "OVERLOADED",
        "NO_SPACE",
        "DRAINING",
        "STARTING",
        "RECOVERING",
        "QUARANTINED",
        "READ_TIMEOUT",
        "START_PENDING",
        "PROVIDER_DOWN",
    }
)
"""Codes with the outcome none (docs/reference/errors.md). Another 503 may be a proxy's."""


@dataclass(eq=False)
class ClusterError(Exception):
    """A failed request. Each caller decides what it means for its own outcome."""

    message: str
    reason: Reason
    is_unknown: bool
    status: int = 0
    code: str = ""
    is_taken: bool = False
    """The gid belongs to another transaction."""
    state: State | None = None
    """The state of that one."""
    outcome: object = None
    """What the cluster has stated of the transaction."""

    @classmethod
    def malformed(cls, why: str) -> ClusterError:
        message = f"the response is not the cluster's: {why[:_SHOWN_MAX]}"
        return cls(message, Reason.INVALID_REQUEST, True, 200)

    @classmethod
    def of(cls, reply: Reply) -> ClusterError:
        """Interpret a response that is not 200 (docs/internals/protocol.md §1.2)."""
        status, fields = reply.status, _json.object_in(reply.text)
        header_code = reply.headers.get("Assent-Code", "")
        code = str(fields.get("code", header_code))
        message = str(fields.get("message", f"responded with {status}: {reply.text[:_SHOWN_MAX]}"))
        if status == 409:
            message = re.sub(r":?\s+FAILURE$", "", message)
        if unknown := _UNKNOWN_GID.fullmatch(message):
            message = (
                f"the cluster has no transaction with the gid {unknown[1]}. It was never started,"
                " or its retention is over"
            )
        if fields.get("detail"):
            message += f" ({fields['detail']})"
        if status in (408, 503):
            is_unknown = code not in _NOT_DONE
        elif status == 500:
            is_unknown = header_code != "INVALID_REQUEST" and code != "ALREADY_ROLLED_BACK"
        else:
            is_unknown = status == 425 or not 300 <= status < 500
        is_taken = status == 409 and code in ("GID_TAKEN", "OTHER_WORKFLOW")
        reason = _reason_of(status, code, header_code)
        return cls(message, reason, is_unknown, status, code, is_taken, None, fields.get("outcome"))

    def with_unknown(self, is_unknown: bool) -> ClusterError:
        return replace(self, is_unknown=is_unknown)

    def as_taken(self, gid: str, why: str, state: State | None = None) -> ClusterError:
        """No attempt can have had an effect on a transaction that is another's."""
        fate = f"is in the state {state.name}" if state else "may have taken effect"
        message = f"the gid {gid} is taken by an earlier transaction, which {fate}: {why}"
        return replace(self, message=message, is_unknown=False, is_taken=True, state=state)

    def public(self) -> AssentError:
        if self.is_unknown:
            is_unavailable = self.reason is Reason.UNAVAILABLE
            return OutcomeUnknownError(self.message, self.code, is_unavailable=is_unavailable)
        if self.is_taken:
            return GidTakenError(self.message, self.code, self.state)
        return RejectedError(self.message, self.reason, self.code)


@contextmanager
def public_errors() -> Iterator[None]:
    try:
        yield
    except ClusterError as error:
        raise error.public() from None


def _reason_of(status: int, code: str, header_code: str) -> Reason:
    # 520 to 524 are Cloudflare's.
    if status in (408, 429, 502, 503, 504, 520, 521, 522, 523, 524):
        return Reason.UNAVAILABLE
    if status == 409:
        return Reason.WRONG_STATE
    if status == 423 and code == "KEY_HELD":
        return Reason.KEY_HELD
    if status == 500 and code.startswith("ALREADY_"):
        return Reason.WRONG_STATE
    if status == 500 and code == "NOT_FOUND" and header_code:
        return Reason.NOT_FOUND
    return Reason.INVALID_REQUEST


def _compact(body: Object) -> str:
    return json.dumps(body, separators=(",", ":"))


class _RetryBudget:
    """Limits the retries after the cluster has shed a request, lest they multiply the load."""

    _TOKENS_MAX = 100
    _PER_SECOND = 10

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._spent = 0.0
        self._filled_at = time.monotonic()

    def take(self) -> bool:
        with self._lock:
            now = time.monotonic()
            self._spent = max(0, self._spent - (now - self._filled_at) * self._PER_SECOND)
            self._filled_at = now
            if self._spent + 1 > self._TOKENS_MAX:
                return False
            self._spent += 1
            return True

    def succeeded(self, *, was_retry: bool) -> None:
        # A retry earns more than it has cost, so that a burst drains once the cluster has room.
        with self._lock:
            self._spent = max(0, self._spent - (1.5 if was_retry else 0.1))


class Cluster:
    def __init__(
        self,
        io: Io,
        endpoints: Sequence[str],
        token: Callable[[], str] | None,
        *,
        attempt_timeout: float,
        total_timeout: float,
        receipts: ReceiptRule,
    ) -> None:
        self.io = io
        self.receipts = receipts
        self.prepares = Prepares()
        self._endpoints = endpoints
        self._token = token
        self._attempt_timeout = attempt_timeout
        self._total_timeout = total_timeout
        self._current = 0
        self._budget = _RetryBudget()

    @property
    def endpoint(self) -> str:
        return self._endpoint_at(self._current)

    def _endpoint_at(self, at: int) -> str:
        attempt = current_attempt.get()
        return (attempt and attempt.endpoint) or self._endpoints[at]

    def through(self, io: Io) -> Cluster:
        """Return the same cluster, reached with other connections."""
        other = copy(self)
        other.io, other._budget = io, _RetryBudget()
        return other

    async def checkpoint(self, body: Object, node_timeout: float | None) -> Object:
        route, seconds = "checkpointWorkflow", node_timeout or math.inf
        return await self._send(route, route, body, self._total_timeout, seconds, encode=_compact)

    async def once(self, route: str, body: Object, seconds: float) -> Object:
        """Make one attempt. After a failure, the next request goes to another node."""
        at = self._current
        try:
            url, text = self._url_of(at, route), json.dumps(body).encode()
            return await self._attempt(
                url, AskedGid.of(route, body), text, seconds, may_be_empty=True
            )
        except ClusterError:
            if self._current == at:
                self._current = (at + 1) % len(self._endpoints)
            raise

    def _url_of(self, at: int, route: str) -> str:
        """A route that begins with a slash is outside dtm's API."""
        endpoint = self._endpoint_at(at)
        return endpoint.removesuffix(API) + route if route[0] == "/" else f"{endpoint}/{route}"

    async def post(self, route: str, body: Object) -> Object:
        try:
            return await self._send(route, route, body, self._total_timeout)
        except ClusterError as error:
            # A retry of the handler may get through, so this attempt must not pay in another way.
            is_transient = error.reason is Reason.UNAVAILABLE or error.status in (401, 403)
            if is_transient and is_repeatable(body.get("gid", "")):
                raise error.with_unknown(True) from None
            raise

    async def get(self, route: str) -> Object:
        return await self._send(route, route, None, self._total_timeout)

    @staticmethod
    def query_route(gid: str) -> str:
        return f"query?gid={quote(gid, safe='')}"

    async def briefly(self, route: str, body: Object | None, seconds: float) -> Object:
        """Give each node half of the time, so that one hung node cannot use it up."""
        return await self._send(route, route, body, min(self._total_timeout, seconds), seconds / 2)

    async def poll(self, route: str, retry_route: str, deadline: Deadline) -> Object:
        """A retry takes `retry_route`, which does not wait: a node could hold it for too long."""
        if attempt := open_attempt():
            attempt.on_wait()
        return await self._send(route, retry_route, None, min(self._total_timeout, deadline.left))

    async def _send(
        self,
        route: str,
        retry_route: str,
        body: Object | None,
        timeout: float,
        node_timeout: float = math.inf,
        *,
        encode: Callable[[Object], str] = _json.encode,
    ) -> Object:
        gid, text = AskedGid.of(route, body), None if body is None else encode(body).encode()
        deadline = Deadline(timeout)
        misses: dict[str, str] = {}
        response_times = [0.0] * len(self._endpoints)
        is_unknown = was_shed = False
        tried = 0
        while True:
            at, asked = self._current, time.monotonic()
            url = self._url_of(at, retry_route if tried else route)
            tried += 1
            try:
                seconds = min(self._attempt_timeout, node_timeout, deadline.left)
                response = await self._attempt(url, gid, text, seconds)
            except ClusterError as caught:
                error = caught
            else:
                self._budget.succeeded(was_retry=was_shed)
                return response
            # Once an attempt may have taken effect, no later one can prove that nothing has.
            is_unknown |= error.is_unknown
            if error.reason is not Reason.UNAVAILABLE:
                raise error.with_unknown(is_unknown)
            misses[self._endpoints[at]] = error.message
            response_times[at] = time.monotonic() - asked if error.status else 0
            if self._current == at:
                self._current = (at + 1) % len(self._endpoints)
            was_shed = error.code == "OVERLOADED"
            # A node without a leader waits for one, so a shorter attempt would be cut off.
            needed = max(_LAST_ATTEMPT_MIN, response_times[self._current])
            if not await self._await_retry(tried, was_shed, Deadline(deadline.left - needed)):
                message = f"no node has served the request in {tried} attempts: {misses}"
                raise replace(error, message=message, is_unknown=is_unknown)

    async def _await_retry(self, tried: int, was_shed: bool, latest: Deadline) -> bool:
        if was_shed:
            # After an overload, wait even before the next endpoint, which has the same leader.
            while await pause(self.io, random.uniform(0.5, 1.5), within=latest.left):
                if self._budget.take():
                    return True
            return False
        rounds, rest = divmod(tried, len(self._endpoints))
        full = 0 if rest else min(_BACKOFF_MAX, _BACKOFF * 2 ** min(rounds - 1, 16))
        return await pause(self.io, random.uniform(full / 2, full), within=latest.left)

    async def _attempt(
        self,
        url: str,
        gid: AskedGid,
        body: bytes | None,
        seconds: float,
        *,
        may_be_empty: bool = False,
    ) -> Object:
        headers = gid.headers
        if self._token:
            headers["Authorization"] = f"Bearer {self._token()}"
        try:
            reply = await self.io.send(
                Exchange(url, headers, body, timeout=seconds, bytes_max=_RESPONSE_BYTES_MAX)
            )
        except LostError as lost:
            raise ClusterError(str(lost), Reason.UNAVAILABLE, lost.may_have_arrived) from None
        response = _json.object_in(reply.text)
        if mismatch := gid.mismatch(reply.headers, response):
            raise ClusterError(mismatch, Reason.INVALID_REQUEST, True, 200)
        if reply.status != 200:
            raise ClusterError.of(reply)
        if not response and not may_be_empty:
            raise ClusterError.malformed(reply.text)
        if outcome := reply.headers.get("Assent-Outcome"):
            response["outcome"] = outcome
        return response
