"""Follows the work that a handler hands to threads and tasks.

Python copies a context into a task, but not into a thread or an executor's job. It has no event
for the start of any of them, so the methods that start them are wrapped.
"""

import asyncio
import gc
import inspect
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from contextvars import Context, ContextVar
from functools import cache, partial, wraps
from itertools import chain, islice
from types import CodeType, CoroutineType, FrameType, FunctionType, ModuleType
from typing import Any

Work = dict[Future[Any] | asyncio.Future[Any], object]
"""Each job that has not ended, with its function and arguments."""

_DEPTH_MAX, _BREADTH_MAX = 8, 500
# Everything can be reached through these.
_SHARED = (type, ModuleType, FrameType, Context, asyncio.AbstractEventLoop, asyncio.Future)

_carried: list[ContextVar[Any]] = []


def carried(name: str) -> ContextVar[Any]:
    """Return a variable that a thread or a job inherits. Its default is None."""
    _carried.append(ContextVar(name, default=None))
    return _carried[-1]


handed_off: ContextVar[Work | None] = carried("handed_off")
handler_code: ContextVar[frozenset[CodeType] | None] = carried("handler_code")
"""The functions that are defined inside the running handler."""
may_serve_others: ContextVar[bool | None] = carried("may_serve_others")
"""The call has started this thread or task, but it may be a long-lived worker."""


def code_inside(function: Callable[..., object]) -> frozenset[CodeType]:
    found = [getattr(inspect.unwrap(function), "__code__", None)]
    for code in found:
        found.extend(one for one in getattr(code, "co_consts", ()) if type(one) is CodeType)
    return frozenset(filter(None, found[1:]))


def _is_closure(target: Any) -> bool:
    if type(target) is partial:
        target = target.func
    if type(target) is CoroutineType:
        return target.cr_code in (handler_code.get() or ())
    return type(target) is FunctionType and target.__code__ in (handler_code.get() or ())


@contextmanager
def setting(values: dict[ContextVar[Any], Any]) -> Iterator[None]:
    # Not by a token, because a framework may end a block in a copy of its context.
    with ExitStack() as restore:
        for variable, value in values.items():
            restore.callback(variable.set, variable.get())
            variable.set(value)
        yield


def wrap(owner: Any, name: str, wrapper: Callable[..., object]) -> None:
    """Have `wrapper` called instead of a function, with that as its first argument."""
    if (original := getattr(owner, name, None)) is None:
        raise ImportError(
            f"Assent's guards need {owner.__name__}.{name}, which this version does not have."
            " Upgrade assent-client, or go back to a version that has it"
        )

    @wraps(original)
    def wrapped(*arguments: object, **options: object) -> object:
        return wrapper(original, *arguments, **options)

    setattr(owner, name, wrapped)


@cache
def follow_threads() -> None:
    wrap(ThreadPoolExecutor, "submit", _submit)
    wrap(Future, "add_done_callback", _add_done_callback)
    wrap(threading.Thread, "start", _start)
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=_forget_call)


def _forget_call() -> None:
    """A forked worker never learns that the call has ended, and would refuse every later write."""
    for variable in _carried:
        variable.set(None)


def follow_tasks() -> None:
    with suppress(RuntimeError):
        loop_type: type = type(asyncio.get_running_loop())
        _follow_tasks_of(loop_type)


@cache
def _follow_tasks_of(loop_type: type) -> None:
    wrap(loop_type, "create_task", _create_task)


def _inherited() -> dict[ContextVar[Any], Any]:
    return {one: one.get() for one in _carried if one.get() is not None}


def _note(future: Any, job: object) -> None:
    if (work := handed_off.get()) is not None:
        work[future] = job
        future.add_done_callback(lambda done: work.pop(done, None))


def _submit(submit: Any, pool: object, function: Any, /, *arguments: Any, **options: Any) -> object:
    if not (values := _inherited()):
        return submit(pool, function, *arguments, **options)
    job = partial(function, *arguments, **options)
    # The pool may start a thread now, which later serves others too.
    with setting(dict.fromkeys(values)):
        future = submit(pool, setting(values)(lambda: job()))
    _note(future, job)
    return future


def _add_done_callback(add: Callable[..., None], future: object, fn: Any) -> None:
    if not _inherited():
        return add(future, fn)
    # All of them, because another call may complete the future.
    values = {one: one.get() for one in _carried}
    return add(future, setting(values)(lambda done: fn(done)))


def _start(start: Callable[..., None], thread: threading.Thread) -> None:
    if not (values := _inherited()):
        return start(thread)
    run, job = thread.run, list(vars(thread).values())
    if not any(map(_is_closure, job)):
        values[may_serve_others] = True
    ended: Future[None] = Future()

    def run_inheriting() -> None:
        try:
            with setting(values):
                run()
        finally:
            ended.set_result(None)

    vars(thread)["run"] = run_inheriting
    start(thread)
    return _note(ended, job)


def _create_task(create: Callable[..., Any], *arguments: Any, **options: Any) -> object:
    if not _inherited():
        return create(*arguments, **options)
    is_own = any(map(_is_closure, (*arguments, *options.values())))
    with setting({} if is_own else {may_serve_others: True}):
        task = create(*arguments, **options)
    if isinstance(task, asyncio.Task):
        _note(task, task.get_coro())
    return task


def holds(job: object, target: object) -> bool:
    """Whether its arguments or variables refer to `target`, also through a few other objects."""
    level, seen = [job], set[int]()
    for _ in range(_DEPTH_MAX):
        seen.update(map(id, level))
        parts = (part for part in chain.from_iterable(map(_parts_of, level)) if gc.is_tracked(part))
        level = list(islice((part for part in parts if id(part) not in seen), _BREADTH_MAX))
        if any(part is target for part in level):
            return True
    return False


def _parts_of(one: Any) -> Iterable[object]:
    # Not isinstance, which would run the code of a lazy proxy.
    kind = type(one)
    if issubclass(kind, _SHARED):
        return ()
    if kind is FunctionType:
        return (*(one.__closure__ or ()), *(one.__defaults__ or ()))
    return (
        inspect.getcoroutinelocals(one).values() if kind is CoroutineType else gc.get_referents(one)
    )
