"""The order workflow in DBOS."""

from dbos import DBOS

from orders import Order, Payment
from services import post


class RefusalError(Exception):
    pass


@DBOS.step()
async def release(order: Order) -> None:
    await post("release", order)


@DBOS.step()
async def reserve(order: Order) -> None:
    await post("reserve", order)


@DBOS.step()
async def charge(order: Order) -> Payment:
    if payment := await post("charge", order):
        return payment
    raise RefusalError("declined")


@DBOS.workflow()
async def order_workflow(order: Order) -> Payment:
    try:
        await reserve(order)
        approval = await DBOS.recv_async("approval", 3 * 86_400)
        if not (approval and approval.approved):
            raise RefusalError("not approved")
        return await charge(order)
    except RefusalError:
        await release(order)
        raise
