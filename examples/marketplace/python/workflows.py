import os

from assent import RolledBackError
from assent.providers import Stripe
from assent.workflows import Flow, workflow

from model import Amount, Batch, Order, Outcome, PayRun
from wallet import credit, debit, next_page

stripe = Stripe(os.environ.get("STRIPE_URL"))


def euros(amount: Amount, gid: str) -> dict[str, object]:
    return {"amount": amount.cents, "currency": "eur", "metadata": {"gid": gid}}


@workflow("checkout")
async def checkout(flow: Flow, order: Order) -> str:
    payload = euros(order, flow.gid) | {"payment_method": order.card}
    payment = await flow.call("charge", stripe.payment_intent(payload))
    await flow.run(credit, order)
    return payment.id


@workflow("payout")
async def payout(flow: Flow, amount: Amount) -> str:
    await flow.run(debit, amount)
    payload = euros(amount, flow.gid) | {"destination": amount.seller}
    return (await flow.call("transfer", stripe.transfer(payload, pivot=True))).id


@workflow("batch")
async def batch(flow: Flow, amounts: Batch) -> list[Outcome]:
    return await pay_each(flow, amounts)


@workflow("pay-run", progress=PayRun)
async def pay_run(flow: Flow, run: PayRun) -> PayRun:
    """Pay out every wallet. It holds one page at a time, however many sellers there are."""
    amounts = await flow.run(next_page, run.last_seller)
    for amount, outcome in zip(amounts, await pay_each(flow, amounts), strict=True):
        run.last_seller = amount.seller
        run.counts[outcome] = run.counts.get(outcome, 0) + 1
        run.paid_cents += amount.cents if outcome == "paid" else 0
    flow.set_progress(run)
    if amounts:
        flow.continue_as_new(run)
    return run


async def pay_each(flow: Flow, amounts: list[Amount]) -> list[Outcome]:
    """A payout that is refused or cancelled is rolled back alone."""
    results = await flow.fan_out(
        "pay",
        payout,
        amounts,
        independent=True,
        labels=lambda amount: {"seller": amount.seller},
        retry_interval=2,
    )
    return [
        "paid"
        if isinstance(one, str)
        else "none"
        if isinstance(one, RolledBackError)
        else "unknown"
        for one in results
    ]
