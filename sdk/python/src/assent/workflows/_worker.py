"""The worker, and the ways to run it."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, nullcontext
from typing import TYPE_CHECKING, Any, cast

import httpx
from typing_extensions import Self

from .. import _checks
from .._barrier import BaseBarrier
from .._checks import Duration
from .._cluster import Cluster, public_errors
from .._errors import UsageError
from .._http_clients import HttpClients, settings
from .._io import BlockingIo
from . import _replay
from ._consumer import Consumer
from ._definition import Definition
from ._executor import Executor, Slots
from ._host import Host, Observer
from ._services import Credentials, Services, checked_credentials
from ._suspended import SuspendedFunctions

if TYPE_CHECKING:
    from .._client import AsyncClient, Client

_WORKFLOWS_MAX, _BARRIERS_MAX, _CONCURRENCY_MAX = 998, 100, 1_000


class Worker:
    """Polls a queue, and runs its workflows. It needs no listening port.

    Run it with `async with` in a lifespan, with `with`, or with `run()` as a program of its own.
    `def` steps run in threads. `async def` steps run on the loop of the `async with`, or else on a
    loop of the worker's own. At the end of the block, the worker lets running steps finish, and
    hands its workflows to other workers.

    Args:
        client: Gives the worker its endpoints, token and `without_receipts`.
        queue: The name that starts give. Any number of workers may poll it.
        barriers: Those whose check-backs come through the queue.
        credentials: For each URL prefix, the headers or the `httpx.Auth` of the worker's calls.
            They are never stored, so the cluster needs its own for compensations.
        concurrency: How many workflows, and how many steps, run at once. Waiting ones do not count.
        shutdown_timeout: How long running steps get to finish. Kubernetes and gunicorn by default
            kill a process 30 s after their SIGTERM.
    """

    def __init__(
        self,
        client: Client | AsyncClient,
        *,
        queue: str,
        workflows: Sequence[Definition[Any, Any]] = (),
        barriers: Sequence[BaseBarrier[Any]] = (),
        credentials: Credentials | None = None,
        concurrency: int = 32,
        shutdown_timeout: Duration = 25,
    ) -> None:
        if any(isinstance(one, httpx.AsyncClient) for one in client._given_http):
            raise UsageError(
                "a worker sends its requests from threads, so it cannot use an httpx.AsyncClient."
                " Give it a Client whose http is an httpx.Client with the same settings"
            )
        _checks.workers(queue, None)
        if not all(isinstance(one, Definition) for one in workflows):
            raise TypeError("a worker's workflows are functions with @workflow(…)")
        self.queue = queue
        self._client = client
        self._workflows = {one.name: one for one in workflows}
        self._barriers = tuple(barriers)
        self._credentials = checked_credentials(credentials or {})
        self._concurrency = concurrency
        self._shutdown_seconds = _checks.seconds(shutdown_timeout, "shutdown_timeout")
        self._observer = Observer()
        self._started: tuple[int, ExitStack] | None = None
        _checks.require(len(self._workflows) == len(workflows), "two workflows have one name")
        _checks.require(workflows or barriers, "a worker needs workflows or barriers")
        _checks.require(
            len(workflows) <= _WORKFLOWS_MAX and len(barriers) <= _BARRIERS_MAX,
            f"a worker has at most {_WORKFLOWS_MAX} workflows and {_BARRIERS_MAX} barriers",
        )
        _checks.require(
            type(concurrency) is int and 1 <= concurrency <= _CONCURRENCY_MAX,
            f"concurrency is an integer from 1 to {_CONCURRENCY_MAX}",
        )

    def run(self) -> None:
        """Work until SIGTERM or Ctrl-C. Call it from the main thread."""
        before = signal.signal(signal.SIGTERM, signal.default_int_handler)
        try:
            with self:
                try:
                    # On Windows, a wait without a timeout ignores Ctrl-C.
                    while not threading.Event().wait(1):
                        pass
                except KeyboardInterrupt:
                    # A supervisor may signal both the process and its group.
                    signal.signal(signal.SIGTERM, signal.SIG_IGN)
        finally:
            signal.signal(signal.SIGTERM, before or signal.SIG_DFL)

    def check_replay(self, gids: Sequence[str] | None = None) -> int:
        """Replay the running workflows against this code, before a deploy. No step runs.

        It returns how many it has replayed. Without `gids`, it lists the workflows of all queues
        that have one of this worker's names, which needs a token that may list transactions.

        Raises:
            ReplayError: A workflow would get stuck or be rolled back, or needs a removed patch.
        """
        _checks.require(not isinstance(gids, str), "gids is a list")
        with self._connected() as (cluster, _), public_errors():
            return _replay.check(cluster, self._workflows, gids)

    def __enter__(self) -> Self:
        self._start(None)
        return self

    def __exit__(self, *_: object) -> None:
        self._stop()

    async def __aenter__(self) -> Self:
        self._start(asyncio.get_running_loop())
        return self

    async def __aexit__(self, *_: object) -> None:
        # The loop must go on, because steps that finish may run on it.
        await asyncio.to_thread(self._stop)

    @contextmanager
    def _connected(self) -> Iterator[tuple[Cluster, httpx.Client]]:
        """The worker has pools of its own, because its client may be async, or get closed."""
        http, cluster_http = cast("tuple[httpx.Client | None, ...]", self._client._given_http)
        with (
            nullcontext(http) if http else httpx.Client(**settings()) as services,
            closing(HttpClients(cluster_http or http, is_to_nodes=True)) as nodes,
        ):
            io = BlockingIo(nodes)
            yield self._client._cluster.through(io), services

    def _start(self, loop: asyncio.AbstractEventLoop | None) -> Consumer:
        # A fork's child has none of its parent's threads, and may start its own.
        if self._started and self._started[0] == os.getpid():
            raise UsageError("this worker is already running")
        with ExitStack() as stack:
            cluster, http = stack.enter_context(self._connected())
            executor = Executor(loop)
            host = Host(
                cluster=cluster,
                services=Services(http, self._client._participants.signer, self._credentials),
                executor=executor,
                slots=Slots(self._concurrency),
                suspended=SuspendedFunctions(executor.threads),
                observer=self._observer,
                workflow_names=frozenset(self._workflows),
            )
            stack.callback(executor.close)
            stack.callback(host.suspended.close)
            consumer = Consumer(
                host, self.queue, self._workflows, self._barriers, self._concurrency
            )
            stack.callback(consumer.stop, self._shutdown_seconds)
            consumer.start()
            self._started = os.getpid(), stack.pop_all()
        return consumer

    def _stop(self) -> None:
        started, self._started = self._started, None
        if started and started[0] == os.getpid():
            started[1].close()
