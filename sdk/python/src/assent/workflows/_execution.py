"""Runs a workflow's function once against its journal. It does no I/O.

Invariants
  - The function gets one result at a time, and runs until it waits before it gets the next.
    Recorded results come first, in the order of the journal, so every replay is alike.
  - A result may reach the function before it is committed. It is then in the checkpoint that is
    being filled, with the steps that follow from it, and these start only after that checkpoint.
  - A mistake in the function's steps parks the function. It never sees the mistake, so it cannot
    take it for a refusal and pay in another way.
  - A parked or closed function takes no step, whatever its `finally` and `except` blocks do.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Sequence
from typing import Any

from .._errors import UsageError
from .._json import Object
from .._receipts import ReceiptRule
from . import _results
from ._batch import Batch
from ._changes import Changes
from ._clock import Clock
from ._definition import Definition
from ._ending import Ending
from ._errors import DETAIL_BYTES_MAX, truncated
from ._fan_out import FanOut
from ._flow import Flow
from ._function import Blocked, Function, Unwinding, explained
from ._journal import Journal, Row
from ._progress import ProgressOutbox
from ._settlement import settlement_of
from ._tasks import Promise, Task

_EXITS_MAX = 1_000
"""A function may swallow GeneratorExit in a loop."""


class Execution:
    def __init__(self, definition: Definition[Any, Any], gid: str, receipts: ReceiptRule) -> None:
        self.definition, self.gid, self.receipts = definition, gid, receipts
        self.workflow_names: frozenset[str] | None = None
        """Those of the worker, unless this execution starts nothing."""
        self.journal = Journal()
        self.changes = Changes(self)
        self.clock = Clock(self)
        self.progress = ProgressOutbox(self)
        self.fan_outs: list[FanOut] = []
        self.ending: Ending | None = None
        self.tasks: dict[str, Task] = {}
        self.unbegun: deque[Task] = deque()
        """The tasks that are in no checkpoint yet."""
        self.fresh: deque[Object] = deque()
        """The results of this run that the function has not got."""
        self.blocked_on: Collection[Promise] = ()
        self.last_waits: dict[str, Task] = {}
        """For each repeatable signal."""
        self.is_replaying = False
        self.is_parked = False
        self._function: Function | None = None
        self._lower_names: set[str] = set()
        self._open: dict[str, Task] = {}
        self._cleanups: deque[Object] = deque()
        self._succeeded: list[str] = []
        """The steps since the last commit point."""
        self._uncommitted: list[str] = []
        """The steps before that point, while they are in no checkpoint."""
        self._settled_count = 0
        self._exits_left = 0

    @property
    def is_started(self) -> bool:
        return self._function is not None

    @property
    def is_inside(self) -> bool:
        return self._function is not None and self._function.is_current

    @property
    def has_returned(self) -> bool:
        return self.ending is not None and self.ending.last is not None

    @property
    def has_stopped(self) -> bool:
        """It has ended in any way but a return."""
        return self.ending is not None and self.ending.last is None

    @property
    def error(self) -> BaseException | None:
        return self.ending.error if self.ending else None

    def copy(self) -> Execution:
        """Return another execution of the same journal, whose steps nobody records."""
        other = Execution(self.definition, self.gid, self.receipts)
        other.journal = self.journal.for_another_replay()
        return other

    def start(self) -> None:
        journal = self.journal
        self.is_replaying = bool(journal.steps) or journal.is_rolling_back
        self._function = Function(self._main(), self.stop)
        self._function.resume()

    def close(self) -> list[Object]:
        """Abandon the function, and return the results that it has not got."""
        self.is_parked = self.is_replaying = True
        self._exits_left = _EXITS_MAX
        if self._function:
            self._function.close()
        fresh, self.fresh = list(self.fresh), deque()
        return fresh

    async def _main(self) -> None:
        definition, journal = self.definition, self.journal
        try:
            try:
                value = _results.read(
                    journal.input,
                    definition.input,
                    at_ms=journal.accepted_ms,
                    was_accepted=self.is_replaying,
                )
            except ValueError as error:
                raise UsageError(f"the input does not fit its type: {error}") from None
            result = await definition.function(Flow(self), value)
            if not self.is_parked:
                text = _results.write_result(result, definition.result)
                self.end(Ending(last={"type": "complete", "result": text}))
        except Unwinding:
            pass
        except BaseException as error:
            if not self.is_parked:
                self.end(Ending.by(explained(error)))

    def end(self, ending: Ending) -> None:
        """The first ending stands, except that a return can still turn into a failure."""
        if self.ending is None or (self.has_returned and ending.last is None):
            self.ending = ending

    def stop(self, error: BaseException) -> None:
        if not self.is_parked:
            self.end(Ending(error=error))
        self.is_parked = True

    def take(self, task: Task) -> None:
        """Add a task that the function has come to, or else park the function."""
        journal = self.journal
        if self.is_parked or (self.has_stopped and not journal.is_rolling_back):
            self.is_parked = True
            return
        recorded = journal.steps.get(task.name)
        try:
            # A barrier's table may not tell upper case from lower.
            if task.name.lower() in self._lower_names:
                raise UsageError(
                    f"two steps are named {task.name}. In a loop, give each its own item=, such as"
                    " an id or the number of the iteration"
                )
            self.changes.compare(task, recorded)
        except UsageError as error:
            self.stop(error)
            return
        self.tasks[task.name] = task
        self._lower_names.add(task.name.lower())
        if task.op == "cleanup":
            if task.name not in journal.cleanups:
                self._cleanups.append(task.event)
        elif recorded:
            self._begin(task)
        else:
            self.unbegun.append(task)

    def _begin(self, task: Task) -> None:
        task.is_begun = True
        self._open[task.name] = task

    def continue_with(self, text: str, *, is_all_or_nothing: bool | None) -> None:
        if not self.is_parked:
            if is_all_or_nothing is None and not self.journal.is_marked:
                is_all_or_nothing = True
            # Without this field, the cluster keeps the choice of the start.
            ending = {} if is_all_or_nothing is None else {"all_or_nothing": is_all_or_nothing}
            self.end(Ending(last={"type": "continue", "input": text, **ending}))

    def next_wait(self, signal: str, event: Object, annotation: Any, promise: Promise) -> Task:
        """The nth wait for a repeatable signal has the name of its nth slot, such as plan#3."""
        last = self.last_waits.get(signal)
        slot = last.slot + 1 if last else 1
        wait = Task(f"{signal}#{slot}", "wait", event, annotation, slot=slot, promise=promise)
        self.last_waits[signal] = wait
        return wait

    async def first_of(self, promises: Collection[Promise], *, reads: bool = True) -> Promise:
        """Wait until one is settled, and return the earliest."""
        for promise in promises:
            promise.is_awaited = True
        while True:
            settled = [promise for promise in promises if promise.order]
            if settled and not self.is_parked:
                first = min(settled, key=lambda promise: promise.order)
                first.is_seen |= reads
                return first
            if self._exits_left:
                # A helper that waited in its `finally` would outlive the close, half unwound.
                self._exits_left -= 1
                raise GeneratorExit
            self.blocked_on = promises
            await Blocked()

    def settle(self, promise: Promise, value: object, error: Exception | None) -> None:
        self._settled_count += 1
        promise.order, promise.value, promise.error = self._settled_count, value, error
        if promise.on_settled:
            promise.on_settled()
        if promise in self.blocked_on and self._function and not self.is_parked:
            self.blocked_on = ()
            self._function.resume()

    def advance(self, batch: Batch) -> None:
        """Let the function run as far as the known results take it, and add what to record."""
        while (
            self.replay_next()
            or self._deliver_fresh(batch)
            or (self._begin_new_tasks(batch) and self._deliver_signal(batch))
        ):
            pass
        self.clock.seal()

    def replay_next(self) -> bool:
        name = next((name for name in self.journal.undelivered if name in self.tasks), None)
        if name is not None:
            self._deliver(self.journal.undelivered.pop(name), None)
        return name is not None

    def _deliver_fresh(self, batch: Batch) -> bool:
        if batch.is_full or not self.fresh:
            return False
        self._record(self.fresh.popleft(), batch)
        return True

    def _record(self, event: Object, batch: Batch) -> None:
        result = Row("result", event["name"], event["status"], event.get("data", ""))
        result.now_ms = event.get("now_ms", 0)
        self.journal.add_result(result)
        batch.add(event)
        self._deliver(result, event)

    def _deliver(self, result: Row, own: Object | None) -> None:
        """If this run has made the result, `own` is its event in the open batch."""
        task = self.tasks.get(result.name)
        if task is None or task.is_delivered:
            return
        task.is_delivered = True
        self._open.pop(task.name, None)
        recorded = self.journal.steps.get(task.name)
        if recorded and recorded.is_marker:
            return
        self.clock.note_delivered(result, own)
        self.is_replaying = result.is_passed or self.journal.is_rolling_back
        is_success = result.status == "succeed"
        is_undoable = recorded is not None and (not recorded.committed or recorded.awaits_commit)
        if is_success and task.has_effect and is_undoable:
            self._succeeded.append(task.name)
        if task.op == "wait" and result.data == _results.REJECTED:
            signal = task.name.partition("#")[0]
            self.take(self.next_wait(signal, task.event, task.result_type, task.promise))
        elif isinstance(settlement := settlement_of(self, task, result), Ending):
            self.end(settlement)
        else:
            self.settle(task.promise, settlement.value, settlement.error)

    def _begin_new_tasks(self, batch: Batch) -> bool:
        """Return False if no task may begin any more."""
        is_rolling_back = self.journal.is_rolling_back
        # A commit cannot be undone, so code that does not fit the journal records none.
        if self._uncommitted and not (is_rolling_back or batch.is_full or self.changes.unreached()):
            batch.add({"type": "commit", "steps": self._uncommitted})
            self._uncommitted = []
        if self.error is None:
            if not is_rolling_back:
                self.progress.add_to(batch)
            batch.take_from(self.changes.additions)
            # A workflow that ends before its first step still gets the cleanups before that step.
            if not (is_rolling_back and self.journal.steps):
                batch.take_from(self._cleanups)
        # A slice that has stalled makes room without any result.
        for fan_out in self.fan_outs:
            fan_out.fill()
        if is_rolling_back or self.has_stopped:
            return False
        if self.unbegun:
            try:
                self.changes.check_insertions()
                self._check_pivot()
            except Exception as error:
                self.end(Ending.by(error))
                return False
        while self.unbegun and not batch.is_full:
            task = self.unbegun.popleft()
            self._begin(task)
            batch.add(task.event)
        return not self.unbegun

    def _check_pivot(self) -> None:
        """Like a commit point, a pivot needs the results of the steps that a rollback acts on."""
        pivot = next((task for task in self.unbegun if task.is_pivot), None)
        if pivot is None:
            return
        for task in self.tasks.values():
            matters = task.is_pivot or task.has_compensation or task.op == "child"
            if task is not pivot and matters and not task.promise.is_seen:
                raise UsageError(
                    f"the pivot {pivot.name} would run beside step {task.name}, and its success"
                    " commits all earlier steps. Await one after the other"
                )
        self._raise_unhandled()

    def _deliver_signal(self, batch: Batch) -> bool:
        if self.ending is not None:
            return False
        for name, signal in self.journal.pending_signals.items():
            if batch.is_full or name in self.journal.late_signals:
                return False
            if (wait := self.tasks.get(name)) and wait.op == "wait":
                self._offer(wait, signal, batch)
                return True
        return False

    def _offer(self, wait: Task, signal: Row, batch: Batch) -> None:
        result = {"type": "result", "name": wait.name, "status": "succeed"}
        try:
            _results.read(signal.data, wait.result_type, at_ms=signal.accepted_ms)
        except Exception as error:
            detail = truncated(str(error), DETAIL_BYTES_MAX)
        else:
            self._record(result, batch)
            return
        # The wait for a repeatable signal ends with its slot, so that the next is not held up.
        if wait.slot:
            self._record(result | {"status": "failed", "data": _results.REJECTED}, batch)
        self.journal.reject_signal(wait.name)
        batch.add({"type": "reject", "name": wait.name, "detail": detail})

    def commit(self) -> None:
        """It never waits, because that could change the order in which a replay gets results."""
        if not self.journal.is_rolling_back and not self.changes.skipped_count:
            if self.ending is not None:
                self.is_parked = True
            for task in self.tasks.values():
                if task.has_effect and not task.promise.is_seen:
                    self.stop(UsageError(f"flow.commit comes before step {task.name} was awaited"))
            if self.is_parked:
                return
            self._uncommitted += self._succeeded
            self._succeeded = []

    def open_tasks(self) -> list[Task]:
        """Return the recorded tasks that have no result yet."""
        results = self.journal.results
        return [
            task
            for task in self._open.values()
            if not task.is_delivered and task.name not in results
        ]

    def unread_waits(self) -> Sequence[str] | None:
        """Return the waits whose signals the function has not read, or None if none has one."""
        results = self.journal.results
        taken = [
            self.tasks[name]
            for name in self.journal.signals
            if name in self.tasks and name in results and results[name].status == "succeed"
        ]
        if not taken or self.error:
            return None
        return [wait.name for wait in taken if wait.op == "wait" and not wait.promise.is_seen]

    def _raise_unhandled(self) -> None:
        for task in self.tasks.values():
            promise = task.promise
            if task.has_effect and promise.error and not (promise.is_seen or promise.is_handled):
                raise promise.error

    def conclusion(self) -> Ending:
        """Return the ending, once no step is running."""
        assert self.ending is not None
        if self.error or self.ending.is_early:
            return self.ending
        try:
            self.changes.check_end()
            if self.ending.last is not None:
                # A missing await must not let the workflow succeed without one of its steps.
                self._raise_unhandled()
                self._check_unread(self.ending.last)
        except Exception as error:
            return Ending.by(error)
        return self.ending

    def _check_unread(self, last: Object) -> None:
        lost = [name for name in self.unread_waits() or () if "#" in name]
        if lost and last["type"] == "continue":
            raise UsageError(
                f"continue_as_new would lose the signal {lost[0]}, which has arrived. Await it"
            )
