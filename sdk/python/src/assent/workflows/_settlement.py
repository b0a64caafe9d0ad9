"""Decides what the function gets for a recorded result, or how that result ends the function."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from .. import _json
from .._errors import RolledBackError, UsageError
from .._records import error_in
from . import _results
from ._ending import Ending
from ._errors import SignalTimeoutError, rollback_reason
from ._journal import Row
from ._tasks import Task, Verbatim

if TYPE_CHECKING:
    from ._execution import Execution


class Settlement(NamedTuple):
    value: object = None
    error: Exception | None = None


def settlement_of(execution: Execution, task: Task, result: Row) -> Settlement | Ending:
    if result.status == "succeed":
        return _of_success(execution, task, result)
    if task.op == "child":
        return _of_failed_child(task, result)
    if task.op == "wait":
        message = f"the wait for the signal {task.name.partition('#')[0]} has timed out"
        return Settlement(error=SignalTimeoutError(message))
    return Settlement(error=_results.failure_of(task.name, result.data))


def _of_failed_child(task: Task, result: Row) -> Settlement | Ending:
    report = _json.object_in(result.data)
    error = error_in(report.get("gid", ""), report)
    if isinstance(error, RolledBackError) or report.get("catchable") or task.may_fail_alone:
        return Settlement(error=error)
    # A fallback would repeat what stands of the child.
    return Ending(reason=rollback_reason(error), is_early=True)


def _of_success(execution: Execution, task: Task, result: Row) -> Settlement | Ending:
    if task.result_type is Verbatim:
        return Settlement(result.data)
    summary = f"step {task.name} has succeeded and is not repeated, but its result"
    if result.data.startswith(_results.UNRECORDED):
        if task.name in execution.definition.changed_steps:
            return Settlement()
        why = result.data.removeprefix(_results.UNRECORDED)
        remedy = "List the step in changed_steps to go on with None, or cancel the workflow"
        return Ending(error=UsageError(f"{summary} was not recorded: {why}. {remedy}"))
    if task.result_type is None:
        return Settlement()
    is_call = task.work is not None and task.work.request is not None
    source = execution.journal.signals.get(task.name, result) if task.op == "wait" else result
    try:
        value = _results.read(
            source.data,
            task.result_type,
            at_ms=source.accepted_ms or source.now_ms,
            # Code has written its own result, and a wait has one only for a valid signal.
            was_accepted=not (is_call or task.is_foreign) or execution.is_replaying,
            is_body=is_call,
        )
    except Exception as error:
        remedy = "Fix the type, or cancel the workflow"
        return Ending(error=UsageError(f"{summary} does not fit: {error}. {remedy}"))
    return Settlement(value)
