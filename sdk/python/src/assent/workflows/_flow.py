"""What a workflow's function calls."""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Callable, Mapping, MutableMapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta, timezone
from typing import TYPE_CHECKING, Any, Literal, NoReturn, TypeVar, overload
from uuid import UUID

from typing_extensions import Unpack

from .. import _checks, _json
from .._checks import Duration
from .._errors import EffectsRemainError, RolledBackError, UsageError
from .._json import Object
from .._workflows import Signal, Workflow
from . import _calls, _children, _code, _future, _results
from ._calls import CallOptions, ProviderCall
from ._children import ChildOptions, StartOptions
from ._code import CodeStep
from ._errors import SignalTimeoutError
from ._fan_out import FanOut, Plan
from ._function import Unwinding
from ._future import Future
from ._names import PATCH_FINGERPRINT, PATCH_PREFIX, step_name
from ._tasks import Promise, Retry, Task, Work

if TYPE_CHECKING:
    from ._execution import Execution

T = TypeVar("T")
A = TypeVar("A")
B = TypeVar("B")
C = TypeVar("C")
Input = TypeVar("Input")

Item = str | int | UUID | None

_EPOCH = datetime.fromtimestamp(0, timezone.utc)
_PATCH_ID = re.compile(r"[\w.:-]{1,94}", re.ASCII)


class _ReplayAwareLogger(logging.LoggerAdapter):  # type: ignore[type-arg]
    def __init__(self, execution: Execution) -> None:
        fields = {"gid": execution.gid, "workflow": execution.definition.name}
        super().__init__(logging.getLogger("assent.workflows"), fields)
        self._execution = execution

    def process(self, msg: Any, kwargs: MutableMapping[str, Any]) -> tuple[Any, Any]:
        return msg, {**kwargs, "extra": {**(self.extra or {}), **(kwargs.get("extra") or {})}}

    def isEnabledFor(self, level: int) -> bool:  # noqa: N802
        return not self._execution.is_replaying and super().isEnabledFor(level)


class Flow:
    """Takes the steps of one workflow. Only the workflow's function may use it, and no step.

    Each step, call, child and sleep needs a name that is unique in the workflow. In a loop, `item`
    tells those of one name apart.
    """

    def __init__(self, execution: Execution) -> None:
        self.gid = execution.gid
        self._execution = execution
        self._patches: dict[str, bool] = {}
        self._is_continuing = False

    @property
    def logger(self) -> logging.LoggerAdapter[logging.Logger]:
        """It is silent while the function repeats what is on record."""
        return _ReplayAwareLogger(self._execution)

    @property
    def scheduled_time(self) -> datetime | None:
        """The time of the occurrence, if a schedule has started the workflow."""
        scheduled_ms = self._execution.journal.scheduled_ms
        return _EPOCH + timedelta(milliseconds=scheduled_ms) if scheduled_ms else None

    def run(self, step: CodeStep[Input, T], value: Input, /, *, item: Item = None) -> Future[T]:
        """Run a function with `@step`, which gets a copy of the value.

        Raises:
            StepRefusedError: The step has raised `RefusalError`.
        """
        receipts = self._execution.receipts
        return self._take(step, lambda: _code.task_of(step, value, item, receipts))

    @overload
    def call(
        self,
        name: str,
        call: ProviderCall[T],
        /,
        *,
        item: Item = None,
        timeout: Duration = ...,
        retry: Retry = ...,
    ) -> Future[T]: ...
    @overload
    def call(
        self,
        name: str,
        url: str,
        payload: object,
        /,
        *,
        returns: type[T],
        item: Item = None,
        **options: Unpack[CallOptions],
    ) -> Future[T]: ...
    @overload
    def call(
        self,
        name: str,
        url: str,
        payload: object,
        /,
        *,
        item: Item = None,
        **options: Unpack[CallOptions],
    ) -> Future[None]: ...
    def call(
        self,
        name: str,
        target: str | ProviderCall[Any],
        payload: object = None,
        /,
        *,
        item: Item = None,
        **options: Any,
    ) -> Future[Any]:
        """Post the payload as JSON to a service, or make the call of a provider's preset.

        A call to a URL needs `compensate`, `pivot` or `read_only`. With `returns`, its response is
        recorded and read as that type.

        Raises:
            StepRefusedError: The service has refused the call.
        """

        def build() -> Task:
            if isinstance(target, ProviderCall):
                return _calls.task_of_preset(step_name(name, item), target, options)
            receipts = self._execution.receipts
            return _calls.task_of(step_name(name, item), target, payload, options, receipts)

        return self._take(name, build)

    def child(
        self,
        name: str,
        workflow: Workflow[Input, T, Any],
        value: Input,
        /,
        *,
        item: Item = None,
        **options: Unpack[ChildOptions],
    ) -> Future[T]:
        """Run another workflow once. A rollback undoes the child too, even after it has returned.

        If a fallback could repeat what stands of a failed child, this workflow is rolled back
        without an exception, unless the child is `optional`.

        Raises:
            RolledBackError: The child has failed, and is undone.
            EffectsRemainError: The child has failed, and steps of it stand.
        """

        def build() -> Task:
            execution, own = self._execution, step_name(name, item)
            recorded = execution.journal.steps.get(own)
            task = _children.task_of(own, workflow, value, options, execution.receipts, recorded)
            if "queue" not in options:
                _children.warn_if_missing(workflow, execution.workflow_names)
            return task

        return self._take(name, build)

    @overload
    def fan_out(
        self,
        name: str,
        workflow: Workflow[Input, T, Any],
        items: Sequence[Input],
        /,
        *,
        concurrency: int = ...,
        independent: Literal[False] = ...,
        labels: Callable[[Input], Mapping[str, str]] | None = ...,
        **options: Unpack[StartOptions],
    ) -> Future[list[T]]: ...
    @overload
    def fan_out(
        self,
        name: str,
        workflow: Workflow[Input, T, Any],
        items: Sequence[Input],
        /,
        *,
        concurrency: int = ...,
        independent: bool,
        labels: Callable[[Input], Mapping[str, str]] | None = ...,
        **options: Unpack[StartOptions],
    ) -> Future[list[T | RolledBackError | EffectsRemainError]]: ...
    def fan_out(
        self,
        name: str,
        workflow: Workflow[Any, Any, Any],
        items: Sequence[Any],
        /,
        *,
        concurrency: int = 10,
        independent: bool = False,
        labels: Callable[[Any], Mapping[str, str]] | None = None,
        **options: Unpack[StartOptions],
    ) -> Future[list[Any]]:
        """Run a child for each item, and return their results in the order of the items.

        The failure of one item rolls this workflow back, and cannot be caught. An `independent`
        item fails alone, and its error takes the place of its result. `concurrency` is at most
        200. `labels` and the other options apply to each item's child.
        """
        plan = Plan(
            name=name,
            workflow=workflow,
            items=items,
            concurrency=concurrency,
            is_independent=independent,
            labels=labels,
            options=options,
        )
        return self._take(name, lambda: FanOut(self._execution, plan))

    def sleep(self, name: str, duration: Duration, /, *, item: Item = None) -> Future[None]:
        """Wait in the cluster, for up to ten years. The worker keeps nothing meanwhile."""

        def build() -> Task:
            event = {"type": "sleep", "duration_ms": _positive_ms(duration)}
            return Task(step_name(name, item), "sleep", event)

        return self._take(name, build)

    def sleep_until(self, name: str, when: datetime, /, *, item: Item = None) -> Future[None]:
        """It ends at once if that time has passed."""

        def build() -> Task:
            _checks.require(when.utcoffset() is not None, "its time needs a time zone")
            until_ms = max(0, (when - _EPOCH) // timedelta(milliseconds=1))
            return Task(
                step_name(name, item), "sleep", {"type": "sleep_until", "until_ms": until_ms}
            )

        return self._take(name, build)

    def wait_for(self, signal: Signal[T], /, *, timeout: Duration | None = None) -> Future[T]:
        """Wait for a signal, which may have come before. A repeatable one gives the next of them.

        Raises:
            SignalTimeoutError: It has not come in time. Uncaught, this rolls the workflow back.
        """

        def build() -> Task:
            _json.adapter(signal.data)
            event = {"type": "wait", "duration_ms": 0 if timeout is None else _positive_ms(timeout)}
            return self._wait_of(signal, event)

        return self._take(signal, build)

    async def close(self, signal: Signal[T], /) -> list[T]:
        """Refuse further sends of a repeatable signal, and return those that no wait has taken."""

        def build() -> Task:
            _checks.require(signal.repeatable, "only a repeatable signal can be closed")
            return self._wait_of(signal, {"type": "closing_wait"})

        queued: list[T] = []
        try:
            while True:
                queued.append(await self._take(signal, build))
        except SignalTimeoutError:
            return queued

    def _wait_of(self, signal: Signal[Any], event: Object) -> Task:
        if not signal.repeatable:
            _checks.require(
                signal.name not in self._execution.tasks,
                "it arrives only once. Declare it repeatable, or use with_key",
            )
            return Task(signal.name, "wait", event, signal.data)
        last = self._execution.last_waits.get(signal.name)
        _checks.require(
            last is None or last.promise.is_seen,
            "an earlier wait for it is still open, and would take the next one. Await that first",
        )
        return self._execution.next_wait(signal.name, event, signal.data, Promise())

    @overload
    async def gather(self, a: Future[A], b: Future[B], /) -> tuple[A, B]: ...
    @overload
    async def gather(self, a: Future[A], b: Future[B], c: Future[C], /) -> tuple[A, B, C]: ...
    @overload
    async def gather(self, *futures: Future[T]) -> tuple[T, ...]: ...
    async def gather(self, *futures: Future[Any]) -> tuple[Any, ...]:
        """Return the results of steps that run in parallel, or raise the first failure.

        Before that it waits for the other steps, but not for children, sleeps and waits. Their
        failures cause no rollback by themselves.
        """
        return await _future.gather(self, futures)

    @overload
    async def race(self, a: Future[A], b: Future[B], /) -> Future[A] | Future[B]: ...
    @overload
    async def race(self, *futures: Future[T]) -> Future[T]: ...
    async def race(self, *futures: Future[Any]) -> Future[Any]:
        """Return the future that ends first, and the same in a replay. Await it for its result.

        The others stay open, and can be awaited or raced again. The failure of a step that the
        function never awaits rolls the workflow back when the function returns.
        """
        return await _future.race(self, futures)

    def set_progress(self, value: object, /) -> None:
        """Publish a value of the workflow's `progress` type, with at most 16 KiB of JSON.

        It is no step, so loops and deploys may add calls freely.
        """
        execution = self._own()
        try:
            execution.progress.set(value)
        except UsageError as error:
            self._abandon(error)

    def now(self) -> datetime:
        """Return the time of the last result, or of the start, in UTC. A replay gets the same."""
        return _EPOCH + timedelta(milliseconds=self._own().clock.now_ms())

    def random(self) -> float:
        """Return a number in [0, 1), and the same in a replay. It is no secret."""
        return self._own().clock.random()

    def commit(self) -> None:
        """Make the steps so far final: **no later rollback compensates them.**

        It has nothing to do with a database's commit, and progress is saved without it. The
        function must have awaited all its steps.
        """
        self._own().commit()

    def patched(self, patch_id: str, /) -> bool:
        """Return False in a workflow that had passed this point before a deploy added the call.

        An id has one value for the whole workflow, so in a loop add the iteration to it.
        """
        execution = self._own()
        if not isinstance(patch_id, str) or not _PATCH_ID.fullmatch(patch_id):
            self._abandon(UsageError("a patch's id is at most 94 letters, digits and _ . : -"))
        if patch_id not in self._patches:
            name, journal = PATCH_PREFIX + patch_id, execution.journal
            # Only True is recorded, so False must follow from the journal in every later replay.
            is_recorded = name in journal.steps and journal.steps[name].is_marker
            is_new = not journal.is_rolling_back and execution.changes.is_at_end()
            self._patches[patch_id] = is_recorded or is_new
            if is_recorded or is_new:
                event = {"type": "step", "fingerprint": PATCH_FINGERPRINT}
                promise = Promise(is_seen=True)
                execution.take(Task(name, "action", event, work=Work(timeout=1), promise=promise))
        return self._patches[patch_id]

    @overload
    def on_rollback(
        self, step: CodeStep[Input, object], value: Input, /, *, item: Item = None
    ) -> None: ...
    @overload
    def on_rollback(
        self, name: str, url: str, payload: object, /, *, item: Item = None
    ) -> None: ...
    def on_rollback(
        self, step: Any, value: Any, payload: object = None, /, *, item: Item = None
    ) -> None:
        """Register a step or a call for the end of any rollback, also past commits and pivots."""

        def build() -> Task:
            if isinstance(step, str):
                task = _calls.cleanup_of(step, value, payload, self._execution.receipts)
            else:
                task = _code.cleanup_of(step, value)
            return replace(task, name=step_name(task.name, item))

        self._take(step, build)

    def continue_as_new(
        self, value: object, /, *, on_timeout: Literal["try_cancel", "cancel"] | None = None
    ) -> NoReturn:
        """Commit all steps, and start the function again with this input and an empty record.

        The gid stays, and so do the signals that no wait has taken. So does the start's
        `on_timeout`, unless this call has one.
        """
        execution = self._own()
        if on_timeout not in (None, "try_cancel", "cancel"):
            self._abandon(UsageError("on_timeout is 'try_cancel' or 'cancel'"))
        annotation = execution.definition.input
        try:
            text = _results.write(value, annotation)
        except Exception as error:
            self._abandon(UsageError(f"the input of continue_as_new is invalid: {error}"))
        self._is_continuing = True
        is_all_or_nothing = None if on_timeout is None else on_timeout == "try_cancel"
        execution.continue_with(text, is_all_or_nothing=is_all_or_nothing)
        raise Unwinding

    def _own(self) -> Execution:
        if not self._execution.is_inside:
            raise UsageError(
                "a flow belongs to its workflow's function, and not to a step or thread"
            )
        return self._execution

    def _abandon(self, error: UsageError) -> NoReturn:
        self._own().stop(error)
        raise Unwinding

    def _take(self, subject: object, build: Callable[[], Task | FanOut]) -> Future[Any]:
        """After a mistake, the future never settles, so no `except` can take another path."""
        execution = self._own()
        if not execution.is_parked:
            try:
                _checks.require(not self._is_continuing, "it comes after continue_as_new")
                built = build()
                if isinstance(built, Task):
                    json.dumps(built.event)
                    if execution.journal.is_new(built.name):
                        _calls.check_payloads(built)
            except Exception as error:
                name = getattr(subject, "name", None) or getattr(subject, "__name__", subject)
                problem = UsageError(f"step {name!s:.100}: {error}")
                execution.stop(problem.with_traceback(error.__traceback__))
            else:
                if isinstance(built, Task):
                    execution.take(built)
                else:
                    execution.fan_outs.append(built)
                    built.fill()
                return Future(self, built.promise)
        return Future(self, Promise())


def _positive_ms(duration: Duration) -> int:
    """What is computed from a deadline may have passed."""
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    return _checks.milliseconds(0.001 if seconds < 0.001 else seconds, "its duration")
