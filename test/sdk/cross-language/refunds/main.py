"""The refund workflow's worker and client in Python. See ../refunds.test.ts."""

import json
import os
import sys

from assent import Client, RefusalError, RolledBackError, Signal, Workflow
from assent.workflows import Flow, Worker, step, workflow
from pydantic import BaseModel


class Claim(BaseModel):
    customer: str
    cents: int


class Approval(BaseModel):
    percent: int


class Refund(Claim):
    worker: str


APPROVAL = Signal("approval", Approval)

client = Client(os.environ["ASSENT_URL"])


@step(read_only=True)
def assess(case: tuple[Claim, Approval]) -> Refund:
    claim, approval = case
    if approval.percent == 0:
        raise RefusalError("nothing is approved")
    cents = claim.cents * approval.percent // 100
    return Refund(customer=claim.customer, cents=cents, worker="python")


@workflow("refund")
async def refund(flow: Flow, claim: Claim) -> Refund:
    return await flow.run(assess, (claim, await flow.wait_for(APPROVAL)))


def request(queue: str, gid: str, claim: str, approval: str) -> str:
    declared = Workflow("refund", input=Claim, result=Refund)
    handle = client.start_workflow(declared, gid, Claim.model_validate_json(claim), queue=queue)
    handle.signal(APPROVAL, Approval.model_validate_json(approval))
    try:
        return handle.result(wait=300).model_dump_json()
    except RolledBackError as error:
        failure = error.failure
        return json.dumps({"kind": failure.kind, "step": failure.step, "reason": failure.reason})


if sys.argv[1:]:
    print(request(*sys.argv[1:]))
else:
    print("ready at the queue python", flush=True)
    Worker(client, queue="python", workflows=[refund]).run()
