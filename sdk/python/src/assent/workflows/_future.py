"""What a workflow's function awaits, alone or together."""

from __future__ import annotations

import inspect
from collections.abc import Generator, Sequence
from typing import TYPE_CHECKING, Any, Generic, NoReturn, TypeVar, cast

from .._errors import UsageError
from ._tasks import Promise

if TYPE_CHECKING:
    from ._flow import Flow

T_co = TypeVar("T_co", covariant=True)


class Future(Generic[T_co]):
    """A step, a child, a sleep or a wait that has begun. Await it for its result, now or later."""

    def __init__(self, flow: Flow, promise: Promise) -> None:
        self._flow = flow
        self._promise = promise

    def __await__(self) -> Generator[Any, None, T_co]:
        yield from self._flow._own().first_of([self._promise]).__await__()
        if self._promise.error:
            raise self._promise.error
        return cast(T_co, self._promise.value)

    def __bool__(self) -> NoReturn:
        self._flow._abandon(UsageError("a condition has a step or a wait without its await"))


def _check(flow: Flow, futures: Sequence[object], method: str) -> None:
    if not all(isinstance(one, Future) and one._flow is flow for one in futures):
        for one in filter(inspect.iscoroutine, futures):
            one.close()
        flow._abandon(
            UsageError(
                f"flow.{method} takes what flow.run, call, child, fan_out, sleep and wait_for"
                " return, and no list or coroutine. Make several steps of one item a child workflow"
            )
        )


async def gather(flow: Flow, futures: Sequence[Future[Any]]) -> tuple[Any, ...]:
    execution = flow._own()
    _check(flow, futures, "gather")
    pending = {future._promise for future in futures}
    failure: Exception | None = None
    while pending:
        first = await execution.first_of(pending)
        pending.remove(first)
        if first.error and not failure:
            failure = first.error
            for promise in pending:
                promise.is_handled = True
            # No fallback, commit or pivot then comes beside a step that is still running. A child
            # is not waited for, because it would go on paying until the rollback reaches it.
            pending &= {task.promise for task in execution.tasks.values() if task.op == "action"}
    if failure:
        raise failure
    return tuple(future._promise.value for future in futures)


async def race(flow: Flow, futures: Sequence[Future[Any]]) -> Future[Any]:
    execution = flow._own()
    _check(flow, futures, "race")
    if not futures:
        flow._abandon(UsageError("flow.race needs at least one future"))
    by_promise = {future._promise: future for future in futures}
    return by_promise[await execution.first_of(by_promise, reads=False)]
