"""The built-in workflows that run one slice of a fan-out (docs/workflow-protocol.md §10).

They pass items and results on as text, so they change no value, and need no item's definition.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from .. import _json
from .._errors import EffectsRemainError, RolledBackError
from .._json import Object
from . import _children, _raw, _results
from ._definition import Definition
from ._ending import Ending
from ._fan_out import CONCURRENCY_MAX, FAN_OUT, FAN_OUT_INDEPENDENT
from ._fingerprints import Fingerprint
from ._flow import Flow
from ._tasks import Promise, Task, Verbatim

_RESULTS_BYTES_MAX = (4 << 20) - (64 << 10)
"""This limit leaves room for the rest of the request that reports the results."""
_REASON_CHARS_MAX = 200


def with_slices(workflows: Mapping[str, Definition[Any, Any]]) -> dict[str, Definition[Any, Any]]:
    slices = {
        name: Definition(name, function=partial(_run, is_independent=name != FAN_OUT))
        for name in (FAN_OUT, FAN_OUT_INDEPENDENT)
    }
    return {**workflows, **slices}


async def _run(flow: Flow, given: Object, *, is_independent: bool) -> None:
    execution = flow._execution
    items = _raw.parts(_raw.fields(execution.journal.input)["items"])
    concurrency, labels = min(given["concurrency"], CONCURRENCY_MAX), given.get("labels")
    head = given.get("start") or _children.head_of({}, _children.StartOptions, execution.receipts)

    def begin(at: int) -> Promise:
        content = f"{given['workflow']} {items[at]}"
        fingerprint = str(Fingerprint.of("child", content, is_keyed=False))
        start = head | ({"labels": labels[at]} if labels and labels[at] else {})
        event = _children.event_of(start, given["workflow"], items[at], fingerprint)
        name, event["concurrency"] = f"item-{given['from'] + at}", concurrency
        task = Task(name, "child", event, Verbatim, may_fail_alone=is_independent)
        execution.take(task)
        return task.promise

    running = {begin(at): at for at in range(min(concurrency, len(items)))}
    results: dict[int, str] = {}
    while running:
        ended = await execution.first_of(running)
        if ended.error and not is_independent:
            raise ended.error
        results[running.pop(ended)] = _stored(ended, is_independent=is_independent)
        if (following := len(results) + len(running)) < len(items):
            running[begin(following)] = following
    text = f"[{','.join(results[at] for at in range(len(items)))}]"
    is_lost = any(one.startswith(_results.UNRECORDED) for one in results.values())
    if is_lost or len(text.encode(errors="replace")) > _RESULTS_BYTES_MAX:
        # The parent then stops at this slice, which its changed_steps can list.
        text = _results.unrecorded("the results of its items have more than 4 MiB")
    execution.end(Ending(last={"type": "complete", "result": text}))


def _stored(item: Promise, *, is_independent: bool) -> str:
    if isinstance(item.error, RolledBackError | EffectsRemainError):
        return _stored_failure(item.error)
    text = str(item.value or "")
    if not is_independent or text.startswith(_results.UNRECORDED):
        return text or "null"
    return f'{{"value":{text}}}' if text else "{}"


def _stored_failure(error: RolledBackError | EffectsRemainError) -> str:
    """It is short, because a parent stores thousands."""
    failure = error.failure
    reason = failure.reason[:_REASON_CHARS_MAX]
    outcome = "none" if isinstance(error, RolledBackError) else "unknown"
    why: Object = {"kind": failure.kind, "reason": reason, "outcome": outcome}
    why |= {"step": failure.step} if failure.step else {}
    why |= {"effects": [vars(one) for one in failure.effects]} if failure.effects else {}
    stored: Object = {"gid": failure.gid, "reason": reason or failure.kind, "failure": why}
    return _json.encode(stored | ({"forced": True} if failure.kind == "stopped" else {}))
