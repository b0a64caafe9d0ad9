"""mypy and pyright check it strictly. Each ignored line must be an error for both."""

from typing_extensions import assert_type

from assent import NO_COMPENSATION, Client, EffectsRemainError, RolledBackError, Signal
from assent.providers import Resource, Stripe
from assent.workflows import Flow, Future, IdempotencyKey, step, workflow

APPROVAL = Signal("approval", bool)


@step(read_only=True)
def price(sku: str) -> int:
    return len(sku)


@step(compensate=NO_COMPENSATION)
async def mail(cents: int, key: IdempotencyKey) -> str:
    return f"{cents} {key}"


@workflow("order")
async def order(flow: Flow, sku: str) -> int:
    assert_type(await flow.run(price, sku), int)
    assert_type(await flow.run(mail, 1), str)
    assert_type(await flow.wait_for(APPROVAL), bool)
    assert_type(await flow.call("pay", Stripe().payment_intent({})), Resource)
    assert_type(await flow.call("book", "http://a", {}, read_only=True, returns=int), int)
    assert_type(await flow.gather(flow.run(price, sku), flow.run(mail, 1)), tuple[int, str])
    assert_type(await flow.gather(*(flow.run(price, one) for one in sku)), tuple[int, ...])
    await flow.run(price, 1)  # type: ignore[misc]
    await flow.call("book", "http://a", {}, pivt=True)  # type: ignore[call-overload]
    await flow.gather(order.function(flow, sku))  # type: ignore[call-overload]
    price(sku)  # type: ignore[operator]
    step()  # type: ignore[call-overload]
    return 1


@workflow("orders", progress=int)
async def orders(flow: Flow, skus: list[str]) -> None:
    assert_type(await flow.child("first", order, skus[0], timeout=60), int)
    assert_type(await flow.fan_out("all", order, skus, labels=lambda sku: {"sku": sku}), list[int])
    outcomes = await flow.fan_out("each", order, skus, independent=True)
    assert_type(outcomes, list[int | RolledBackError | EffectsRemainError])
    first = await flow.race(flow.wait_for(APPROVAL), flow.sleep("reminder", 60))
    assert_type(first, Future[bool] | Future[None])
    await flow.child("other", order, 1)  # type: ignore[misc]


def start(client: Client) -> None:
    handle = client.start_workflow(order, "order-1", "lamp", queue="shop")
    assert_type(handle.result(), int)
    client.start_workflow(order, "order-1", 1, queue="shop")  # type: ignore[misc]
    assert_type(client.workflow(orders, "orders-1").progress(), int | None)
    handle.signal(APPROVAL, "yes")  # type: ignore[misc]
