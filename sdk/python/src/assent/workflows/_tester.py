"""Runs a worker's workflows in a test, on a node that skips time."""

from __future__ import annotations

import asyncio
import uuid
import warnings
from collections.abc import Callable
from contextlib import ExitStack
from copy import copy
from typing import Any, TypeVar

import httpx
from typing_extensions import Self, Unpack

from .. import _checks, _values
from .._attempt import Attempt
from .._checks import Duration
from .._client import AsyncClient, Client
from .._declared import declared
from .._errors import UsageError
from .._handle import AsyncWorkflowHandle, WorkflowHandle
from .._json import Object
from .._node import Node
from .._options import WorkflowOptions
from .._reading import KEY_REMEDY
from .._receipts import NO_RECEIPT_FIXES
from .._workflows import Workflow, WorkflowStatus
from ._attempts import StepAttempt
from ._code import CodeStep
from ._execution import Execution
from ._faults import Faults
from ._host import Observer
from ._worker import Worker

Input = TypeVar("Input")
Result = TypeVar("Result")

_YEAR = 365 * 86_400
_TIMEOUT = 60
_SKIPS_MAX = 1_000
_ATTEMPTS_MAX = 25
_RETENTION = f"--retention.finishedMs={10 * _YEAR * 1000}"
"""A skip may pass the end of a workflow, whose result the test still needs."""


class _Checks(Observer):
    replays_steps = True

    def __init__(self) -> None:
        self.problems: list[BaseException] = []
        self.step_errors: dict[str, BaseException] = {}
        self.notes: dict[str, bool] = {}
        """The warnings about values, and whether the test has got each."""
        self.faults = Faults()
        self.endpoint = ""
        self.crash: Callable[[str], None] = lambda _: None

    def note(self, message: str) -> None:
        self.notes.setdefault(message, False)

    def check_type(self, what: str, annotation: Any) -> None:
        if pair := declared(annotation).ambiguity():
            advice = "Give each class a field with its own Literal, or declare only one of them"
            self.problems.append(AssertionError(f"in {what}, JSON cannot tell {pair}. {advice}"))
        if key := declared(annotation).unreadable_key():
            problem = f"in {what}, {key} cannot come back as a key. {KEY_REMEDY}"
            self.problems.append(AssertionError(problem))

    def on_attempt_end(self, attempt: StepAttempt, event: Object) -> Object:
        fault = None if event["type"] == "attempt" else self.faults.take(attempt)
        if fault == "crash":
            self.crash(attempt.gid)
        if fault:
            return attempt.unknown("got no answer: the test has lost it", "connection_lost", "sent")
        return event

    def new_context(self, headers: dict[str, str]) -> Attempt:
        return _CheckedAttempt(self, headers)

    def on_step_error(self, gid: str, error: BaseException) -> None:
        self.step_errors[gid] = error
        if isinstance(error, UsageError):
            self.problems.append(error)

    def on_stuck(self, gid: str, error: BaseException) -> None:
        self.problems.append(error)

    def on_return(self, execution: Execution) -> None:
        for task in execution.tasks.values():
            promise = task.promise
            if task.op == "wait" and task.result_type is not None:
                self.check_type(f"the type of {task.name}", task.result_type)
            if task.op != "cleanup" and not (promise.is_awaited or promise.is_seen):
                self.problems.append(AssertionError(f"the function never awaits {task.name}"))


class _CheckedAttempt(Attempt):
    def __init__(self, checks: _Checks, headers: dict[str, str]) -> None:
        super().__init__(headers, endpoint=checks.endpoint)
        self._checks = checks

    def on_swallowed_refusal(self, message: str) -> None:
        self._checks.problems.append(AssertionError(message))

    def on_step_result(self, name: str, change: Exception | None, annotation: object) -> None:
        if change:
            self._checks.problems.append(AssertionError(str(change)))
        self._checks.check_type(f"the result of {name}", annotation)


class _BaseTester:
    def __init__(self, worker: Worker, node: Node | None = None) -> None:
        self._original, self._given_node = worker, node
        self._checks = _Checks()
        self._stack = ExitStack()

    def _open(self, loop: asyncio.AbstractEventLoop | None) -> None:
        for name, definition in self._original._workflows.items():
            self._checks.check_type(f"the input of {name}", definition.input)
            self._checks.check_type(f"the result of {name}", definition.result)
        self._raise_problem()
        with ExitStack() as stack:
            stack.enter_context(_values.watching(self._checks.note))
            self.node = self._given_node or stack.enter_context(Node(_RETENTION))
            client = self._original._client
            http = client._given_http[0]
            self._blocking = stack.enter_context(
                Client(
                    self.node.url,
                    without_receipts=client._cluster.receipts.without_receipts,
                    http=http if isinstance(http, httpx.Client) else None,
                    cluster_http=stack.enter_context(httpx.Client()),
                )
            )
            self._blocking._participants = client._participants
            self._checks.endpoint = self._blocking._cluster.endpoint
            worker = copy(self._original)
            worker._client, worker._observer, worker._started = self._blocking, self._checks, None
            # A test must not charge a real card, whatever its environment has.
            worker._credentials = {
                prefix: one for prefix, one in worker._credentials.items() if prefix[:5] == "http:"
            }
            stack.callback(worker._stop)
            consumer = worker._start(loop)
            self._checks.crash = consumer.halt
            for poller in consumer.pollers:
                if not poller.is_connected.wait(_TIMEOUT):
                    raise AssertionError(f"the worker cannot reach the node:\n{self.node.log}")
            self._stack = stack.pop_all()

    def _close(self, error_type: object, error: Any, traceback: Any) -> None:
        self._stack.__exit__(type(error) if error else None, error, traceback)
        if error_type is None:
            self._raise_problem()
            self._checks.faults.check_used()

    def lose_response(
        self, step: CodeStep[Any, Any] | str, *, times: int = 1, compensation: bool = False
    ) -> None:
        """Let the step or call run, and drop its outcome, so that the workflow must retry it.

        Args:
            step: A step, or the name of a step or call. `name:item` selects one item.
            compensation: It strikes the step's compensation in code instead, or a cleanup.
        """
        self._checks.faults.add("lost response", step, times, compensation)

    def crash_after(
        self, step: CodeStep[Any, Any] | str, *, times: int = 1, compensation: bool = False
    ) -> None:
        """Let the step or call run, and drop the workflow before anything more is recorded.

        The workflow is replayed when its lease has ended, which takes up to 15 s of real time.
        The arguments are as in `lose_response`.
        """
        self._checks.faults.add("crash", step, times, compensation)

    def _raise_problem(self) -> None:
        # Only the test's own thread shows a warning, or fails by it.
        for message, is_given in self._checks.notes.copy().items():
            if not is_given:
                self._checks.notes[message] = True
                warnings.warn(message, _values.ValueWarning, stacklevel=4)
        problems, self._checks.problems = self._checks.problems, []
        if problems:
            raise problems[0]

    def _skip(self, seconds: float) -> None:
        try:
            self.node._skip_ms(round(seconds * 1000))
        finally:
            self._raise_problem()

    def _start(
        self,
        workflow: Workflow[Any, Any, Any],
        value: object,
        gid: str | None,
        options: WorkflowOptions,
    ) -> str:
        gid = f"test-{uuid.uuid4()}" if gid is None else gid
        self._blocking.start_workflow(workflow, gid, value, queue=self._original.queue, **options)
        self._skip(0)
        return gid

    def _finish(self, workflow: Workflow[Any, Any, Any], gid: str) -> None:
        handle, skipped, blind = self._blocking.workflow(workflow, gid), 0.0, 1.0
        self._skip(0)
        for _ in range(_SKIPS_MAX):
            status = handle.status()
            if status.state.is_final:
                return
            self._check_retries(gid, status)
            times = [one.until.timestamp() for one in status.pending if one.until]
            # The status has no time for the workflow's own timeout.
            seconds = max(0.001, min(times) - self.node._now()) if times else (blind := 2 * blind)
            if (skipped := skipped + seconds) > 10 * _YEAR:
                break
            self._skip(seconds)
        raise AssertionError(
            f"{gid} does not end, and waits for {status.waiting_for}. {status.error}"
        )

    def _check_retries(self, gid: str, status: WorkflowStatus) -> None:
        if "without the required receipt" in status.error and "answered 2" in status.error:
            raise AssertionError(f"{status.error}. {NO_RECEIPT_FIXES}")
        for one in status.pending:
            if one.attempts >= _ATTEMPTS_MAX:
                why = f"{one.name} of {gid} has had {one.attempts} attempts: {one.error}"
                raise AssertionError(why) from self._checks.step_errors.get(gid)


class WorkflowTester(_BaseTester):
    """Runs a copy of a worker against a node of its own, whose time it skips.

    The function begins again after every step, so nondeterminism raises in the test, as does any
    error that would leave a workflow stuck. Steps and calls are real, but each client that a step
    uses reaches the tester's node. The copy has no credentials for `https:` URLs, so point each
    provider at a mock.

    Args:
        node: A node that is already running, as for an application whose routes start workflows.
            It retries what earlier tests have left unfinished, which slows a long skip down.
    """

    def __enter__(self) -> Self:
        self._open(None)
        self.client = self._blocking
        """A client of the node."""
        return self

    def __exit__(self, *failure: Any) -> None:
        self._close(*failure)

    def start(
        self,
        workflow: Workflow[Input, Result, Any],
        value: Input,
        *,
        gid: str | None = None,
        **options: Unpack[WorkflowOptions],
    ) -> WorkflowHandle[Result, Any]:
        """Start the workflow, and return once it has ended, or waits for a signal or a time."""
        return self.client.workflow(workflow, self._start(workflow, value, gid, options))

    def result(self, handle: WorkflowHandle[Result, Any]) -> Result:
        """Skip time until the workflow ends, so a wait without its signal times out."""
        self._finish(handle._inner._workflow, handle.gid)
        return handle.result()

    def skip_time(self, duration: Duration = 0) -> None:
        """Return when all that falls due has run. With 0 it only waits, as after a signal."""
        self._skip(_checks.seconds(duration, "duration") if duration else 0)


class AsyncWorkflowTester(_BaseTester):
    """Is `WorkflowTester` for an async test, on whose loop the `async def` steps then run."""

    async def __aenter__(self) -> Self:
        await asyncio.to_thread(self._open, asyncio.get_running_loop())
        listed = self._blocking._cluster.receipts.without_receipts
        self.client = AsyncClient(self.node.url, without_receipts=listed)
        return self

    async def __aexit__(self, *failure: Any) -> None:
        await self.client.aclose()
        await asyncio.to_thread(self._close, *failure)

    async def start(
        self,
        workflow: Workflow[Input, Result, Any],
        value: Input,
        *,
        gid: str | None = None,
        **options: Unpack[WorkflowOptions],
    ) -> AsyncWorkflowHandle[Result, Any]:
        """See `WorkflowTester.start`."""
        gid = await asyncio.to_thread(self._start, workflow, value, gid, options)
        return self.client.workflow(workflow, gid)

    async def result(self, handle: AsyncWorkflowHandle[Result, Any]) -> Result:
        """See `WorkflowTester.result`."""
        await asyncio.to_thread(self._finish, handle._workflow, handle.gid)
        return await handle.result()

    async def skip_time(self, duration: Duration = 0) -> None:
        """See `WorkflowTester.skip_time`."""
        seconds = _checks.seconds(duration, "duration") if duration else 0
        await asyncio.to_thread(self._skip, seconds)
