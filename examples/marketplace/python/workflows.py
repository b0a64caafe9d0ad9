import os
from typing import Literal

from assent.providers import Resource, Stripe
from assent.workflows import Flow, ProviderCall, StepRefusedError, workflow

from model import Amount, Batch, Order
from wallet import credit, debit

Outcome = Literal["paid", "none"]

stripe = Stripe(os.environ.get("STRIPE_URL"))


def euros(amount: Amount, gid: str) -> dict[str, object]:
    return {"amount": amount.cents, "currency": "eur", "metadata": {"gid": gid}}


def transfer(amount: Amount, gid: str) -> ProviderCall[Resource]:
    return stripe.transfer(euros(amount, gid) | {"destination": amount.seller}, pivot=True)


@workflow("checkout")
async def checkout(flow: Flow, order: Order) -> str:
    payload = euros(order, flow.gid) | {"payment_method": order.card}
    payment = await flow.call("charge", stripe.payment_intent(payload))
    await flow.run(credit, order)
    return payment.id


@workflow("payout")
async def payout(flow: Flow, amount: Amount) -> str:
    await flow.run(debit, amount)
    return (await flow.call("transfer", transfer(amount, flow.gid))).id


@workflow("batch")
async def batch(flow: Flow, amounts: Batch) -> list[Outcome]:
    return [await pay(flow, amount, item) for item, amount in enumerate(amounts)]


async def pay(flow: Flow, amount: Amount, item: int) -> Outcome:
    """Pay one item of a batch. Its refusal does not stop the other items."""
    try:
        await flow.run(debit, amount, item=item)
    except StepRefusedError:
        return "none"
    try:
        await flow.call("transfer", transfer(amount, f"{flow.gid}/{item}"), item=item)
    except StepRefusedError:
        # A caught refusal causes no rollback, so the debit's compensation does not run.
        await flow.run(credit, amount, item=item)
        return "none"
    return "paid"
