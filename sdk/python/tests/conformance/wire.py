"""The suite's terms for values, errors and instructions."""

import dataclasses
import json
import re
from decimal import Decimal

import httpx

import assent
from assent import OngoingError, Reason, RefusalError
from assent.workflows import StepExhaustedError, StepRefusedError

UNLIMITED = {
    "limits": httpx.Limits(max_connections=None, max_keepalive_connections=0),
    "timeout": None,
}
HTTP = httpx.Client(**UNLIMITED)
ASYNC_HTTP = httpx.AsyncClient(**UNLIMITED)
KINDS = {
    Reason.KEY_HELD: "keyHeld",
    Reason.NOT_FOUND: "notFound",
    Reason.WRONG_STATE: "refused",
    Reason.INVALID_REQUEST: "invalidRequest",
    Reason.UNAVAILABLE: "unavailable",
}


def dumps(value):
    def default(one):
        return f"<number {one}>" if isinstance(one, Decimal) else dataclasses.asdict(one)

    return re.sub(
        '"<number ([^>]+)>"', r"\1", json.dumps(value, default=default, separators=(",", ":"))
    )


def obey(response):
    instruction = response.json()
    for field, error in (("fail", RefusalError), ("ongoing", OngoingError), ("throw", Exception)):
        if field in instruction:
            raise error(instruction[field])
    return instruction.get("return")


def problem_of(error):
    is_unknown = isinstance(error, assent.OutcomeUnknownError)
    problem = {
        "kind": "other",
        "message": f"{type(error).__name__}: {error}",
        "isOutcomeUnknown": is_unknown,
    }
    failure = getattr(error, "failure", None)
    if failure and not isinstance(error, assent.TccRolledBackError):
        problem |= {"kind": "workflowFailed", "cause": failure.kind, "reason": failure.reason}
        problem |= {"committed": failure.committed, "effects": failure.effects}
        problem |= {"step": failure.step} if failure.step else {}
    elif isinstance(error, assent.GidTakenError):
        problem["kind"] = "gidTaken"
    elif isinstance(error, assent.RejectedError):
        problem["kind"] = KINDS[error.reason]
    elif is_unknown and error.is_unavailable:
        problem["kind"] = "unavailable"
    elif isinstance(error, StepRefusedError):
        problem |= {"kind": "stepRefused", "step": error.step, "body": error.body}
        problem |= {"status": error.status} if error.status else {}
    elif isinstance(error, StepExhaustedError):
        problem |= {"kind": "stepExhausted", "step": error.step, "attempts": error.attempts}
    elif isinstance(error, assent.RefusalError):
        problem["kind"] = "failure"
    return problem
