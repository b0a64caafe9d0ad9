"""The start of a workflow, and its handle."""

import base64
import uuid
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing
from types import NoneType
from typing import Any, Generic, TypeVar, cast
from urllib.parse import quote

from . import _checks, _json, _start, _values
from ._attempt import is_repeatable, note_sent
from ._checks import Duration
from ._cluster import Cluster, ClusterError, public_errors
from ._errors import AssentError, OutcomeUnknownError, Reason, UsageError
from ._io import Deadline, SyncContext, pause, run_sync
from ._json import Object
from ._on_commit import LocalWork, checked_id
from ._options import WorkflowOptions, body_of
from ._records import State, error_in, state_in
from ._start import Start
from ._workflows import (
    Cancellation,
    Data,
    Input,
    Progress,
    Result,
    Signal,
    Workflow,
    WorkflowStatus,
    status_of,
)

S = TypeVar("S")

_START_WAIT = 30.0
_POLL, _POLL_MAX = 0.01, 2.0
_HELD_MIN = 1.0
_LONG_WAIT = 10.0
_ASSUMED_RUNNING: Object = {"status": State.PREPARED.value}
"""After a start, it saves the query that does not wait."""
_NO_DATA: Any = None


async def start(
    cluster: Cluster,
    workflow: Workflow[Any, Result, Progress],
    gid: str,
    value: object,
    workers: str,
    options: WorkflowOptions,
) -> "AsyncWorkflowHandle[Result, Progress]":
    body = start_body(cluster, workflow, gid, value, workers, options)
    note_sent(gid)
    try:
        state = state_in(await cluster.post("startWorkflow", body))
    except ClusterError as error:
        why = "it belongs to another transaction, or has another input"
        raise (error.as_taken(gid, why) if error.status == 409 else error).public() from None
    return AsyncWorkflowHandle(cluster, workflow, gid, was_started=not state.is_final)


async def signal_with_start(
    cluster: Cluster,
    workflow: Workflow[Any, Any, Any],
    gid: str,
    value: object,
    workers: str,
    options: WorkflowOptions,
    signal: Object,
) -> None:
    body = start_body(cluster, workflow, gid, value, workers, options)
    note_sent(gid)
    with public_errors():
        state_in(await cluster.post("signalWithStartWorkflow", body | {"signal": signal}))


def signal_fields(
    workflow: Workflow[Any, Any, Any], signal: Signal[Data], data: Data, signal_id: str | None
) -> Object:
    # The cluster rewrites a signal's numbers as doubles.
    value = _json.conformed(data, signal.data)
    text = _json.encode(value, only_doubles=True)
    _values.check(
        value, text, signal.data, f"the signal {signal.name}", _reader_of(workflow), given=data
    )
    if not signal.repeatable:
        _checks.require(signal_id is None, "only a repeatable signal has an id")
        return {"name": signal.name, "data": text}
    if signal_id is None and is_repeatable():
        raise UsageError(
            "in a handler, a repeatable signal needs a signal_id, or each retry would send"
            " it again. Use call.derive_gid(name). If an earlier version of the program ran this"
            " code without an id, its open calls must finish on that version first"
        )
    # The client's own retries must not send it twice.
    chosen = str(uuid.uuid4()) if signal_id is None else _checks.text(signal_id, "signal_id")
    note_sent(chosen)
    return {"name": f"{signal.name}#", "id": chosen, "data": text}


def start_body(
    cluster: Cluster,
    workflow: Workflow[Any, Any, Any],
    gid: str,
    value: object,
    workers: str,
    options: WorkflowOptions,
) -> Object:
    return _input_of(workflow, value) | _head_of(cluster, workflow, gid, workers, options)


async def on_commit(
    cluster: Cluster,
    workflow: Workflow[Input, Result, Progress],
    gid: str,
    local: LocalWork[S, Input],
    workers: str,
    check_back: str,
    options: WorkflowOptions,
) -> "AsyncWorkflowHandle[Result, Progress]":
    gid = checked_id(gid, options)
    head = _head_of(cluster, workflow, gid, workers, options)
    started = await _start.on_commit(
        cluster,
        gid,
        local,
        check_back=check_back,
        headers=options.get("headers", {}),
        route="startWorkflow",
        body_of_start=lambda value: head | _input_of(workflow, value),
    )
    return AsyncWorkflowHandle(cluster, workflow, gid, started)


def _head_of(
    cluster: Cluster,
    workflow: Workflow[Any, Any, Any],
    gid: str,
    workers: str,
    options: WorkflowOptions,
) -> Object:
    if workflow._is_defined_here and not workers.startswith("queue:"):
        raise UsageError("a workflow in Python needs a queue")
    body = body_of("workflow", gid, options, WorkflowOptions, cluster.receipts)
    return body | {"query_prepared": workers}


def _reader_of(workflow: Workflow[Any, Any, Any]) -> _values.Reader:
    return _values.Reader.FUNCTION if workflow._is_defined_here else _values.Reader.SERVICE


def input_text(workflow: Workflow[Any, Any, Any], value: object) -> str:
    given, value = value, _json.conformed(value, workflow.input)
    text = "" if workflow.input is NoneType else _json.encode(value)
    try:
        _values.check(
            value, text or "null", workflow.input, "input", _reader_of(workflow), given=given
        )
    except ValueError as error:
        raise ValueError(f"the input of {workflow.name} is invalid: {error}") from None
    return text


def _input_of(workflow: Workflow[Any, Any, Any], value: object) -> Object:
    data = base64.b64encode(input_text(workflow, value).encode()).decode()
    return {"custom_data": _json.encode({"data": data, "name": workflow.name})}


class AsyncWorkflowHandle(Generic[Result, Progress]):
    """Reaches one workflow. After a start on commit, each method first waits for that start."""

    def __init__(
        self,
        cluster: Cluster,
        workflow: Workflow[Any, Result, Progress],
        gid: str,
        start: Start | None = None,
        *,
        was_started: bool = False,
    ) -> None:
        self.gid = _checks.gid(gid)
        self.is_repeat = start is not None and start.is_repeat
        """Of a start on commit: an earlier call has committed, so this call's work has not run."""
        self._start, self._was_started = start, was_started
        self._cluster = cluster
        self._workflow = workflow
        self._query = f"queryWorkflow?gid={quote(gid, safe='')}"

    async def status(self) -> WorkflowStatus:
        try:
            view = await self._view()
        except ClusterError as error:
            if not error.code.startswith("ALREADY_"):
                raise self._of_read(error) from None
            return status_of(
                State.SUCCEEDED if error.code == "ALREADY_SUCCEEDED" else State.FAILED, {}
            )
        return status_of(state_in(view), view)

    async def result(self, *, wait: Duration = 30) -> Result:
        """Wait for the end, and return the result.

        Raises:
            RolledBackError: It has failed, and is undone.
            EffectsRemainError: It has failed, and steps of it stand.
            OutcomeUnknownError: It has not ended in time, and goes on.
        """
        view = await self._await(Deadline(_checks.seconds(wait, "wait")))
        self._raise_failure(view)
        text = view.get("result") or "null"
        return cast(
            Result, self._decode(text, self._workflow.result, "has succeeded, but its result")
        )

    async def progress(self) -> Progress | None:
        """Return the latest progress, or None before the first."""
        try:
            view = await self._view()
        except ClusterError as error:
            raise self._of_read(error) from None
        return self._progress_in(view) if _version_in(view) else None

    async def watch_progress(self, *, wait: Duration = 30) -> AsyncGenerator[Progress, None]:
        """Yield the current progress and its changes, until the end. Values may be skipped.

        It raises as `result` does. `wait` bounds the wait for each change.
        """
        version = 0
        while True:
            view = await self._await(Deadline(_checks.seconds(wait, "wait")), version)
            if _version_in(view) > version:
                version = _version_in(view)
                yield self._progress_in(view)
            if state_in(view).is_final:
                self._raise_failure(view)
                return

    async def signal(
        self, signal: Signal[Data], data: Data = _NO_DATA, *, signal_id: str | None = None
    ) -> None:
        """Send a signal, which may come before the workflow waits for it.

        One that arrives once can be sent again with the same data. Each call sends a repeatable
        one anew, unless it has the `signal_id` of an earlier call.
        """
        body = {"gid": self.gid, "workflow": self._workflow.name, "knows_generations": True}
        body |= signal_fields(self._workflow, signal, data, signal_id)
        await self._await_start(Deadline(_START_WAIT))
        with public_errors():
            state_in(await self._cluster.post("signalWorkflow", body))

    async def cancel(self, reason: str = "") -> Cancellation:
        """End the workflow. After a pivot, that waits until the workflow would pay again.

        `result` waits for the end. A workflow that has succeeded raises `RejectedError`.
        """
        return await self._cancel("abort", reason, trans_type="workflow")

    async def try_cancel(self, reason: str = "") -> Cancellation:
        """Cancel all or nothing: the workflow rolls back, or it runs on after a pivot.

        While a pivot is in doubt, the cluster keeps the request, and that outcome decides. A
        workflow that has succeeded gives `TOO_LATE`.
        """
        return await self._cancel("tryCancelWorkflow", reason)

    async def _cancel(self, route: str, reason: str, **fields: str) -> Cancellation:
        why = f"cancelled: {reason}" if reason else "cancelled"
        body = {"gid": self.gid, "rollback_reason": why, **fields}
        with public_errors():
            # The gid may belong to another workflow.
            await self._view()
            try:
                state = (await self._cluster.post(route, body)).get("cancellation")
            except ClusterError as error:
                if "current status 'succeed'" in error.message:
                    error.message = f"workflow {self.gid} has succeeded: {error.message}"
                raise
        if not state:
            return Cancellation.ACCEPTED
        return Cancellation.TOO_LATE if state == "too_late" else Cancellation.PENDING

    async def _await_start(self, deadline: Deadline) -> None:
        if self._start is not None:
            await self._start.wait(deadline)

    async def _view(self) -> Object:
        await self._await_start(Deadline(_START_WAIT))
        return self._checked(await self._cluster.get(self._query))

    def _checked(self, view: Object) -> Object:
        state_in(view)
        if (name := view.get("workflow")) != self._workflow.name:
            message = (
                f"the gid {self.gid} belongs to the workflow {name}, not {self._workflow.name}"
            )
            raise ClusterError(message, Reason.WRONG_STATE, False, 200, "OTHER_WORKFLOW", True)
        return view

    async def _await(self, deadline: Deadline, version: int | None = None) -> Object:
        """Wait for the end, or for progress after `version`."""
        route = f"{self._query}&wait=true" + (
            "" if version is None else f"&progress_after={version}"
        )
        view, interval = None, 0.0
        await self._await_start(deadline)
        try:
            if self._was_started and version is None and deadline.left > _LONG_WAIT:
                view = _ASSUMED_RUNNING
            else:
                # This request does not wait, so that even a short wait finds an ended workflow.
                view = await self._view()
            while not state_in(view).is_final and (version is None or _version_in(view) <= version):
                if not await pause(
                    self._cluster.io, min(interval, deadline.left / 2), within=deadline.left
                ):
                    raise self._late(view)
                held = Deadline(_HELD_MIN)
                view = self._checked(await self._cluster.poll(route, self._query, deadline))
                # An overloaded node holds no poll.
                interval = min(_POLL_MAX, max(_POLL, 2 * interval)) if held.left else 0
        except ClusterError as error:
            is_read = view is not None and view is not _ASSUMED_RUNNING
            if is_read and error.reason is Reason.UNAVAILABLE and not deadline.left:
                raise self._late(view or {}) from None
            raise self._of_read(error, was_found=view is not None or bool(version)) from None
        return view

    def _late(self, view: Object) -> OutcomeUnknownError:
        why = view.get("error") or (
            view.get("waiting_for") and f"it waits for {view['waiting_for']}"
        )
        return OutcomeUnknownError(
            f"workflow {self.gid} has not ended yet" + f": {why}" * bool(why)
        )

    def _of_read(self, error: ClusterError, *, was_found: bool = False) -> AssentError:
        """A failed read must not be taken for a workflow that has done nothing."""
        # A workflow that has started on commit has run, even if the cluster has forgotten it.
        has_run = was_found or self._start is not None
        is_absent = not has_run and (error.reason is Reason.NOT_FOUND or error.is_taken)
        return error.with_unknown(not is_absent and error.code != "ALREADY_ROLLED_BACK").public()

    def _raise_failure(self, view: Object) -> None:
        if state_in(view) is State.FAILED:
            raise error_in(self.gid, view)

    def _progress_in(self, view: Object) -> Progress:
        text = view["progress"].get("data") or "null"
        return cast(Progress, self._decode(text, self._workflow.progress, "has progress that"))

    def _decode(self, text: str, annotation: object, what: str) -> object:
        try:
            return _json.decode(text, annotation)
        except ValueError as error:
            raise UsageError(f"workflow {self.gid} {what} cannot be read: {error}") from None


def _version_in(view: Object) -> int:
    return int(view.get("progress", {}).get("version", 0))


class WorkflowHandle(Generic[Result, Progress]):
    """Is `AsyncWorkflowHandle` with blocking calls. It is thread-safe."""

    def __init__(self, inner: AsyncWorkflowHandle[Result, Progress]) -> None:
        self.gid = inner.gid
        self.is_repeat = inner.is_repeat
        self._inner = inner

    def status(self) -> WorkflowStatus:
        return run_sync(self._inner.status())

    def result(self, *, wait: Duration = 30) -> Result:
        return run_sync(self._inner.result(wait=wait))

    def progress(self) -> Progress | None:
        return run_sync(self._inner.progress())

    def watch_progress(self, *, wait: Duration = 30) -> Iterator[Progress]:
        with SyncContext(aclosing(self._inner.watch_progress(wait=wait))) as changes:
            while True:
                try:
                    yield run_sync(changes.__anext__())
                except StopAsyncIteration:
                    return

    def signal(
        self, signal: Signal[Data], data: Data = _NO_DATA, *, signal_id: str | None = None
    ) -> None:
        run_sync(self._inner.signal(signal, data, signal_id=signal_id))

    def cancel(self, reason: str = "") -> Cancellation:
        return run_sync(self._inner.cancel(reason))

    def try_cancel(self, reason: str = "") -> Cancellation:
        return run_sync(self._inner.try_cancel(reason))
