"""The clients' methods that send a message, or start a transaction, with a local commit."""

import inspect
from collections.abc import Awaitable, Callable, Sequence
from typing import TypeVar

from typing_extensions import Unpack

from . import _checks, _handle, _message, _saga
from ._barrier import AsyncBaseBarrier, SyncBaseBarrier
from ._cluster import Cluster
from ._errors import UsageError
from ._handle import AsyncWorkflowHandle, WorkflowHandle
from ._io import run_sync
from ._on_commit import LocalWork
from ._options import MessageOptions, SagaOptions, WorkflowOptions
from ._saga import AsyncSagaHandle, SagaHandle
from ._steps import Step
from ._workflows import Input, Progress, Result, Workflow

S = TypeVar("S")
T = TypeVar("T")


def _blocking(
    barrier: SyncBaseBarrier[S], session: object, work: Callable[[S], T]
) -> LocalWork[S, T]:
    if not isinstance(barrier, SyncBaseBarrier):
        raise TypeError("a Client needs a Barrier. For an AsyncBarrier, use an AsyncClient")

    async def run(own: S) -> T:
        if inspect.isawaitable(content := work(own)):
            raise UsageError("a Client cannot await its work. Use an AsyncClient")
        return content

    return LocalWork(barrier._core, session, run)


def _async(
    barrier: AsyncBaseBarrier[S], session: object, work: Callable[[S], Awaitable[T]]
) -> LocalWork[S, T]:
    if not isinstance(barrier, AsyncBaseBarrier):
        raise TypeError("an AsyncClient needs an AsyncBarrier. For a Barrier, use a Client")
    return LocalWork(barrier._core, session, work)


class OnCommit:
    _cluster: Cluster

    def send_on_commit(
        self,
        message_id: str,
        work: Callable[[S], Sequence[Step]],
        *,
        barrier: SyncBaseBarrier[S],
        queue: str | None = None,
        check_back: str | None = None,
        session: object = None,
        **options: Unpack[MessageOptions],
    ) -> bool:
        """Run `work` in a transaction, and send the steps that it returns if that commits.

        At most one transaction commits with an id. After that commit, a retry returns False without
        running `work`. After any exception, a retry with the same id is safe, with any steps.

        `work` gets the session, which is None in Django. The cluster's check-back goes through
        the `queue` of a worker that has this barrier, or to the URL `check_back`, at which this
        service serves check-backs from the same barrier. With the request's SQLAlchemy `session`,
        the call continues that session's transaction, and ends it. In a handler, the call joins the
        handler's transaction, and the message is sent after the handler's commit.

        Raises:
            RejectedError: The cluster has not accepted the message, so nothing has committed.
            OutcomeUnknownError: The transaction may have committed. A retry tells.
        """
        local = _blocking(barrier, session, work)
        check_back = _checks.check_back(check_back, queue)
        return run_sync(_message.on_commit(self._cluster, message_id, local, check_back, options))

    def start_saga_on_commit(
        self,
        gid: str,
        work: Callable[[S], Sequence[Step]],
        *,
        barrier: SyncBaseBarrier[S],
        queue: str | None = None,
        check_back: str | None = None,
        session: object = None,
        **options: Unpack[SagaOptions],
    ) -> SagaHandle:
        """Is `send_on_commit` for a saga, whose steps `work` returns.

        Raises:
            GidTakenError: Another transaction has the gid, so nothing has committed.
        """
        local = _blocking(barrier, session, work)
        check_back = _checks.check_back(check_back, queue)
        return SagaHandle(run_sync(_saga.on_commit(self._cluster, gid, local, check_back, options)))

    def start_workflow_on_commit(
        self,
        workflow: Workflow[Input, Result, Progress],
        gid: str,
        work: Callable[[S], Input],
        *,
        queue: str | None = None,
        callback: str | None = None,
        barrier: SyncBaseBarrier[S],
        check_back: str | None = None,
        session: object = None,
        **options: Unpack[WorkflowOptions],
    ) -> WorkflowHandle[Result, Progress]:
        """Is `start_saga_on_commit` for a workflow, whose input `work` returns."""
        local = _blocking(barrier, session, work)
        check_back = _checks.check_back(check_back, queue)
        workers = _checks.workers(queue, callback)
        start = _handle.on_commit(self._cluster, workflow, gid, local, workers, check_back, options)
        return WorkflowHandle(run_sync(start))


class AsyncOnCommit:
    _cluster: Cluster

    async def send_on_commit(
        self,
        message_id: str,
        work: Callable[[S], Awaitable[Sequence[Step]]],
        *,
        barrier: AsyncBaseBarrier[S],
        queue: str | None = None,
        check_back: str | None = None,
        session: object = None,
        **options: Unpack[MessageOptions],
    ) -> bool:
        """See `Client.send_on_commit`."""
        local = _async(barrier, session, work)
        check_back = _checks.check_back(check_back, queue)
        return await _message.on_commit(self._cluster, message_id, local, check_back, options)

    async def start_saga_on_commit(
        self,
        gid: str,
        work: Callable[[S], Awaitable[Sequence[Step]]],
        *,
        barrier: AsyncBaseBarrier[S],
        queue: str | None = None,
        check_back: str | None = None,
        session: object = None,
        **options: Unpack[SagaOptions],
    ) -> AsyncSagaHandle:
        """See `Client.start_saga_on_commit`."""
        local = _async(barrier, session, work)
        check_back = _checks.check_back(check_back, queue)
        return await _saga.on_commit(self._cluster, gid, local, check_back, options)

    async def start_workflow_on_commit(
        self,
        workflow: Workflow[Input, Result, Progress],
        gid: str,
        work: Callable[[S], Awaitable[Input]],
        *,
        queue: str | None = None,
        callback: str | None = None,
        barrier: AsyncBaseBarrier[S],
        check_back: str | None = None,
        session: object = None,
        **options: Unpack[WorkflowOptions],
    ) -> AsyncWorkflowHandle[Result, Progress]:
        """See `Client.start_workflow_on_commit`."""
        local = _async(barrier, session, work)
        check_back = _checks.check_back(check_back, queue)
        workers = _checks.workers(queue, callback)
        return await _handle.on_commit(
            self._cluster, workflow, gid, local, workers, check_back, options
        )
