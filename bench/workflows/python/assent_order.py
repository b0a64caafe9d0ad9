"""The order workflow in Assent. Its steps are code, as the peers' are, and not `flow.call`."""

from datetime import timedelta

from assent import RefusalError, Signal
from assent.workflows import Flow, step, workflow

from orders import Approval, Order, Payment
from services import post

APPROVAL = Signal("approval", Approval)


async def release(order: Order) -> None:
    await post("release", order)


@step(compensate=release, idempotent=True)
async def reserve(order: Order) -> None:
    await post("reserve", order)


@step(pivot=True, idempotent=True)
async def charge(order: Order) -> Payment:
    if payment := await post("charge", order):
        return payment
    raise RefusalError("declined")


@workflow("order")
async def order_workflow(flow: Flow, order: Order) -> Payment:
    await flow.run(reserve, order)
    approval = await flow.wait_for(APPROVAL, timeout=timedelta(days=3))
    if not approval.approved:
        raise RefusalError("not approved")
    return await flow.run(charge, order)
