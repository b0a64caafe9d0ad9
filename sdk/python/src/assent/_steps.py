"""The steps of sagas and messages.

On the wire their options are objects and booleans, which dtm rejects instead of ignoring them.
"""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum
from typing import Final, Literal

from pydantic import BaseModel
from pydantic_core import to_jsonable_python

from . import _checks, _json, _values
from ._checks import Duration, require
from ._errors import UsageError
from ._json import Object
from ._receipts import ReceiptRule

KEY_PLACEHOLDER = "{idempotency_key}"

_NEEDS_OUTCOME = (
    "a call with an idempotency key must say what its success looks like, because a gateway can"
    ' send an error with the status 200. Give the call {0}=OutcomeRule(path="/status",'
    ' success_values=[…]), or OutcomeRule(success=["2xx"]) if the response has no such field'
)

Method = Literal["POST", "PUT", "PATCH", "DELETE"]
Statuses = Sequence[int | Literal["2xx", "4xx"]]
Implied = Mapping[str, Mapping[str, object]]


class NoCompensation(Enum):
    MARK = "NO_COMPENSATION"


NO_COMPENSATION: Final = NoCompensation.MARK
"""As a step's `compensate`, it says that a rollback leaves the action as it is."""


@dataclass(frozen=True)
class Match:
    """A response with this status, whose body has one of the values at a JSON Pointer."""

    status: int
    path: str
    values: Sequence[object]


@dataclass(frozen=True, kw_only=True)
class OutcomeRule:
    """What a service's responses mean, in addition to 200, 409 and 425. Others are retried."""

    success: Statuses = ()
    refusal: Statuses = ()
    ongoing: Statuses = ()
    ignore_words: bool = False
    """FAILURE and ONGOING in a body mean nothing."""
    path: str = ""
    """A JSON Pointer. Where the status says success, the value there decides."""
    success_values: Sequence[object] = ()
    refusal_values: Sequence[object] = ()
    ongoing_values: Sequence[object] = ()


@dataclass(frozen=True, kw_only=True)
class Follow:
    """Follows a payment that its provider decides later.

    A response with one of the outcome's `ongoing_values` makes the call pending at the provider. It
    is then not sent again, and gets its result from `url` or from a webhook.
    """

    id: str
    """The JSON Pointer at which the response has the provider's id of the payment."""
    url: str = ""
    """A GET whose response is read by the call's outcome. `{payment}` stands for the id."""
    cancel_url: str = ""
    """A POST by which a rollback tries to cancel the pending payment. Not for a compensation."""
    webhooks: str = ""
    """The `name` in the rules with which you forward the provider's webhooks."""
    overdue_after: Duration | None = None
    """A payment that is pending for longer is on the list of problems. Default: 7 days."""


@dataclass(frozen=True, kw_only=True)
class Fallback:
    """The request that replaces a compensation, such as a refund for a cancellation too late."""

    when: Sequence[Match]
    """The compensation's responses that call for this request."""
    url: str
    outcome: OutcomeRule
    inputs: Mapping[str, str] = field(default_factory=dict)
    """The fields of its payload, by JSON Pointers into the action's response."""
    already_undone: Sequence[Match] = ()
    follow: Follow | None = None
    implied: Implied = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class Idempotency:
    """The options of a step at a provider that has idempotency keys (docs/payments.md).

    The cluster makes the key, and sends it in a header and for each `{idempotency_key}` in a
    payload. The step needs an `outcome`, and its compensation a `compensate_outcome`. The only
    errors that refuse it are those in `refused_by`.
    """

    refused_by: Sequence[int | Match] = ()
    """Responses that prove that nothing was done."""
    already_undone: Sequence[Match] = ()
    """Errors that count as the compensation's success."""
    header: str = ""
    """By default `Idempotency-Key`."""
    lifetime: Duration | None = None
    """How long the provider keeps a key, by default a day. Past that, no call is repeated."""
    method: Method | None = None
    compensate_method: Method | None = None
    form_encoded: bool = False
    compensate_payload: object = None
    lookup_url: str = ""
    """A rollback asks it by GET, instead of repeating an action whose outcome is unknown."""
    lookup_result: str = ""
    """If the lookup is a search: the JSON Pointer of its match, such as `/data/0`."""
    follow: Follow | None = None
    compensate_follow: Follow | None = None
    """Follows a refund that the provider decides later. The rollback waits for its result."""
    compensate_implied: Implied = field(default_factory=dict)
    """Fields of the compensation, by the JSON Pointer of the action's value that calls for them."""
    compensate_fallback: Fallback | None = None


@dataclass(frozen=True)
class Step:
    """A call by the cluster. The payload goes as JSON to the action and to its compensation."""

    action: str
    """A URL. In a message, `topic://NAME` stands for all subscribers of a topic."""
    payload: object
    _: KW_ONLY
    compensate: str | NoCompensation | None = None
    """The URL that undoes the action. A saga's step needs it, `pivot` or `read_only`."""
    name: str = ""
    """What operators, a `Failure` and later steps call it."""
    pivot: bool = False
    """It cannot be undone. Without `uses_barrier` or `idempotency` it is sent at most once."""
    uses_barrier: bool = False
    read_only: bool = False
    idempotency: Idempotency | None = None
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    after: Sequence[str] = ()
    """The names of the earlier steps of a concurrent saga that must succeed first."""
    inputs: Mapping[str, str] = field(default_factory=dict)
    """Fields to add to the payload from earlier responses, such as `{"payment": "charge/id"}`."""
    compensate_inputs: Mapping[str, str] = field(default_factory=dict)
    """The same for the compensation. `/id` is in the response of its own action."""
    outcome: OutcomeRule | None = None
    compensate_outcome: OutcomeRule | None = None
    require_receipt: bool | None = None
    """Replaces the transaction's option, for the action and its compensation."""


def returned_steps(steps: Sequence[Step]) -> list[Step]:
    """Check what the work of a call on commit has returned."""
    if not isinstance(steps, Sequence) or not steps or not all(isinstance(s, Step) for s in steps):
        raise UsageError("the work must return a list of at least one Step. To send nothing, raise")
    return list(steps)


def wire_steps(steps: Sequence[Step], receipts: ReceiptRule) -> Object:
    require(steps, "a transaction needs a step")
    payloads = [_json.encode(_payload_of(step)) for step in steps]
    for step in steps:
        is_ours = step.idempotency is None and not receipts.is_listed(str(step.action))
        _values.check_payload(step.payload, is_ours=is_ours)
    return {"steps": list(map(_wire_step, steps, payloads)), "payloads": payloads}


def _payload_of(step: Step) -> object:
    """Leave out a model's defaults for the fields that the cluster fills in."""
    filled = set(step.inputs)
    if step.idempotency is None or step.idempotency.compensate_payload is None:
        filled |= step.compensate_inputs.keys()
    if not filled or not isinstance(step.payload, BaseModel):
        return step.payload
    fields = to_jsonable_python(step.payload, by_alias=True)
    if not isinstance(fields, dict):
        return step.payload
    filled -= step.payload.model_dump(by_alias=True, exclude_unset=True).keys()
    return {name: value for name, value in fields.items() if name not in filled}


def given(**fields: object) -> Object:
    """Leave out the empty fields."""
    return {name: value for name, value in fields.items() if value}


def _wire_step(step: Step, payload: str) -> Object:
    fields = given(
        action=_checks.text(step.action, "a step's action"),
        name=step.name,
        pivot=bool(step.pivot),
        barrier=bool(step.uses_barrier),
        read_only=bool(step.read_only),
        headers=dict(step.headers),
        inputs=dict(step.inputs),
        compensate_inputs=dict(step.compensate_inputs),
    )
    if step.compensate not in (None, NO_COMPENSATION):
        fields["compensate"] = _checks.text(step.compensate, "a step's compensate")
    if step.require_receipt is not None:
        fields["require_receipt"] = bool(step.require_receipt)
    if step.idempotency is None:
        return fields | given(
            outcome=step.outcome and _wire_rule(step.outcome),
            compensate_outcome=step.compensate_outcome and _wire_rule(step.compensate_outcome),
        )
    fields |= _wire_idempotency(step.idempotency)
    return fields | given(
        outcome=wire_proof(step.outcome, "outcome", step.idempotency.follow),
        compensate_outcome=("compensate" in fields or step.compensate_outcome)
        and wire_proof(
            step.compensate_outcome, "compensate_outcome", step.idempotency.compensate_follow
        ),
    )


def _wire_rule(rule: OutcomeRule) -> Object:
    return given(
        success=rule.success,
        failure=rule.refusal,
        ongoing=rule.ongoing,
        ignore_words=rule.ignore_words,
        field=_wire_field(rule),
    )


def _wire_field(rule: OutcomeRule) -> Object:
    return given(
        path=rule.path,
        success=to_jsonable_python(list(rule.success_values)),
        failure=to_jsonable_python(list(rule.refusal_values)),
        ongoing=to_jsonable_python(list(rule.ongoing_values)),
    )


def wire_proof(rule: OutcomeRule | None, option: str, follow: Follow | None) -> Object:
    """The outcome of a call with a key. Without one, the cluster takes any 2xx for a success."""
    if rule is not None and tuple(rule.success) == ("2xx",) and not _wire_field(rule):
        require(not rule.refusal and not rule.ongoing, "list refusals in Idempotency.refused_by")
        return {}
    # Some providers report a success only by a webhook.
    if rule is None or not rule.path or not (rule.success_values or (follow and follow.webhooks)):
        raise ValueError(_NEEDS_OUTCOME.format(option))
    require(
        not (rule.refusal or rule.ongoing or set(rule.success) - {"2xx"}),
        "with idempotency, an outcome lists values. List statuses in Idempotency.refused_by",
    )
    return {"field": _wire_field(rule)}


def wire_follow(follow: Follow | None) -> Object:
    if follow is None:
        return {}
    overdue = follow.overdue_after
    return {"id": follow.id} | given(
        url=follow.url,
        cancel_url=follow.cancel_url,
        webhooks=follow.webhooks,
        overdue_ms=overdue is not None and _checks.milliseconds(overdue, "overdue_after"),
    )


def wire_undo_rules(options: Idempotency) -> Object:
    """The members of `idempotency` that are for the compensation."""
    fallback = options.compensate_fallback
    rules = given(
        follow=wire_follow(options.compensate_follow),
        implied=dict(options.compensate_implied),
        fallback=fallback
        and given(
            when=list(fallback.when),
            url=fallback.url,
            inputs=dict(fallback.inputs),
            outcome=wire_proof(fallback.outcome, "outcome", fallback.follow),
            already_undone=list(fallback.already_undone),
            follow=wire_follow(fallback.follow),
            implied=dict(fallback.implied),
        ),
    )
    fields = given(already_undone=list(options.already_undone), compensation=rules)
    return dict(to_jsonable_python(fields))


def _wire_idempotency(options: Idempotency) -> Object:
    undo = "" if options.compensate_payload is None else _json.encode(options.compensate_payload)
    key = given(
        header=options.header,
        lifetime_ms=options.lifetime is not None
        and _checks.milliseconds(options.lifetime, "lifetime"),
        lookup=given(url=options.lookup_url, result=options.lookup_result),
        follow=wire_follow(options.follow),
    )
    return {"idempotency": key | wire_undo_rules(options)} | given(
        refused_by=options.refused_by,
        method=options.method,
        compensate_method=options.compensate_method,
        encoding=options.form_encoded and "form",
        compensate_payload=undo,
    )
