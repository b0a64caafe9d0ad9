"""Cuts the items of a fan-out into slices, and runs those as a sliding window.

A journal is too small for 100,000 children. So each slice is a built-in workflow (_slices.py),
whose children are the items. The names and the cuts are stored, so their forms never change.

Invariants
  - A slice begins when all earlier ones have ended or stalled, and gets only the slots that their
    stragglers do not hold.
  - The function sees only the end of the whole fan-out. So the moment at which a slice begins need
    not be replayed.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from .. import _checks, _json
from .._errors import UsageError
from .._records import error_in
from .._workflows import Workflow
from . import _children, _raw, _results
from ._children import StartOptions
from ._ending import Ending
from ._errors import rollback_reason
from ._fingerprints import Fingerprint, Omit, content_of
from ._names import checked_name
from ._tasks import Promise, Task, Verbatim

if TYPE_CHECKING:
    from ._execution import Execution

FAN_OUT, FAN_OUT_INDEPENDENT = "assent.fanOut", "assent.fanOutIndependent"
CONCURRENCY_MAX = 200

_ITEMS_MIN, _ITEMS_MAX, _SLICES_WANTED_MAX = CONCURRENCY_MAX, 500, 500
_CHARS_MAX = 128 << 10
_LABELS_MAX, _LABELS_CHARS_MAX, _LABEL_CHARS_MAX = 16, 1_024, 128
_LABEL_KEY = re.compile(r"[A-Za-z0-9][\w./-]{0,62}", re.ASCII)


@dataclass(frozen=True, kw_only=True)
class Plan:
    name: str
    workflow: Workflow[Any, Any, Any]
    items: Sequence[Any]
    concurrency: int
    is_independent: bool
    labels: Callable[[Any], Mapping[str, str]] | None
    options: StartOptions


@dataclass(frozen=True)
class _Slice:
    name: str
    first: int
    count: int
    fingerprint: str
    fields: str
    """The labels and items of its input. A recorded slice is not sent again, and has none."""


class FanOut:
    """It checks all items before the first child starts, and keeps none of the caller's objects."""

    def __init__(self, execution: Execution, plan: Plan) -> None:
        checked_name(f"{checked_name(plan.name)}:0")
        _children.check_workflow(plan.workflow)
        _children.warn_if_missing(plan.workflow, execution.workflow_names)
        if not isinstance(plan.items, Sequence) or isinstance(plan.items, str | bytes):
            raise TypeError(f"its items are a list, not a {type(plan.items).__name__}")
        _checks.require(
            type(plan.concurrency) is int and 1 <= plan.concurrency <= CONCURRENCY_MAX,
            f"concurrency is an integer from 1 to {CONCURRENCY_MAX}",
        )
        self.promise = Promise()
        self._execution, self._workflow = execution, plan.workflow
        self._concurrency, self._is_independent = plan.concurrency, plan.is_independent
        self._item_head = _children.head_of(plan.options, StartOptions, execution.receipts)
        # The timeout is that of each item.
        shared = {k: v for k, v in plan.options.items() if k in ("headers", "retry_interval")}
        self._slice_head = _children.head_of(shared, StartOptions, execution.receipts)
        self._slices = list(_slices_of(plan, execution))
        self._begun_count = 0
        self._open: set[str] = set()
        self._changed = ""
        """The first slice that is on record with other items."""
        self._results: list[object] = [None] * len(plan.items)

    def fill(self) -> None:
        """Begin the slices that are on record, or have room."""
        execution = self._execution
        journal = execution.journal
        while self._begun_count < len(self._slices) and not execution.is_parked:
            if execution.has_stopped and not journal.is_rolling_back:
                return
            part = self._slices[self._begun_count]
            held = sum(journal.stalled.get(name, self._concurrency) for name in self._open)
            if held >= self._concurrency and part.name not in journal.steps:
                return
            self._begin(part, max(1, self._concurrency - held))
        is_done = not self._open and self._begun_count == len(self._slices)
        if is_done and not self.promise.order:
            execution.settle(self.promise, self._results, None)

    def _begin(self, part: _Slice, concurrency: int) -> None:
        execution = self._execution
        recorded = execution.journal.steps.get(part.name)
        if recorded and Fingerprint.parse(recorded.data) != Fingerprint.parse(part.fingerprint):
            self._changed = self._changed or part.name
        elif not recorded and self._changed and not execution.journal.is_rolling_back:
            difference = (
                f"step {self._changed} is on record with other items, so {part.name} could repeat"
                " or miss some. changed_steps does not cover a fan-out until all its slices have"
                " started. Deploy the earlier code"
            )
            execution.stop(execution.changes.error(difference))
            return
        head = {"workflow": self._workflow.name, "from": part.first, "concurrency": concurrency}
        text = f"{_json.encode(head | {'start': self._item_head})[:-1]}{part.fields}}}"
        name = FAN_OUT_INDEPENDENT if self._is_independent else FAN_OUT
        event = _children.event_of(self._slice_head, name, text, part.fingerprint)
        if not self._begun_count:
            # The cluster rejects a fan-out that its journal cannot hold, before any item has begun.
            event["slices"] = len(self._slices)
        task = Task(part.name, "child", event, Verbatim, whole=self.promise)
        task.promise.on_settled = partial(self._note_end, part, task.promise)
        self._begun_count += 1
        self._open.add(part.name)
        execution.take(task)

    def _note_end(self, part: _Slice, ended: Promise) -> None:
        execution = self._execution
        if ended.error:
            # If the function could go on, the other slices would stand and this one would not.
            execution.end(Ending(reason=rollback_reason(ended.error), is_early=True))
            return
        ended.is_seen = True
        try:
            self._results[part.first : part.first + part.count] = self._values_of(part, ended.value)
        except Exception as error:
            execution.end(Ending(error=error))
            return
        self._open.remove(part.name)
        self.fill()

    def _values_of(self, part: _Slice, text: object) -> list[object]:
        summary = f"step {part.name} has succeeded and is not repeated, but"
        if not isinstance(text, str) or text.startswith(_results.UNRECORDED):
            if text is not None and part.name not in self._execution.definition.changed_steps:
                raise UsageError(
                    f"{summary} its results were not recorded:"
                    f" {str(text).removeprefix(_results.UNRECORDED)}. List the step in"
                    " changed_steps to go on without them, or cancel the workflow"
                )
            lost = {"failure": {"kind": "unrecorded", "reason": "its outcome was not recorded"}}
            unknown = error_in(self._execution.gid, lost) if self._is_independent else None
            return [unknown] * part.count
        stored = _raw.parts(text)
        if len(stored) != part.count:
            raise UsageError(f"{summary} it has had {len(stored)} items. Deploy the earlier code")
        try:
            return list(map(self._value_of, stored))
        except Exception as error:
            remedy = "Fix the type, or cancel the workflow"
            raise UsageError(
                f"{summary} an item's result does not fit: {error}. {remedy}"
            ) from None

    def _value_of(self, text: str) -> object:
        if self._is_independent:
            fields = _raw.fields(text)
            if "gid" in fields:
                return error_in(json.loads(fields["gid"]), json.loads(text))
            text = fields.get("value", "")
        return _results.read(text, self._workflow.result, was_accepted=True)


def _slices_of(plan: Plan, execution: Execution) -> Iterator[_Slice]:
    steps, workflow = execution.journal.steps, plan.workflow
    has_begun = f"{plan.name}:0" in steps
    texts: list[str] = []
    for at, item in enumerate(plan.items):
        try:
            texts.append(_children.input_of(workflow, item, has_begun=has_begun) or "null")
        except Exception as error:
            raise ValueError(f"item {at}: {error}") from None
    for number, span in enumerate(_cuts(texts)):
        name, items = f"{plan.name}:{number}", ",".join(texts[at] for at in span)
        values = [plan.items[at] for at in span]
        fingerprint = _children.fingerprint_of(
            values, partial(_content_of, plan, values), _described(plan, items), steps.get(name)
        )
        fields = ""
        if name not in steps:
            if plan.labels:
                labels = [_checked_labels(plan.labels(plan.items[at]), at) for at in span]
                fields = f',"labels":{_json.encode(labels)}'
            fields += f',"items":[{items}]'
        yield _Slice(checked_name(name), span.start, len(span), fingerprint, fields)


def _described(plan: Plan, items: str) -> str:
    """A fingerprint leaves out the concurrency and the options, which a deploy may change."""
    return f"{plan.workflow.name} [{items}]{' independent' if plan.is_independent else ''}"


def _content_of(plan: Plan, values: Sequence[object], omit: Omit) -> str:
    """Each item is written alone, so that a set in one leaves the order of the items."""
    contents = (content_of(one, (omit or {}).get(at)) for at, one in enumerate(values))
    return _described(plan, ",".join(contents))


def _cuts(texts: Sequence[str]) -> Iterator[range]:
    count_max = min(_ITEMS_MAX, max(_ITEMS_MIN, math.ceil(len(texts) / _SLICES_WANTED_MAX)))
    first = chars = 0
    for at, length in enumerate(map(_chars_of, texts)):
        chars += length
        if at > first and (at - first == count_max or chars > _CHARS_MAX):
            yield range(first, at)
            first, chars = at, length
    if texts:
        yield range(first, len(texts))


def _chars_of(text: str) -> int:
    """Count as the cluster does."""
    return len(text.encode("utf-16-le", "surrogatepass")) // 2


def _checked_labels(labels: Mapping[str, str], at: int) -> dict[str, str]:
    """A slice's input is stored, so no deploy could fix a label that the cluster rejects."""

    def is_valid(key: object, value: object) -> bool:
        if not isinstance(key, str) or not isinstance(value, str):
            return False
        is_plain = value.isprintable() and "," not in value and value == value.strip()
        is_short = 0 < _chars_of(value) <= _LABEL_CHARS_MAX
        return is_plain and is_short and bool(_LABEL_KEY.fullmatch(key))

    _checks.require(
        isinstance(labels, Mapping)
        and len(labels) <= _LABELS_MAX
        and all(is_valid(*one) for one in labels.items())
        and _chars_of(_json.encode(dict(labels))) <= _LABELS_CHARS_MAX,
        f"the labels of item {at} are at most {_LABELS_MAX} strings, of {_LABELS_CHARS_MAX}"
        " characters together. A key has 1 to 63 letters, digits and _ . / -, and a value 1 to"
        f" {_LABEL_CHARS_MAX} printable characters without a comma or blanks at its ends",
    )
    return dict(labels)
