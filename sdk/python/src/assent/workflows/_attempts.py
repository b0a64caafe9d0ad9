"""One attempt of a step or of a compensation in code, and the event that reports its end."""

from __future__ import annotations

import asyncio
import logging
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import httpx

from .._attempt import Attempt
from .._barrier import ID, CompensatedError
from .._branch import Branch
from .._errors import OngoingError
from .._handler import is_refusal, refusal_advice
from .._json import Object
from .._signatures import IDS
from .._trace import in_trace_of
from .._verdict import FIRST_ATTEMPT_ONLY, Rule, Verdict
from . import _results
from ._code import Code, Invocation
from ._definition import Definition
from ._errors import DETAIL_BYTES_MAX, described, truncated
from ._names import derived_key
from ._services import NoReplyError, Reply, Request, Services, origin_of
from ._tasks import Task, Work

_log = logging.getLogger("assent")

_RECEIPT = re.compile(r"none|\d\d(\.\d\d){0,15}")
_FOLLOWED_CHARS_MAX = 64 << 10
"""The cluster reads no longer response."""
_FIXED_HEADERS = ("content-type", "stripe-version", "square-version")
"""They decide how a provider reads a request, so a repeat has the recorded ones."""
_KEY_EXPIRED = "was not sent, because its idempotency key has expired by this worker's clock"
_OTHER_ROUTE = (
    "was not sent, because its idempotency key is on record with another method, origin or path"
    " than the code has. Deploy the earlier code, or list the step in changed_steps to retry the"
    " recorded call"
)
_NO_RECEIPT = (
    " without the required receipt (the header Assent-Barrier), so it may come from an error"
    " handler or a login page"
)
_DENIED = (
    " as a success, although its handler gave none (the header Assent-Verdict). A middleware or a"
    " gateway has changed the response"
)
_FIRST_ONLY = (
    ", which refuses only a first attempt, and this may be a repeat (if the provider has declined"
    ' it, record that with "assent txn resolve")'
)


class Stopwatch:
    """It also asks the wall clock, because only that runs while the machine is suspended."""

    def __init__(self) -> None:
        self._monotonic, self._wall = time.monotonic(), time.time()

    @property
    def seconds(self) -> float:
        return max(time.monotonic() - self._monotonic, time.time() - self._wall)


@dataclass(eq=False, kw_only=True)
class StepAttempt:
    definition: Definition[Any, Any]
    gid: str
    task: Task
    work: Work
    is_compensation: bool
    open: Object
    """The cluster's entry for the step when the attempt began."""
    asked: Stopwatch
    """It runs since the request whose response has that entry."""
    recorded_result: str | None
    trace: Mapping[str, str]
    new_context: Callable[..., Attempt]
    on_error: Callable[[BaseException], None]
    is_cancelled: bool = False
    on_wait: Callable[[], None] = lambda: None
    started_at: float = field(default_factory=time.monotonic)

    @property
    def code(self) -> Code | None:
        return self.work.compensation if self.is_compensation else self.work.code

    @property
    def is_keyed(self) -> bool:
        return "idempotency" in self.open

    @property
    def ends_at_rollback(self) -> bool:
        """A rollback needs the result of a pivot, and of a step with a key."""
        return not (self.is_compensation or self.is_keyed or self.task.is_pivot)

    @property
    def must_finish(self) -> bool:
        """Cancelled code may have a request on its way, which its compensation would overtake.

        A barrier or an idempotency key puts the two in order.
        """
        is_ordered = self.is_keyed or bool(self.code and self.code.barrier)
        return self.task.has_compensation and not (self.is_compensation or is_ordered)

    @property
    def is_repeatable(self) -> bool:
        return not self.task.is_pivot or self.is_keyed or bool(self.task.event.get("barrier"))

    @property
    def _is_followed(self) -> bool:
        """The cluster then needs the response, which names the payment."""
        return bool(self.open.get("idempotency", {}).get("follows"))

    @property
    def _op(self) -> str:
        return "rollback" if self.is_compensation else "action"

    def _branch(self) -> Branch:
        hints = self.open.get("barrier_hints", {})
        # A barrier would skip a compensation that has had no action.
        op = "action" if self.task.op == "cleanup" else self._op
        branch_id = self.open.get("branch_id", self.task.name)
        branch = Branch(self.gid, "workflow", branch_id, op).with_hints(
            lambda name: hints.get(name, "")
        )
        # The cluster retries a cleanup that is refused.
        return replace(branch, is_retried=True) if self.task.op == "cleanup" else branch

    def _has_expired(self) -> bool:
        key = self.open.get("idempotency")
        return key is not None and self.asked.seconds * 1000 >= key.get("expires_in_ms", 0)

    async def run_code(self, code: Code) -> Object:
        """It suspends only if the code is async."""
        if self.is_cancelled or self._has_expired():
            why = "was cancelled before it began" if self.is_cancelled else _KEY_EXPIRED
            return self.unknown(why, "other", delivery="unsent")
        branch, context = self._branch(), self.new_context(self.trace)
        context.barrier, context.on_wait = code.barrier, self.on_wait
        context.gid_prefixes.add(f"{branch.gid}-{branch.branch_id}-")
        key = self.open.get("idempotency", {}).get("key")
        invocation = Invocation(
            branch=branch,
            attempt=context,
            number=self.open.get("attempts", 0) + 1,
            key=key or derived_key(self.definition.name, self.gid, branch.branch_id, self._op),
            value=self.work.value,
            recorded_result=self.recorded_result,
        )
        try:
            with context.running(), in_trace_of(self.trace):
                try:
                    # Report a receipt even without a barrier, so that a barrier which a deploy adds
                    # to the compensation does not skip the undo.
                    return self._success(await code.run(invocation), ID)
                except Exception as error:
                    return await self._after(error, code, branch)
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError):
                return self.unknown("was cancelled", "other")
            return self._thrown(error)

    async def _after(self, error: Exception, code: Code, branch: Branch) -> Object:
        if isinstance(error, OngoingError):
            return self._ongoing(str(error), "none")
        # A compensation must succeed. Code that refuses after its cancellation may have acted.
        if self.is_compensation or self.is_cancelled or not is_refusal(error):
            return self._thrown(error)
        is_stored = isinstance(error, CompensatedError) or (
            code.barrier is not None and await code.barrier._core.settle_refusal(branch)
        )
        return self._refusal(str(error), 0, ID if is_stored else "none")

    def _thrown(self, error: BaseException) -> Object:
        _log.error("%s has failed, and will be retried", self._branch(), exc_info=error)
        self.on_error(error)
        fields = described(error)
        if not self.is_compensation and (advice := refusal_advice(error)):
            fields["detail"] = truncated(f"{fields['detail']} ({advice})", DETAIL_BYTES_MAX)
        # The receipt says that this attempt has ended, and so cannot take effect later.
        return self.unknown("", "exception", receipt="none") | fields

    def run_call(self, services: Services) -> Object:
        try:
            assert self.work.request is not None
            return self._call(services, self.work.request)
        except NoReplyError as error:
            return self.unknown(error.detail, error.kind, delivery=error.delivery)
        except Exception as error:
            # Its text may quote a header.
            return self.unknown(f"got no answer: {type(error).__name__}", "invalid_call")

    def _call(self, services: Services, request: Request) -> Object:
        branch, key = self._branch(), self.open.get("idempotency")
        query: dict[str, str] = {}
        if key is None:
            query = {name: getattr(branch, name) for name in IDS}
            query |= self.open.get("barrier_hints", {})
            is_pivot = self.task.is_pivot or self.open.get("pivot", False)
            rule, sent = Rule(refused_by=request.refused_by, is_pivot=is_pivot), request
        else:
            rule = Rule(
                is_provider=True,
                refused_by=key.get("refused_by", ()),
                unlisted_errors=key.get("unlisted_errors"),
                field=key.get("outcome", {}).get("field"),
            )
            sent = _recorded(key, request)
            # Any client can write a record, but only the code decides where credentials go.
            is_listed = self.task.name in self.definition.changed_steps
            if _route_of(sent) != _route_of(request) and not is_listed:
                return self.unknown(_OTHER_ROUTE, "other", delivery="unsent")
        if self._has_expired() or (key is None and "idempotency" in self.task.event):
            return self.unknown(_KEY_EXPIRED, "other", delivery="unsent")
        # A type that an empty object fits proves nothing.
        if request.needs_proof and not self._misfit("{}"):
            request = replace(request, requires_receipt=True)
        traced = replace(sent, headers={**self.trace, **sent.headers})
        return self._judge(services.send(traced, branch, query, self.work.timeout), rule, request)

    def _judge(self, reply: Reply, rule: Rule, request: Request) -> Object:
        response, receipt = reply.response, reply.headers.get("Assent-Barrier", "")
        receipt = receipt if _RECEIPT.fullmatch(receipt) else ""
        verdict, kind, doubt = rule.judge(response), "bad_answer", ""
        is_success = verdict is Verdict.SUCCESS
        if verdict is Verdict.ONGOING:
            event = self._ongoing(response.body, receipt, reply.retry_after_ms)
            is_readable = self._is_followed and len(response.body) <= _FOLLOWED_CHARS_MAX
            return event | ({"response": response.body} if is_readable else {})
        if verdict is Verdict.UNKNOWN:
            kind = kind if response.status == 200 else f"http_{response.status}"
            is_first_only = rule.is_provider and response.status in FIRST_ATTEMPT_ONLY
            was_listed = response.status in request.refused_by and not rule.unlisted_errors
            doubt = _FIRST_ONLY if is_first_only and was_listed else rule.doubt(response)
        elif request.requires_receipt and not receipt:
            # The cluster parks a call for this kind, and a read is safe to repeat.
            may_have_acted = is_success and not self.task.event.get("read_only")
            kind, doubt = "no_receipt" if may_have_acted else kind, _NO_RECEIPT
        elif not is_success:
            return self._refusal(response.text, response.status, receipt)
        elif request.requires_receipt and _denies_success(reply):
            doubt = _DENIED
        else:
            keeps_body = self.work.keeps_body or self._is_followed
            data = _results.record_of_body(response.text) if keeps_body else ""
            # Any other call is parked, because the type may be what is wrong.
            is_repeatable = rule.is_provider or self.task.event.get("read_only")
            is_proven = rule.field is not None or (receipt and not is_repeatable)
            if is_proven or not (doubt := self._misfit(data)):
                return self._success(data, receipt)
            kind = kind if is_repeatable else "no_receipt"
        detail = f"answered {response.status}{doubt}" + (f": {response.body}" * bool(response.body))
        delivery = "indirect" if response.redirect else "sent"
        return self.unknown(detail, kind, delivery, receipt, reply.retry_after_ms)

    def _misfit(self, data: str) -> str:
        """Without a receipt or a field, only the type tells a service's 200 from its gateway's."""
        if self.task.result_type is not None and not data.startswith(_results.UNRECORDED):
            try:
                _results.read(data, self.task.result_type, is_body=True)
            except Exception as error:
                return f" with a body that does not fit its type ({error})"
        return ""

    def _event(self, kind: str, receipt: str, **fields: object) -> Object:
        # From a call's empty receipt, the cluster learns that its route sends receipts. That of
        # code is worth its record only if a compensation or a repeat can follow.
        is_needed = (
            self.code is None
            or self.task.has_compensation
            or self.task.is_pivot
            or fields.get("outcome") == "ongoing"
        )
        kept = {"receipt": receipt} if receipt and (receipt != "none" or is_needed) else {}
        return {"type": kind, "name": self.task.name, **kept, **fields}

    def _success(self, data: str, receipt: str) -> Object:
        if self.is_compensation:
            return self._event("compensated", receipt)
        return self._event("result", receipt, status="succeed", data=data)

    def _refusal(self, body: str, status: int, receipt: str) -> Object:
        data = _results.record_of_refusal(body, status)
        return self._event("result", receipt, status="failed", data=data)

    def _ongoing(self, detail: str, receipt: str, retry_after_ms: int = 0) -> Object:
        return self._without_result("ongoing", detail, receipt, retry_after_ms)

    def unknown(
        self,
        detail: str,
        kind: str,
        delivery: str = "indirect",
        receipt: str = "",
        retry_after_ms: int = 0,
    ) -> Object:
        is_unsent = delivery == "unsent" and (self.is_keyed or self.task.is_pivot)
        event = self._without_result("unknown", detail, receipt, retry_after_ms)
        return event | {"error_kind": kind, "delivery": delivery, "not_sent": is_unsent}

    def _without_result(self, outcome: str, detail: str, receipt: str, after_ms: int) -> Object:
        seed = f"{self.gid} {self.task.name}"
        return self._event(
            "attempt",
            receipt,
            op=self._op,
            outcome=outcome,
            detail=truncated(detail, DETAIL_BYTES_MAX),
            duration_ms=round((time.monotonic() - self.started_at) * 1000),
            retry_in_ms=max(
                after_ms, self.work.retry._backoff_ms(self.open.get("attempts", 0), seed)
            ),
        )


def _denies_success(reply: Reply) -> bool:
    return reply.headers.get("Assent-Verdict") in ("refusal", "ongoing", "error")


def _route_of(request: Request) -> tuple[object, ...]:
    url = httpx.URL(request.url)
    return request.method, origin_of(url), url.raw_path.partition(b"?")[0]


def _recorded(key: Object, current: Request) -> Request:
    """Take only headers from today's code, as those may rotate, and only for the same origin."""
    recorded = key["request"]
    headers = {name.lower(): value for name, value in recorded.get("headers", {}).items()}
    if origin_of(httpx.URL(recorded["url"])) == origin_of(httpx.URL(current.url)):
        fixed = (*_FIXED_HEADERS, key.get("header", "").lower())
        today = {name.lower(): value for name, value in current.headers.items()}
        headers |= {name: value for name, value in today.items() if name not in fixed}
    body = recorded.get("body", "")
    return Request(method=recorded["method"], url=recorded["url"], headers=headers, body=body)
