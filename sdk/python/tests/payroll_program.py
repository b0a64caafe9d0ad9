"""A program that test_upgrade.py runs with released SDKs and with today's, also with new fields."""

import inspect
import sys
import time
from dataclasses import dataclass
from datetime import date
from decimal import Decimal

from pydantic import BaseModel

from assent import ActionResult, Client, RefusalError, Signal
from assent.providers import Stripe
from assent.workflows import Flow, IdempotencyKey, Worker, step, workflow

APPROVAL = Signal("approval", bool)


def declare(service: str, effects: list[object], *, has_new_fields: bool = False, fee: int = 5):
    @dataclass
    class Line:
        amount: Decimal
        taxable: bool = True
        if has_new_fields:
            unit: str = "hour"

    class Payout(BaseModel):
        shares: dict[str, Decimal]
        lines: list[Line]
        due: date
        note: str = ""
        if has_new_fields:
            currency: str = "EUR"

    class Debit(BaseModel):
        payout: Payout
        cents: int = fee
        if has_new_fields:
            channel: str = "sepa"

    class Charge(BaseModel):
        amount: int = 100
        currency: str = "eur"
        payment_method: str = "pm_card_visa"
        if has_new_fields:
            description: str = "wages"

    def refund(given: Debit, key: IdempotencyKey, result: ActionResult[dict[str, int]]) -> None:
        effects.append(("refund", given.cents, result))

    @step(compensate=refund)
    def debit(given: Debit, key: IdempotencyKey) -> dict[str, int]:
        effects.append("debit")
        return {"tax": 7, "loan": 6}

    @workflow("payout")
    async def payout(flow: Flow, given: Payout) -> list[str]:
        claims = await flow.run(debit, Debit(payout=given))
        await flow.call("announce", f"{service}/announce", given, read_only=True)
        await flow.call("charge", Stripe(url=service).payment_intent(Charge()))
        if not await flow.wait_for(APPROVAL):
            raise RefusalError("denied")
        return list(claims)

    shares = {"tax": Decimal("7.50"), "loan": Decimal(6)}
    return payout, Payout(shares=shares, lines=[Line(Decimal(1))] * 2, due=date(2030, 1, 2))


if __name__ == "__main__":
    node, service, queue, *gids = sys.argv[1:]
    payout, value = declare(service, [])
    # The worker of rc.5 requires this option.
    rules = {"defaults": "1.0"} if "defaults" in inspect.signature(Client).parameters else {}
    client = Client(node, without_receipts=[service], **rules)
    with client, Worker(client, queue=queue, workflows=[payout]) as worker:
        for gid in gids:
            handle = client.start_workflow(payout, gid, value, queue=queue)
            while handle.status().waiting_for != "the signal approval":
                time.sleep(0.02)
        worker.check_replay(gids)
