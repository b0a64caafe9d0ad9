"""Follows the work that a handler hands to threads and tasks.

Python copies a context into a task, but not into a thread or an executor's job. It has no event
for the start of any of them, so the methods that start them are wrapped.
"""

import asyncio
import gc
import inspect
import multiprocessing.queues
import os
import queue
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from contextvars import Context, ContextVar
from dataclasses import dataclass, field
from functools import cache, partial, wraps
from itertools import chain, islice
from types import CoroutineType, FrameType, FunctionType, ModuleType
from typing import Any

from ._io import Deadline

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


@dataclass
class Origin:
    """A call's own code, or one thread, task or job that this has started, with all it starts."""

    is_own_code: bool = False
    """The call is still running it."""
    refused_until: Deadline | None = None
    pid: int = field(default_factory=os.getpid)


handed_off: ContextVar[Work | None] = carried("handed_off")
origin: ContextVar[Origin | None] = carried("origin")
is_worker: ContextVar[bool | None] = carried("is_worker")
"""This work has waited for a job from a queue, so it serves other callers too."""


@contextmanager
def as_own_code() -> Iterator[None]:
    _follow_tasks()
    own = Origin(is_own_code=True)
    try:
        with setting({origin: own, is_worker: None}):
            yield
    finally:
        own.is_own_code = False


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
    # The methods of a type in C cannot be replaced.
    vars(queue)["SimpleQueue"] = type("SimpleQueue", (queue.SimpleQueue,), {})
    for kind in (queue.Queue, queue.SimpleQueue, asyncio.Queue):
        wrap(kind, "get", _get)
    # It must run in its caller's task, also in wait_for, and still pass for a coroutine function.
    vars(asyncio.Queue.get)["_is_coroutine"] = getattr(asyncio.coroutines, "_is_coroutine", None)
    getattr(inspect, "markcoroutinefunction", id)(asyncio.Queue.get)
    for shared in (multiprocessing.queues.Queue, multiprocessing.queues.SimpleQueue):
        wrap(shared, "get", _get_in_process)


def _get(get: Callable[..., object], jobs: object, *arguments: Any, **options: Any) -> object:
    if (started := origin.get()) and not started.is_own_code and not is_worker.get():
        waits = arguments[0] if arguments else options.get("block", True)
        # A stack is how redis, asyncpg and urllib3 pool their connections.
        is_worker.set(waits and not isinstance(jobs, queue.LifoQueue | asyncio.LifoQueue))
    return get(jobs, *arguments, **options)


def _get_in_process(get: Callable[..., object], *arguments: Any, **options: Any) -> object:
    """A forked worker never learns that the call has ended, and would refuse every later write."""
    if (started := origin.get()) and started.pid != os.getpid():
        for variable in _carried:
            variable.set(None)
    return get(*arguments, **options)


def _follow_tasks() -> None:
    with suppress(RuntimeError):
        loop_type: type = type(asyncio.get_running_loop())
        _follow_tasks_of(loop_type)


@cache
def _follow_tasks_of(loop_type: type) -> None:
    wrap(loop_type, "create_task", _create_task)


def _inherited() -> dict[ContextVar[Any], Any]:
    values = {one: one.get() for one in _carried if one.get() is not None}
    if (started := origin.get()) and started.is_own_code:
        values[origin] = Origin()
    return values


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
    if not (values := _inherited()):
        return add(future, fn)
    # All of them, because another call may complete the future.
    values = dict.fromkeys(_carried) | values
    return add(future, setting(values)(lambda done: fn(done)))


def _start(start: Callable[..., None], thread: threading.Thread) -> None:
    if not (values := _inherited()):
        return start(thread)
    run, job = thread.run, list(vars(thread).values())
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
    if not (values := _inherited()):
        return create(*arguments, **options)
    with setting(values):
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
