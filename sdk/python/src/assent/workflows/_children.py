"""Child workflows (docs/workflow-protocol.md §10)."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from types import NoneType
from typing import Any, Literal, TypedDict

from .. import _checks, _handle, _json
from .._attempt import warn_once
from .._checks import Duration
from .._json import Object
from .._options import body_of
from .._receipts import ReceiptRule
from .._workflows import Workflow
from . import _fingerprints
from ._fingerprints import Fingerprint, Omit, content_of
from ._journal import Row
from ._tasks import Task

_OPTIONS_HEADER = "Assent-Options"
_POLL_ROWS_MIN = 100
_POLL_SECONDS_MIN, _POLL_SECONDS_PER_ROW = 0.02, 0.01


class StartOptions(TypedDict, total=False):
    """As in `start_workflow`. A child inherits none of them from its parent."""

    headers: Mapping[str, str]
    timeout: Duration
    on_timeout: Literal["try_cancel", "cancel"]
    retry_interval: Duration


class ChildOptions(StartOptions, total=False):
    labels: Mapping[str, str]
    gid: str
    """Default: the parent's gid, `~`, and the child's name."""
    queue: str
    """Default: the parent's."""
    callback: str
    """Instead of a queue, for workers in another language."""
    optional: bool
    """The function also gets a failure after which steps of the child stand."""


def head_of(options: Mapping[str, Any], allowed: type, receipts: ReceiptRule) -> Object:
    """Return a child's start without its workflow and input."""
    head = body_of("workflow", options.get("gid", "derived"), options, allowed, receipts)
    if "queue" in options or "callback" in options:
        head["query_prepared"] = _checks.workers(options.get("queue"), options.get("callback"))
    if "gid" not in options:
        # The cluster derives the gid, and remembers the parent's, which covers it.
        del head["gid"]
        sent = json.loads(head["branch_headers"][_OPTIONS_HEADER])
        sent.pop("gid_retention_ms_min", None)
        head["branch_headers"][_OPTIONS_HEADER] = _json.encode(sent)
    return head


def event_of(head: Object, workflow: str, text: str, fingerprint: str) -> Object:
    data = base64.b64encode(text.encode()).decode()
    start = head | {"custom_data": _json.encode({"data": data, "name": workflow})}
    return {"type": "child", "fingerprint": fingerprint, "start": start, "knows_effects": True}


def check_workflow(workflow: object) -> None:
    if not isinstance(workflow, Workflow):
        raise TypeError("a child is a function with @workflow(…), or a Workflow that declares one")


def warn_if_missing(workflow: Workflow[Any, Any, Any], names: frozenset[str] | None) -> None:
    """It is no error, because another worker of the queue may have the child."""
    if names is not None and workflow._is_defined_here and workflow.name not in names:
        warn_once(
            f"the child {workflow.name} is not in this worker's workflows=. Add it there, or it"
            " waits until another worker of the queue has it"
        )


def input_of(workflow: Workflow[Any, Any, Any], value: object, *, has_begun: bool) -> str:
    """A child that has begun is not validated again, because its rules or the date may differ."""
    if not has_begun:
        return _handle.input_text(workflow, value)
    with suppress(ValueError):
        value = _json.conformed(value, workflow.input)
    return "" if workflow.input is NoneType else _json.encode(value)


def fingerprint_of(
    value: object, content: Callable[[Omit], str], exact: str, recorded: Row | None
) -> str:
    """A child's fingerprint, which survives a new field. Other SDKs hash the `exact` input."""
    own = Fingerprint.parse(_fingerprints.fingerprint_of("child", value, content, is_keyed=False))
    other = Fingerprint.of("child", exact, is_keyed=False)
    # The function may change the value later, so the comparison is made now.
    return (
        recorded.data if recorded and Fingerprint.parse(recorded.data) in (own, other) else str(own)
    )


def task_of(
    name: str,
    workflow: Workflow[Any, Any, Any],
    value: object,
    options: ChildOptions,
    receipts: ReceiptRule,
    recorded: Row | None,
) -> Task:
    check_workflow(workflow)
    head = head_of(options, ChildOptions, receipts)
    if workflow._is_defined_here and "callback" in options:
        raise ValueError("a workflow in Python needs a queue")
    text = input_of(workflow, value, has_begun=recorded is not None)
    fingerprint = fingerprint_of(
        value,
        lambda omit: f"{workflow.name} {content_of(value, omit)}",
        f"{workflow.name} {text}",
        recorded,
    )
    return Task(
        name,
        "child",
        event_of(head, workflow.name, text, fingerprint),
        workflow.result,
        may_fail_alone=bool(options.get("optional")),
        is_foreign=not workflow._is_defined_here,
    )


class ChildPoll:
    """A long journal is expensive to replay, so its run briefly stays for the ends of children."""

    def __init__(self) -> None:
        self._started_at: float | None = None

    def note(self, events: Sequence[Object]) -> None:
        if any(event["type"] == "child" for event in events):
            self._started_at = time.monotonic()

    def interval_ms(self, rows: int) -> float | None:
        """Return None if the run does not poll."""
        if self._started_at is None or rows < _POLL_ROWS_MIN:
            return None
        age = time.monotonic() - self._started_at
        is_recent = age < rows * _POLL_SECONDS_PER_ROW
        return 1000 * max(_POLL_SECONDS_MIN, age / 8) if is_recent else None
