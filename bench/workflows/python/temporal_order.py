"""The order workflow in Temporal. Local activities save the round trips of a task queue."""

from datetime import timedelta

from temporalio import activity, workflow
from temporalio.exceptions import ApplicationError, FailureError

from orders import Approval, Order, Payment
from services import post

TIMEOUT = timedelta(seconds=10)


@activity.defn
async def release(order: Order) -> None:
    await post("release", order)


@activity.defn
async def reserve(order: Order) -> None:
    await post("reserve", order)


@activity.defn
async def charge(order: Order) -> Payment:
    if payment := await post("charge", order):
        return payment
    raise ApplicationError("declined", non_retryable=True)


@workflow.defn
class OrderWorkflow:
    approval: Approval | None = None

    @workflow.signal
    def approve(self, approval: Approval) -> None:
        self.approval = approval

    @workflow.run
    async def run(self, order: Order) -> Payment:
        execute = workflow.execute_local_activity
        try:
            await execute(reserve, order, start_to_close_timeout=TIMEOUT)
            await workflow.wait_condition(lambda: bool(self.approval), timeout=timedelta(days=3))
            if not (self.approval and self.approval.approved):
                raise ApplicationError("not approved")
            return await execute(charge, order, start_to_close_timeout=TIMEOUT)
        except (FailureError, TimeoutError):
            await execute(release, order, start_to_close_timeout=TIMEOUT)
            raise
