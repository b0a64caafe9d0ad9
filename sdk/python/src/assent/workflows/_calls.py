"""Turns the arguments of `flow.call` into an event, and into the request that the worker sends."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, TypedDict, TypeVar

from pydantic_core import to_jsonable_python

from .. import _checks, _json, _values
from .._checks import Duration, require
from .._json import Object
from .._receipts import ReceiptRule
from .._steps import (
    KEY_PLACEHOLDER,
    NO_COMPENSATION,
    Idempotency,
    Method,
    NoCompensation,
    OutcomeRule,
    given,
    wire_follow,
    wire_proof,
    wire_undo_rules,
)
from ._fingerprints import Omit, content_of, fingerprint_of
from ._names import checked_name
from ._services import Request
from ._tasks import CALL_TIMEOUT, Retry, Task, Work, checked_timeout

T_co = TypeVar("T_co", covariant=True)

_PLACEHOLDER_AS_KEY = re.compile(
    r'(?:key|id|token|nonce|ref|reference|number|no)":"[^"]*\{idempotency_key}', re.I
)


class CallOptions(TypedDict, total=False):
    """Those that a saga's `Step` has too mean the same."""

    compensate: str | NoCompensation
    """The URL that undoes the call. The cluster calls it, even while no worker runs."""
    compensate_payload: object
    """By default, the call's payload."""
    compensate_inputs: Mapping[str, str]
    """With `idempotency`: fields for the compensation, by JSON Pointers into the response."""
    pivot: bool
    uses_barrier: bool
    read_only: bool
    idempotency: Idempotency
    outcome: OutcomeRule
    """A call with `idempotency` needs it. Any other takes only statuses in `refusal`."""
    compensate_outcome: OutcomeRule
    require_receipt: bool
    method: Method
    headers: Mapping[str, str]
    """The cluster may store them, so give secrets to the worker as its `credentials`."""
    timeout: Duration
    """Bounds one attempt, also of the compensation. Default: 10 s."""
    retry: Retry


@dataclass(frozen=True)
class ProviderCall(Generic[T_co]):
    """An operation of a preset in `assent.providers`. Pass it to `flow.call`."""

    _build: Callable[[Omit], tuple[Object, object]] = field(repr=False)
    """Returns the event, and the payload for its fingerprint."""
    _returns: type[T_co]
    _payload: object = field(repr=False)


@dataclass(eq=False, slots=True)
class SendingTask(Task):
    payloads: Sequence[tuple[object, bool]] = ()
    """Each with whether its reader sends receipts."""


def check_payloads(task: Task) -> None:
    """Check a task that is not on record yet. A replay must go on, as it may be a rollback's."""
    for payload, is_ours in task.payloads if isinstance(task, SendingTask) else ():
        _values.check_payload(payload, f"the payload of {task.name}", is_ours=is_ours)


def task_of(name: str, url: str, payload: object, options: Object, receipts: ReceiptRule) -> Task:
    _check_options(options, {"returns", *CallOptions.__annotations__})
    effects = [name for name in ("compensate", "pivot", "read_only") if options.get(name)]
    require(len(effects) == 1, "it needs exactly one of compensate=, pivot=True and read_only=True")
    require(options.get("pivot") or not options.get("uses_barrier"), "uses_barrier is for a pivot")
    payload = {} if payload is None else payload
    event: Object = {"type": "step", "url": url, "payload": _json.encode(payload)}
    event |= given(method=options.get("method"), headers=dict(options.get("headers", {})))
    undo = options.get("compensate", NO_COMPENSATION)
    if undo is not NO_COMPENSATION:
        _checks.url(undo, "compensate")
        own = options.get("compensate_payload")
        text = event["payload"] if own is None else _json.encode(own)
        event["compensation"] = {"url": undo, "payload": text}
    if "idempotency" in options:
        _add_key(event, options)
    else:
        _add_receipts(event, options, receipts)
    if options.get("pivot"):
        event |= {"type": "pivot_step", "barrier": bool(options.get("uses_barrier"))}
    event |= given(read_only=bool(options.get("read_only")))
    if options.get("read_only") and "idempotency" not in options:
        needs_proof = options.get("require_receipt", not receipts.is_listed(url))
        options = {**options, "needs_proof": needs_proof}
    is_ours = bool(event.get("require_receipt"))
    task = _task(
        name,
        event,
        payload,
        lambda omit: content_of(payload, omit),
        options.get("returns"),
        options,
    )
    task.payloads = [(payload, is_ours), (options.get("compensate_payload"), is_ours)]
    return task


def task_of_preset(name: str, call: ProviderCall[Any], options: Object) -> Task:
    _check_options(options, {"timeout", "retry"})
    event, sent = call._build(None)

    def content(omit: Omit) -> str:
        return content_of(sent if omit is None else call._build(omit)[1])

    task = _task(name, event, call._payload, content, call._returns, options)
    task.payloads = [(call._payload, False)]
    return task


def cleanup_of(name: str, url: str, payload: object, receipts: ReceiptRule) -> Task:
    _checks.url(url, "its URL")
    event = {
        "type": "cleanup",
        "compensation": {"url": url, "payload": _json.encode({} if payload is None else payload)},
        "require_receipt": not receipts.is_listed(url),
    }
    sent = [(payload, not receipts.is_listed(url))]
    return SendingTask(checked_name(name), "cleanup", event, payloads=sent)


def _check_options(options: Object, known: set[str]) -> None:
    for name, value in options.items():
        if name not in known:
            raise TypeError(f"this call has no option {name!r}")
        # A missing value must not turn a safeguard off.
        require(value is not None, f"{name} must not be None")


def _task(
    name: str,
    event: Object,
    payload: object,
    content: Callable[[Omit], str],
    returns: Any,
    options: Object,
) -> SendingTask:
    url, method = _checks.url(event["url"], "its URL"), event.get("method", "POST")
    if returns is not None:
        _json.adapter(returns)
    # Without host and query, which differ between environments.
    path = url.raw_path.partition(b"?")[0].decode()
    head = f"{method} {path} {_json.encode(returns is not None)}"
    is_keyed = "idempotency" in event
    require(
        all(type(one) is str for entry in event.get("headers", {}).items() for one in entry),
        "the names and values of its headers must be strings",
    )
    request = Request(
        method=method,
        url=event["url"],
        headers=event.get("headers", {}),
        body=event["payload"],
        refused_by=event.get("refused_by", ()),
        requires_receipt=event.get("require_receipt", False),
        needs_proof=bool(options.get("needs_proof")),
    )
    fingerprint = fingerprint_of(
        "call", payload, lambda omit: f"{head} {content(omit)}", is_keyed=is_keyed
    )
    event = event | {"fingerprint": fingerprint}
    if event["type"] == "step":
        # The cluster repeats only a pivot and a call with a key, so it stores no other request.
        sent_only = ("payload", "method", "headers", "refused_by")
        event = {name: value for name, value in event.items() if name not in sent_only}
    timeout = checked_timeout(options.get("timeout", CALL_TIMEOUT))
    undo = event.get("compensation", {})
    if undo or event["type"] != "step":
        event["timeout_ms"] = _checks.milliseconds(timeout, "timeout")
    is_input = "inputs" in undo or "compensation" in undo.get("idempotency", {})
    work = Work(
        request=request,
        keeps_body=returns is not None or is_input,
        timeout=timeout,
        retry=options.get("retry", Retry()),
    )
    return SendingTask(name, "action", event, returns, work)


def _add_receipts(event: Object, options: Object, receipts: ReceiptRule) -> None:
    rule: OutcomeRule = options.get("outcome", OutcomeRule())
    require(
        rule == OutcomeRule(refusal=rule.refusal)
        and all(type(status) is int for status in rule.refusal)
        and not options.keys() & {"compensate_inputs", "compensate_outcome"},
        "without idempotency, a call has no compensate_inputs or compensate_outcome, and its"
        " outcome has only statuses in refusal",
    )
    require(
        not _PLACEHOLDER_AS_KEY.search(event["payload"]),
        f"it has no idempotency, so every call would send {KEY_PLACEHOLDER} as it is",
    )

    def needs_receipt(url: str) -> bool:
        is_exempt = options.get("read_only") or receipts.is_listed(url)
        return bool(options.get("require_receipt", not is_exempt))

    event |= given(refused_by=list(rule.refusal), require_receipt=needs_receipt(event["url"]))
    if undo := event.get("compensation"):
        undo["require_receipt"] = needs_receipt(undo["url"])


def _add_key(event: Object, options: Object) -> None:
    key: Idempotency = options["idempotency"]
    require(not options.get("require_receipt"), "a provider with idempotency sends no receipt")
    common = given(
        header=key.header,
        lifetime_ms=key.lifetime is not None and _checks.milliseconds(key.lifetime, "lifetime"),
    )
    encoding = key.form_encoded and "form"
    lookup = given(url=key.lookup_url, result=key.lookup_result)
    own = given(lookup=lookup, follow=wire_follow(key.follow))
    event |= {"type": "keyed_step", "idempotency": common | own}
    outcome = wire_proof(options.get("outcome"), "outcome", key.follow)
    event |= given(method=key.method, encoding=encoding, outcome=outcome)
    event |= refusal_fields(to_jsonable_python(list(key.refused_by)))
    if undo := event.get("compensation"):
        if key.compensate_payload is not None:
            undo["payload"] = _json.encode(key.compensate_payload)
        undo["idempotency"] = common | wire_undo_rules(key)
        undo |= given(
            method=key.compensate_method,
            encoding=encoding,
            headers=event.get("headers"),
            inputs=dict(options.get("compensate_inputs", {})),
            outcome=wire_proof(
                options.get("compensate_outcome"), "compensate_outcome", key.compensate_follow
            ),
        )


def refusal_fields(refusals: list[Any]) -> Object:
    """A 5xx with values has a field of its own."""
    of_5xx = [one for one in refusals if isinstance(one, dict) and one["status"] >= 500]
    others = [one for one in refusals if one not in of_5xx]
    return given(refused_by=others, refused_by_5xx=of_5xx and _json.encode(of_5xx))
