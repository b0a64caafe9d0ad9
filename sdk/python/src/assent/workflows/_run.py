"""Drives a workflow from its lease until it ends or only waits (docs/workflow-protocol.md §5).

One thread owns a run, and others reach it through its inbox. That thread is never the application's
event loop, so a blocked loop loses no lease.

Invariants
  - A step starts only when the cluster's last response shows it as open, and half of the lease is
    left. So it is on record with its compensation, and no rollback had begun.
  - The function gets no result while a checkpoint is in flight, so the cluster's timers and this
    run's results reach the journal in the order in which the function saw them.
  - The run ends, suspends or fails the workflow only when none of its attempts is running. That
    includes a thread that has outlasted its timeout, which a compensation must not overtake.
  - A pivot that a response shows as due starts at once, even in a full or closing worker. The
    cluster takes it for sent from then on, and may never allow a repeat.
"""

from __future__ import annotations

import logging
import re
import time
import uuid
from collections import deque
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any

from .._cluster import ClusterError
from .._errors import Reason, UsageError
from .._io import run_sync
from .._json import Object
from .._options import MARK
from .._steps import given
from . import _results
from ._attempts import StepAttempt, Stopwatch
from ._batch import EVENTS_MAX, Batch, is_result
from ._children import ChildPoll
from ._definition import Definition
from ._ending import Ending
from ._errors import StepExhaustedError, described, rollback_reason, truncated
from ._execution import Execution
from ._host import Host, Running
from ._suspended import Suspended
from ._tasks import BACKOFF_MS_MAX, Task

_log = logging.getLogger("assent")

_HEARTBEATS_PER_LEASE = 6
_ATTEMPTS_PER_LEASE = 4
"""A hung node times out early enough for a renewal at another."""
_RETRIES_NAMED_MAX = 5
_QUEUED_MS_MAX = 500
"""A turn at a limited target that comes this soon is not worth a suspension."""
_EXHAUSTED_BYTES_MAX = 100
_PARKING_VERSION = 20
"""From this cluster version on, a call is also parked in a workflow without the mark."""
_NOT_FINALIZED = (
    "the cluster could repeat a call of this workflow without limit, so no step is sent. Upgrade"
    ' all nodes, and run "assent upgrade finalize". The workflow then goes on'
)


class Run:
    def __init__(self, host: Host, definition: Definition[Any, Any], gid: str) -> None:
        self._host, self._definition, self._gid = host, definition, gid
        self._id = uuid.uuid4().hex
        self._inbox: SimpleQueue[tuple[Running, Object] | None] = SimpleQueue()
        self._execution = self._new_execution()
        self._kept: Suspended | None = None
        """The function of an earlier run, until the cluster lets it go on."""
        self._view: Object = {}
        self._run: Object | None = None
        self._open: dict[str, Object] = {}
        self._trace: dict[str, str] = {}
        self._running: dict[str, Running | None] = {}
        """Each attempt, until its end is in a checkpoint. It is None once that end is known."""
        self._ended: deque[Object] = deque()
        self._must_replay = self._must_checkpoint = False
        self._is_closing = self._is_halted = False
        self._event_limit = EVENTS_MAX
        self._seq, self._child_poll = -1, ChildPoll()
        self._asked, self._answered_at = Stopwatch(), 0.0

    def close(self) -> None:
        """Start no further attempt, and suspend when the running ones have ended."""
        self._is_closing = True
        self._wake()

    def halt(self) -> None:
        """Record nothing more, as after a crash."""
        self._is_halted = True
        self._wake()

    def _wake(self) -> None:
        self._inbox.put(None)

    def take_lease(self, address: str) -> bool:
        """Return False if another run has it."""
        # Take the suspended function out of the cache first. Otherwise it could expire during the
        # request, whose response then lacks the journal that a replay needs.
        self._kept = self._host.suspended.take(self._gid)
        asked = {
            "workflow": self._definition.name,
            "callbacks": [address],
            "restartable": self._definition.is_restartable,
            **given(resumes=self._kept and self._kept.token),
        }
        try:
            self._send([], 0, asked | {"knows_generations": True, "knows_defaults": MARK})
        finally:
            if self._kept:
                self._kept.execution.close()
        return self._run is not None or self._view["status"] in ("succeed", "failed")

    def drive(self) -> None:
        try:
            if self._run is not None and not _parks_calls(self._run):
                self._send(self._stop_by(UsageError(_NOT_FINALIZED)), 0)
                return
            while self._run is not None and not self._is_halted:
                if not self._execution.is_started:
                    self._execution.start()
                self._turn(self._run)
        except ClusterError as error:
            _log.error(
                "workflow %s has stopped, and is resumed later: %s", self._gid, error.message
            )
        finally:
            for running in filter(None, self._running.values()):
                # Nobody repeats a pivot that has neither a key nor a barrier.
                if running.attempt.is_repeatable:
                    running.cancel()
                running.abandon()
            self._leave_function()

    def _leave_function(self) -> None:
        execution, offer = self._execution, self._view.get("resumption")
        if offer and not execution.ending and not self._host.observer.replays_steps:
            self._host.suspended.keep(Suspended(execution, offer["token"], offer["bytes"]))
        else:
            execution.close()

    def _new_execution(self) -> Execution:
        execution = Execution(self._definition, self._gid, self._host.cluster.receipts)
        execution.workflow_names = self._host.workflow_names
        return execution

    @property
    def _is_prepared(self) -> bool:
        return bool(self._view["status"] == "prepared")

    def _turn(self, run: Object) -> None:
        lease = run["lease_ms"] / 1000
        if self._asked.seconds <= lease / 2:
            self._start_steps(self._due_pivots())
        self._collect(0)
        if self._must_replay:
            self._begin_again([])
            return
        events, holds_timers = self._next_events(run)
        if self._is_halted:
            return
        timer_ms = None if holds_timers else run.get("timer_in_ms")
        # A timer that is overdue goes before any step that would start now.
        if events or self._must_checkpoint or timer_ms == 0 or self._asked.seconds > lease / 2:
            # Reporting zero known rows keeps the cluster from firing a timer ahead of a signal.
            self._checkpoint(events, 0 if holds_timers else run["rows"])
            return
        self._start_attempts(run.get("compensation"))
        if self._ended:
            return
        entries = (*self._open.values(), run.get("compensation", {}))
        retries_ms = (entry.get("retry_in_ms") for entry in entries)
        due_ms = filter(None, (timer_ms, self._child_poll.interval_ms(run["rows"]), *retries_ms))
        due_at = self._answered_at + min(
            (lease / _HEARTBEATS_PER_LEASE, *(ms / 1000 for ms in due_ms))
        )
        self._collect(min((due_at, *self._deadlines().values())) - time.monotonic())
        self._must_checkpoint = time.monotonic() >= due_at

    def _deadlines(self) -> dict[Running, float]:
        """A call bounds itself, unless a server sends its headers ever so slowly."""
        return {
            one: one.attempt.started_at + one.attempt.work.timeout * (1 if one.attempt.code else 2)
            for one in self._running.values()
            if one and not one.is_overdue
        }

    def _collect(self, seconds: float) -> None:
        """Take the ends of attempts, after waiting this long for any news."""
        with suppress(Empty):
            news = self._inbox.get(timeout=max(0, seconds))
            while True:
                if news:
                    self._note_end(*news)
                news = self._inbox.get_nowait()
        for running, deadline in self._deadlines().items():
            if deadline <= time.monotonic():
                running.is_overdue, attempt = True, running.attempt
                running.cancel()
                detail = f"did not answer within {round(attempt.work.timeout * 1000)} ms"
                _log.warning("step %s of %s %s", attempt.task.name, self._gid, detail)
                self._ended.append(attempt.unknown(detail, "timeout"))

    def _note_end(self, running: Running, event: Object) -> None:
        self._must_replay = self._host.observer.replays_steps
        if running.is_overdue and event["type"] == "attempt":
            del self._running[event["name"]]
        else:
            self._running[event["name"]] = None
            self._ended.append(event)

    def _due_steps(self) -> list[Task]:
        if not self._is_prepared or self._execution.has_stopped:
            return []
        # After a rejected checkpoint, the cluster still shows the steps whose ends it has refused.
        unrecorded = {end["name"] for end in (*self._ended, *self._execution.fresh)}
        return [
            task
            for task in self._execution.open_tasks()
            if task.name in self._open
            and not self._open[task.name].get("retry_in_ms")
            and task.name not in self._running
            and task.name not in unrecorded
            and not self._is_exhausted(task)
        ]

    def _due_pivots(self) -> list[Task]:
        is_any = any(entry.get("pivot") for entry in self._open.values())
        return [task for task in self._due_steps() if task.is_pivot] if is_any else []

    def _start_steps(self, tasks: list[Task]) -> None:
        for task in tasks:
            self._start(task, self._open[task.name], is_compensation=False)

    def _start_attempts(self, undo: Object | None) -> None:
        if self._is_closing:
            self._start_steps(self._due_pivots())
            return
        may_undo = not self._execution.has_stopped if self._is_prepared else not self._running
        if undo and may_undo and undo["name"] not in self._running:
            self._compensate(undo)
        self._start_steps(self._due_steps())

    def _compensate(self, due: Object) -> None:
        if not due.get("retry_in_ms") and not self._problem_of_compensation(due):
            task = self._execution.tasks[due["name"]]
            self._start(task, due, is_compensation=not due.get("resolve"))

    def _problem_of_compensation(self, due: Object) -> BaseException | None:
        try:
            self._execution.changes.check_compensable(due)
        except BaseException as error:
            return error
        return None

    def _start(self, task: Task, entry: Object, *, is_compensation: bool) -> None:
        work, host = task.work, self._host
        if work is None:
            return
        code = work.compensation if is_compensation else work.code
        if not code and not work.request:
            # A patch's marker has nothing to do.
            self._running[task.name] = None
            self._ended.append({"type": "result", "name": task.name, "status": "succeed"})
            return
        barrier = code.barrier if code else None
        if not host.slots.take(barrier, None if task.is_pivot and not barrier else self._wake):
            return
        result = self._execution.journal.results.get(task.name)
        data = result.data if result and result.status == "succeed" else None
        attempt = StepAttempt(
            definition=self._definition,
            gid=self._gid,
            task=task,
            work=work,
            is_compensation=is_compensation,
            open=dict(entry),
            asked=self._asked,
            recorded_result=None if data and data.startswith(_results.UNRECORDED) else data,
            trace=self._trace,
            new_context=host.observer.new_context,
            on_error=lambda error: host.observer.on_step_error(self._gid, error),
        )
        running = Running(host, attempt, lambda *end: self._inbox.put(end))
        self._running[task.name] = running
        running.start()

    def _next_events(self, run: Object) -> tuple[list[Object], bool]:
        """Also return whether the function may still take a signal, which no timer may overtake."""
        batch, execution = Batch(self._event_limit), self._execution
        has_news = bool(self._ended)
        while self._ended and not batch.is_full:
            end = self._ended.popleft()
            # After the report of its timeout, an attempt may still be running.
            is_timeout = end.get("error_kind") == "timeout"
            has_more = is_timeout and any(one["name"] == end["name"] for one in self._ended)
            if not self._running.get(end["name"]) and not has_more:
                self._running.pop(end["name"], None)
            if is_result(end):
                # Meanwhile an operator may have resolved the step.
                if end["name"] not in execution.journal.results:
                    execution.fresh.append(end)
                continue
            batch.add(end)
            if end["type"] == "attempt" and end["op"] == "action":
                self._note_failure(end)
        execution.advance(batch)
        self._child_poll.note(batch.events)
        self._give_up_optional_steps(batch)
        events, undo = batch.events, run.get("compensation")
        holds_timers = batch.is_full or execution.error is not None
        if not self._running and not batch.is_full:
            if self._is_prepared:
                events += self._last_events_of_steps(undo, run["rows"])
            else:
                events += self._last_events_of_rollback(undo, has_news=has_news or bool(events))
        return events, holds_timers and bool(execution.journal.pending_signals)

    def _note_failure(self, end: Object) -> None:
        entry = self._open.setdefault(end["name"], {})
        entry |= {"attempts": entry.get("attempts", 0) + 1, "retry_in_ms": end["retry_in_ms"]}
        if "response" in end:
            # The cluster follows the payment, which uses up no attempts.
            entry["exhausted"] = True
        if task := self._execution.tasks.get(end["name"]):
            self._fail_if_exhausted(task, end["detail"])

    def _is_exhausted(self, task: Task) -> bool:
        entry, limit = self._open.get(task.name, {}), task.work and task.work.retry.max_attempts
        # A single attempt says that the step must never be repeated, not even after a crash.
        used = entry.get("attempts", 0) - (0 if limit == 1 else entry.get("excused", 0))
        return bool(limit and used >= limit and not entry.get("exhausted"))

    def _fail_if_exhausted(self, task: Task, detail: str) -> None:
        """The function is not told, because the step may have taken effect."""
        if not task.is_optional and self._is_exhausted(task):
            error = StepExhaustedError(task.name, self._open[task.name]["attempts"], detail)
            self._execution.end(Ending(reason=rollback_reason(error), is_early=True))

    def _give_up_optional_steps(self, batch: Batch) -> None:
        """The cluster decides, because only it knows whether a key was sent."""
        if not self._is_prepared or self._execution.error:
            return
        for task in self._execution.open_tasks():
            is_idle = task.name not in self._running and not batch.is_full
            if task.is_optional and is_idle and self._is_exhausted(task):
                own = (one for one in batch.events if one.get("name") == task.name)
                detail = truncated(next(own, {}).get("detail", ""), _EXHAUSTED_BYTES_MAX)
                data = _results.record_of_exhaustion(self._open[task.name]["attempts"], detail)
                batch.add({"type": "exhausted", "name": task.name, "data": data})

    def _last_events_of_steps(self, undo: Object | None, rows: int) -> list[Object]:
        """End the run, if nothing is left to start."""
        execution = self._execution
        steps = [task for task in execution.open_tasks() if task.work]
        for task in steps:
            self._fail_if_exhausted(task, "")
        if execution.has_stopped:
            return self._events_of(execution.conclusion())
        entries = [{"name": task.name} | self._open.get(task.name, {}) for task in steps]
        if self._due_pivots():
            return []
        has_child = any(task.op == "child" for task in execution.open_tasks())
        if not self._is_closing:
            # In a full worker, a run that polls would take the place of its own children.
            polls = has_child and self._child_poll.interval_ms(rows) and self._host.has_room()
            if polls or any(map(_is_imminent, entries)):
                return []
            if undo and _is_imminent(undo):
                return self._stop_by(self._problem_of_compensation(undo))
        # The next generation does not have the code of a compensation.
        if execution.ending and not (undo or steps or has_child):
            return self._events_of(execution.conclusion())
        entries.sort(key=lambda entry: entry.get("retry_in_ms", 0))
        retries = [entry["name"] for entry in entries[:_RETRIES_NAMED_MAX]]
        return [self._suspension() | {"retries": retries}]

    def _last_events_of_rollback(self, due: Object | None, *, has_news: bool) -> list[Object]:
        """The cluster declines a suspension while a compensation in code is due."""
        if self._is_closing:
            return [self._suspension() | {"force": True}]
        if not has_news and due and _is_imminent(due):
            return self._stop_by(self._problem_of_compensation(due))
        # The check may run the function past where it was, which no compensation must see.
        force = self._execution.changes.may_lack_compensation()
        try:
            self._execution.changes.check_compensations()
        except BaseException as error:
            return self._stop_by(error)
        return [{"type": "suspend", "force": force}]

    def _events_of(self, ending: Ending) -> list[Object]:
        if ending.last:
            self._host.observer.on_return(self._execution)
            return [ending.last]
        if ending.error is not None:
            return self._stop_by(ending.error)
        return [{"type": "fail", "reason": ending.reason}, self._suspension()]

    def _stop_by(self, error: BaseException | None) -> list[Object]:
        if error is None:
            return []
        _log.error("workflow %s is stuck, and is retried later", self._gid, exc_info=error)
        self._host.observer.on_stuck(self._gid, error)
        return [{"type": "error", **described(error)}]

    def _suspension(self) -> Object:
        """With `unchecked`, a rollback that has begun meanwhile still asks for its own replay."""
        return {"type": "suspend", "unchecked": self._execution.changes.may_lack_compensation()}

    def _checkpoint(self, events: list[Object], known: int) -> None:
        try:
            self._send(events, known)
        except ClusterError as error:
            is_invalid = error.status in (400, 413, 500) and error.reason is Reason.INVALID_REQUEST
            if not events or not is_invalid or (error.status == 500 and error.is_unknown):
                raise
            found = re.search(r"events\[(\d+)]", error.message)
            name = found and int(found[1]) < len(events) and events[int(found[1])].get("name")
            self._recover(UsageError(f"step {name}: " * bool(name) + error.message), events)

    def _recover(self, rejection: UsageError, events: list[Object]) -> None:
        """Drop no end of an attempt, or its step would be repeated.

        The function has seen results that are not recorded. So it is replayed into smaller
        checkpoints, until the event that is at fault stands alone.
        """
        # The events that end a run come on top of the limit.
        count = min(len(events), self._event_limit)
        # The result of a wait is not kept, because a replay takes its signal again.
        kept = [one for one in events if is_result(one) and one["name"] in self._open]
        if count > 1:
            self._event_limit = (count + 1) // 2
            is_end = ("attempt", "compensated")
            self._begin_again([one for one in events if one in kept or one["type"] in is_end])
            return
        self._event_limit = EVENTS_MAX
        if kept := [_substitute_for(one, str(rejection)) for one in kept]:
            self._begin_again(kept, None if any(map(is_result, kept)) else rejection)
        elif self._running or self._ended or self._execution.fresh:
            self._begin_again([], rejection)
        else:
            # What the cluster rejects would be rejected again, so it becomes the workflow's error.
            self._send(self._stop_by(rejection), 0)

    def _begin_again(self, kept: list[Object], error: UsageError | None = None) -> None:
        self._ended = deque((*kept, *self._execution.close(), *self._ended))
        self._execution, self._must_replay = self._new_execution(), False
        if error:
            self._execution.end(Ending(error=error))
        self._send([], 0)

    def _send(self, events: list[Object], known: int, more: Object | None = None) -> None:
        self._seq += 1
        self._must_checkpoint, asked = False, Stopwatch()
        body: Object = {"gid": self._gid, "run": self._id, "seq": self._seq, "known": known}
        body |= {"events": events, **given(generation=self._view.get("generation")), **(more or {})}
        # With every checkpoint, because a cancellation can end the workflow at any time.
        if (unread := self._execution.unread_waits()) is not None:
            body["unread"] = unread
        timeout = self._run["lease_ms"] / 1000 / _ATTEMPTS_PER_LEASE if self._run else None
        with self._host.checkpoints if body["seq"] else self._host.lease_requests:
            view = run_sync(self._host.cluster.checkpoint(body, timeout))
        if "status" not in view:
            raise ClusterError.malformed("it has no workflow")
        # A late copy of the first request may have got this run the lease of the next generation.
        is_same = self._seq == 0 or view.get("generation") == self._view.get("generation")
        self._view, self._run = view, view.get("run") if is_same else None
        self._asked, self._answered_at = asked, time.monotonic()
        if self._run is not None:
            self._take(self._run)

    def _take(self, run: Object) -> None:
        if self._kept and run.get("resumed"):
            self._execution, self._kept = self._kept.execution, None
        self._trace = run.get("trace", self._trace)
        self._open = {entry["name"]: entry for entry in run.get("open", ())}
        self._execution.journal.merge(self._view, run)
        for running in filter(None, self._running.values()):
            if self._view["status"] == "aborting" and running.attempt.ends_at_rollback:
                running.cancel()


def _parks_calls(first_run: Object) -> bool:
    """Whether the cluster stops a call that succeeds without a receipt."""
    return "defaults" in first_run or first_run.get("cluster_version", 0) >= _PARKING_VERSION


def _is_imminent(entry: Object) -> bool:
    retry_in_ms: int = entry.get("retry_in_ms", 0)
    return retry_in_ms <= (_QUEUED_MS_MAX if entry.get("queued") else 0)


def _substitute_for(result: Object, why: str) -> Object:
    """Return what is recorded of a result that the cluster has rejected."""
    return _results.shortened(result, why) or {
        "type": "attempt",
        "name": result["name"],
        "op": "action",
        "outcome": "unknown",
        "error_kind": "other",
        "detail": truncated(f"has ended, but that cannot be recorded: {why}", 1_024),
        # Only an operator repeats the step.
        "retry_in_ms": BACKOFF_MS_MAX,
    }
