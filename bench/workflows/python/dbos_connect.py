"""DBOS is a library, so this process runs the workflows that it starts, without a queue."""

import os
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from dbos import DBOS, SetWorkflowID

from dbos_order import RefusalError, order_workflow
from orders import Order, Payment, StartedOrder, StartOrder


async def _start(order: Order) -> StartedOrder:
    with SetWorkflowID(order.id):
        handle = await DBOS.start_workflow_async(order_workflow, order)

    async def result() -> Payment | None:
        try:
            return await handle.get_result()
        except RefusalError:
            return None

    return StartedOrder(lambda approval: DBOS.send_async(order.id, approval, "approval"), result)


@asynccontextmanager
async def connect(servers: Sequence[str]) -> AsyncIterator[StartOrder]:
    DBOS(
        config={
            "name": "orders",
            "system_database_url": servers[0],
            "sys_db_pool_size": int(os.environ.get("ASSENT_BENCH_DBOS_POOL", "20")),
            "use_listen_notify": True,
            "notification_coalesce_sec": 0.001,
            "enable_otlp": False,
            # It would log each refusal.
            "log_level": "CRITICAL",
        }
    )
    DBOS.launch()
    yield _start
