"""The blocking and the asyncio client."""

import re
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from os import PathLike
from pathlib import Path
from typing import Any, TypedDict, TypeVar

import httpx
from typing_extensions import Self, Unpack

from . import _checks, _coordinator, _handle, _listing, _message, _saga, _schedules, _tcc
from ._barrier import AsyncBaseBarrier, SyncBaseBarrier
from ._checks import Duration
from ._client_on_commit import AsyncOnCommit, OnCommit
from ._cluster import API, Cluster, public_errors
from ._handle import AsyncWorkflowHandle, WorkflowHandle
from ._http_clients import AsyncHttpClients, HttpClients
from ._io import AsyncIo, BlockingIo, Io, SyncContext, run_sync
from ._keys import Keys, Reloading
from ._listing import WorkflowSummary
from ._options import MessageOptions, SagaOptions, TccOptions, WorkflowOptions
from ._prune import PruneOptions, PruneResult, prune
from ._receipts import ReceiptRule
from ._records import State, Transaction
from ._schedules import Overlap, ScheduleOptions
from ._signatures import Signer
from ._steps import Step
from ._tcc import AsyncTcc, Participants, Tcc
from ._webhooks import Forwarder, Headers, Provider
from ._workflows import Data, Input, Progress, Result, Signal, Workflow

S = TypeVar("S")


class ClientOptions(TypedDict, total=False):
    token: str | None
    """The bearer token, which goes only to the nodes."""
    token_file: str | PathLike[str] | None
    """A file with the token. It is read again when it changes."""
    signing_keys: Keys | None
    """This program's keys from `assent signing-key`, which sign its own calls."""
    without_receipts: Sequence[str]
    """The URL prefixes of the services that have no SDK of Assent, and so send no receipts."""
    attempt_timeout: Duration
    """Bounds a request to one node. Default: 12 s."""
    total_timeout: Duration
    """Bounds a request to the cluster, with its retries. Default: 30 s."""
    try_timeout: Duration
    """Bounds a TCC try. Default: 10 s."""


class _BaseClient:
    _given_http: tuple[object, object]
    """The application's HTTP clients, for services and for the nodes."""

    def __init__(
        self,
        endpoints: str | Sequence[str],
        io: Io,
        cluster_io: Io,
        options: ClientOptions,
    ) -> None:
        if unknown := options.keys() - ClientOptions.__annotations__.keys():
            raise TypeError(f"a client has no option {min(unknown)!r}")
        urls = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        _checks.require(urls, "a client needs the URL of a node")
        self._cluster = Cluster(
            cluster_io,
            [_api_of(url.strip()) for url in urls],
            _token_of(options),
            attempt_timeout=_checks.seconds(options.get("attempt_timeout", 12), "attempt_timeout"),
            total_timeout=_checks.seconds(options.get("total_timeout", 30), "total_timeout"),
            receipts=ReceiptRule.of(options.get("without_receipts", ())),
        )
        keys = options.get("signing_keys")
        timeout = _checks.seconds(options.get("try_timeout", 10), "try_timeout")
        self._participants = Participants(io, Signer(keys) if keys else None, timeout)
        self._webhooks = Forwarder(self._cluster, io)

    async def _query(self, gid: str) -> Transaction | None:
        with public_errors():
            record = await _coordinator.query(self._cluster, _checks.gid(gid))
        return record.public() if record else None


def _api_of(endpoint: str) -> str:
    url = _checks.url(endpoint, "an endpoint")
    _checks.require(not url.query, "an endpoint must have no query")
    return str(url).rstrip("/").removesuffix(API) + API


def _token_of(options: ClientOptions) -> Callable[[], str] | None:
    def checked(token: str) -> str:
        _checks.require(re.fullmatch("[!-~]+", token), "a token must be ASCII text without spaces")
        return token

    token, file = options.get("token"), options.get("token_file")
    if file is not None:
        _checks.require(token is None, "a client takes either token or token_file")
        path = Path(file)
        return Reloading(f"the token in {path}", lambda: checked(path.read_text().strip())).get
    if token is not None:
        value = checked(token)
        return lambda: value
    return None


class Client(_BaseClient, OnCommit):
    """Reaches a cluster, and fails over between its nodes. Threads and forks can share one.

    The gid of a transaction is its idempotency key. Derive it from your own data, such as the id
    of an order, so that a retry after a crash has the same.

    Args:
        endpoints: The URLs of the nodes, ideally of all, as a list or separated by commas.
        http: Replaces the HTTP client, as for a proxy. It is yours to close, and to create
            anew for each process and event loop.
        cluster_http: Replaces it only for the nodes, so that no service sees its certificate.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str],
        *,
        http: httpx.Client | None = None,
        cluster_http: httpx.Client | None = None,
        **options: Unpack[ClientOptions],
    ) -> None:
        self._given_http = http, cluster_http
        self._pools = services, nodes = (
            HttpClients(http),
            HttpClients(cluster_http or http, is_to_nodes=True),
        )
        super().__init__(endpoints, BlockingIo(services), BlockingIo(nodes), options)

    def run_saga(
        self,
        gid: str,
        steps: Sequence[Step],
        *,
        wait: Duration = 30,
        **options: Unpack[SagaOptions],
    ) -> None:
        """Submit a saga, and return once it has succeeded. A repeat gets the same outcome.

        Raises:
            RolledBackError: It has failed, and is undone.
            RejectedError: It was not accepted.
            GidTakenError: The gid was used with other content, and that may have succeeded.
            OutcomeUnknownError: It may have succeeded, may still after `wait`, or is not undone.
        """
        run_sync(_saga.run(self._cluster, gid, steps, wait, options))

    def submit_saga(self, gid: str, steps: Sequence[Step], **options: Unpack[SagaOptions]) -> None:
        """Return once the cluster has stored the saga. A repeat runs nothing again."""
        run_sync(_saga.submit(self._cluster, gid, steps, options))

    @contextmanager
    def tcc(self, gid: str, **options: Unpack[TccOptions]) -> Iterator[Tcc]:
        """Make tries in a `with` block, after which the cluster confirms all branches.

        It cancels them if the block raises, has ignored a failed try, or has not waited for one.
        A repeat runs the block only if the gid is still undecided, and cancels all branches if it
        omits one of an earlier run.

        Raises:
            DuplicateTccError: It was submitted before. The branches are not compared.
            RolledBackError: It was cancelled, before or during the block.
            OutcomeUnknownError: It may be confirmed.
        """
        with SyncContext(
            _tcc.transaction(self._cluster, self._participants, gid, options)
        ) as tries:
            yield Tcc(tries)

    def send_message(
        self, gid: str, steps: Sequence[Step], **options: Unpack[MessageOptions]
    ) -> None:
        """Send a message that depends on no local transaction."""
        run_sync(_message.send(self._cluster, _message.body(self._cluster, gid, steps, options)))

    def start_workflow(
        self,
        workflow: Workflow[Input, Result, Progress],
        gid: str,
        value: Input,
        *,
        queue: str | None = None,
        callback: str | None = None,
        **options: Unpack[WorkflowOptions],
    ) -> WorkflowHandle[Result, Progress]:
        """Return once the cluster has stored it. A repeat with an equal input starts nothing.

        Pass the `queue` that the workers poll, or the `callback` URL at which the cluster reaches
        them. The timeout and the headers in their definition apply only to their own starts.
        """
        workers = _checks.workers(queue, callback)
        return WorkflowHandle(
            run_sync(_handle.start(self._cluster, workflow, gid, value, workers, options))
        )

    def signal_with_start(
        self,
        workflow: Workflow[Input, Result, Progress],
        gid: str,
        value: Input,
        signal: Signal[Data],
        data: Data,
        *,
        queue: str,
        signal_id: str | None = None,
        **options: Unpack[WorkflowOptions],
    ) -> WorkflowHandle[Result, Progress]:
        """Send a signal, and first start the workflow if the gid is unused.

        If the workflow exists, its input and options stay as they are.
        """
        workers, fields = (
            _checks.workers(queue, None),
            _handle.signal_fields(workflow, signal, data, signal_id),
        )
        run_sync(
            _handle.signal_with_start(self._cluster, workflow, gid, value, workers, options, fields)
        )
        return self.workflow(workflow, gid)

    def schedule_workflow(
        self,
        workflow: Workflow[Input, Result, Progress],
        schedule_id: str,
        value: Input,
        *,
        queue: str,
        overlap: Overlap,
        **options: Unpack[ScheduleOptions],
    ) -> None:
        """Create or update a schedule that starts the workflow. Every instance may call it.

        `overlap` says what an occurrence does while the last run has not ended: `buffer_all` runs
        every occurrence, one at a time, and `skip` drops it.
        """
        run_sync(
            _schedules.declare(self._cluster, workflow, schedule_id, value, queue, overlap, options)
        )

    def workflow(
        self, workflow: Workflow[Input, Result, Progress], gid: str
    ) -> WorkflowHandle[Result, Progress]:
        """Return the handle of a workflow that exists. It sends no request."""
        return WorkflowHandle(AsyncWorkflowHandle(self._cluster, workflow, gid))

    def list_workflows(
        self,
        workflow: Workflow[Any, Any, Any] | None = None,
        *,
        labels: Mapping[str, str] | None = None,
        states: Collection[State] | None = None,
    ) -> Iterator[WorkflowSummary]:
        """Yield the workflows with that name and all those labels, the newest first.

        It reads a page at a time, and needs a token that may list transactions.
        """
        query = _listing.query_of(workflow, labels, states)
        return _listing.blocking(_listing.summaries(self._cluster, query))

    def query(self, gid: str) -> Transaction | None:
        """Return the record of a gid, unless that was never used, or its retention is over."""
        return run_sync(self._query(gid))

    def forward_webhook(
        self,
        provider: Provider,
        headers: Headers,
        body: bytes | str,
        *,
        secret: str | Sequence[str],
        url: str | None = None,
    ) -> None:
        """Verify a provider's webhook, and pass it on to the steps whose payments it is about.

        Respond with 200 once this has returned. After any other error than a `SignatureError`, the
        provider must retry.

        Args:
            provider: A preset such as `Stripe()`, or your own rules for another provider.
            body: It is exactly as it has arrived.
            secret: The signing secret, or several during a rotation. For PayPal, the webhook's id.
            url: The URL that you have registered with the provider. Square signs it.

        Raises:
            SignatureError: It is not the provider's. Respond with 401.
        """
        run_sync(self._webhooks.forward(provider, headers, body, secret, url))

    def prune_barrier(
        self, barrier: SyncBaseBarrier[S], **options: Unpack[PruneOptions]
    ) -> PruneResult:
        """Delete the barrier's old rows, except those of gids that the cluster still needs."""
        return run_sync(prune(self._cluster, barrier._core, options))

    def close(self) -> None:
        """Close its connections. A later call opens new ones."""
        for pool in self._pools:
            pool.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncClient(_BaseClient, AsyncOnCommit):
    """Is `Client` for asyncio, in any number of loops. A cancelled call has an unknown outcome."""

    def __init__(
        self,
        endpoints: str | Sequence[str],
        *,
        http: httpx.AsyncClient | None = None,
        cluster_http: httpx.AsyncClient | None = None,
        **options: Unpack[ClientOptions],
    ) -> None:
        self._given_http = http, cluster_http
        self._pools = services, nodes = (
            AsyncHttpClients(http),
            AsyncHttpClients(cluster_http or http, is_to_nodes=True),
        )
        super().__init__(endpoints, AsyncIo(services), AsyncIo(nodes), options)

    async def run_saga(
        self,
        gid: str,
        steps: Sequence[Step],
        *,
        wait: Duration = 30,
        **options: Unpack[SagaOptions],
    ) -> None:
        """See `Client.run_saga`."""
        await _saga.run(self._cluster, gid, steps, wait, options)

    async def submit_saga(
        self, gid: str, steps: Sequence[Step], **options: Unpack[SagaOptions]
    ) -> None:
        """See `Client.submit_saga`."""
        await _saga.submit(self._cluster, gid, steps, options)

    def tcc(self, gid: str, **options: Unpack[TccOptions]) -> AbstractAsyncContextManager[AsyncTcc]:
        """See `Client.tcc`."""
        return _tcc.transaction(self._cluster, self._participants, gid, options)

    async def send_message(
        self, gid: str, steps: Sequence[Step], **options: Unpack[MessageOptions]
    ) -> None:
        """See `Client.send_message`."""
        await _message.send(self._cluster, _message.body(self._cluster, gid, steps, options))

    async def start_workflow(
        self,
        workflow: Workflow[Input, Result, Progress],
        gid: str,
        value: Input,
        *,
        queue: str | None = None,
        callback: str | None = None,
        **options: Unpack[WorkflowOptions],
    ) -> AsyncWorkflowHandle[Result, Progress]:
        """See `Client.start_workflow`."""
        workers = _checks.workers(queue, callback)
        return await _handle.start(self._cluster, workflow, gid, value, workers, options)

    async def signal_with_start(
        self,
        workflow: Workflow[Input, Result, Progress],
        gid: str,
        value: Input,
        signal: Signal[Data],
        data: Data,
        *,
        queue: str,
        signal_id: str | None = None,
        **options: Unpack[WorkflowOptions],
    ) -> AsyncWorkflowHandle[Result, Progress]:
        """See `Client.signal_with_start`."""
        workers, fields = (
            _checks.workers(queue, None),
            _handle.signal_fields(workflow, signal, data, signal_id),
        )
        await _handle.signal_with_start(
            self._cluster, workflow, gid, value, workers, options, fields
        )
        return self.workflow(workflow, gid)

    async def schedule_workflow(
        self,
        workflow: Workflow[Input, Result, Progress],
        schedule_id: str,
        value: Input,
        *,
        queue: str,
        overlap: Overlap,
        **options: Unpack[ScheduleOptions],
    ) -> None:
        """See `Client.schedule_workflow`."""
        await _schedules.declare(
            self._cluster, workflow, schedule_id, value, queue, overlap, options
        )

    def workflow(
        self, workflow: Workflow[Input, Result, Progress], gid: str
    ) -> AsyncWorkflowHandle[Result, Progress]:
        """See `Client.workflow`."""
        return AsyncWorkflowHandle(self._cluster, workflow, gid)

    def list_workflows(
        self,
        workflow: Workflow[Any, Any, Any] | None = None,
        *,
        labels: Mapping[str, str] | None = None,
        states: Collection[State] | None = None,
    ) -> AsyncIterator[WorkflowSummary]:
        """See `Client.list_workflows`. Use it with `async for`."""
        return _listing.summaries(self._cluster, _listing.query_of(workflow, labels, states))

    async def query(self, gid: str) -> Transaction | None:
        """See `Client.query`."""
        return await self._query(gid)

    async def forward_webhook(
        self,
        provider: Provider,
        headers: Headers,
        body: bytes | str,
        *,
        secret: str | Sequence[str],
        url: str | None = None,
    ) -> None:
        """See `Client.forward_webhook`."""
        await self._webhooks.forward(provider, headers, body, secret, url)

    async def prune_barrier(
        self, barrier: AsyncBaseBarrier[S], **options: Unpack[PruneOptions]
    ) -> PruneResult:
        """See `Client.prune_barrier`."""
        return await prune(self._cluster, barrier._core, options)

    async def aclose(self) -> None:
        """Close its connections in this event loop. A later call opens new ones."""
        for pool in self._pools:
            await pool.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()
