"""A worker and a client on one connection, which eager workflow start needs."""

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import TypeVar

from google.protobuf.duration_pb2 import Duration
from temporalio.api.workflowservice.v1 import RegisterNamespaceRequest
from temporalio.client import Client, WorkflowFailureError
from temporalio.runtime import LoggingConfig, Runtime, TelemetryConfig
from temporalio.service import RPCError
from temporalio.worker import PollerBehaviorAutoscaling, UnsandboxedWorkflowRunner, Worker

from orders import Order, Payment, StartedOrder, StartOrder
from temporal_order import OrderWorkflow, charge, release, reserve

T = TypeVar("T")

_QUEUE = "orders"


async def _when_ready(attempt: Callable[[], Awaitable[T]]) -> T:
    give_up_at = time.monotonic() + 60
    while True:
        try:
            return await attempt()
        except (RuntimeError, RPCError):
            if time.monotonic() > give_up_at:
                raise
            await asyncio.sleep(0.1)


@asynccontextmanager
async def connect(servers: Sequence[str]) -> AsyncIterator[StartOrder]:
    # It would log each refusal.
    logging.getLogger("temporalio").setLevel(logging.ERROR)
    telemetry = TelemetryConfig(logging=LoggingConfig(filter="ERROR"))
    runtime = Runtime(telemetry=telemetry, worker_heartbeat_interval=None)
    client = await _when_ready(lambda: Client.connect(servers[0], runtime=runtime))
    await client.workflow_service.register_namespace(
        RegisterNamespaceRequest(
            namespace="default", workflow_execution_retention_period=Duration(seconds=86_400)
        )
    )
    await _when_ready(client.count_workflows)

    async def start(order: Order) -> StartedOrder:
        handle = await client.start_workflow(
            OrderWorkflow.run, order, id=order.id, task_queue=_QUEUE, request_eager_start=True
        )

        async def result() -> Payment | None:
            try:
                return await handle.result()
            except WorkflowFailureError:
                return None

        return StartedOrder(lambda approval: handle.signal(OrderWorkflow.approve, approval), result)

    async with Worker(
        client,
        task_queue=_QUEUE,
        workflows=[OrderWorkflow],
        activities=[reserve, charge, release],
        # The sandbox would import the workflow's module again for each workflow.
        workflow_runner=UnsandboxedWorkflowRunner(),
        # No workflow is evicted and replayed, and none waits for a slot.
        max_cached_workflows=10_000,
        max_concurrent_workflow_tasks=500,
        max_concurrent_local_activities=500,
        workflow_task_poller_behavior=PollerBehaviorAutoscaling(),
    ):
        yield start
