"""A client and a worker with default settings, as in the lifespan of a web application."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from assent import AsyncClient, RolledBackError
from assent.workflows import Worker

from assent_order import APPROVAL, order_workflow
from orders import Order, Payment, StartedOrder, StartOrder

_QUEUE = "shop"


@asynccontextmanager
async def connect(endpoints: Sequence[str]) -> AsyncIterator[StartOrder]:
    client = AsyncClient(endpoints)

    async def start(order: Order) -> StartedOrder:
        handle = await client.start_workflow(order_workflow, order.id, order, queue=_QUEUE)

        async def result() -> Payment | None:
            try:
                return await handle.result()
            except RolledBackError:
                return None

        return StartedOrder(lambda approval: handle.signal(APPROVAL, approval), result)

    async with client, Worker(client, queue=_QUEUE, workflows=[order_workflow]):
        yield start
