"""At /NAME/ID, PUT starts the workflow, GET shows it, and DELETE cancels it."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated, Any, Literal

from assent import (
    AssentError,
    AsyncClient,
    AsyncWorkflowHandle,
    EffectsRemainError,
    GidTakenError,
    Reason,
    RejectedError,
    RolledBackError,
)
from assent.workflows import Definition, Worker
from fastapi import Depends, FastAPI, Path, Request
from fastapi.responses import JSONResponse

from model import Amount, Batch, Order, PayRun
from wallet import barrier, engine
from workflows import batch, checkout, pay_run, payout, stripe

QUEUE = "shop"
WORKFLOWS: list[Definition[Any, Any]] = [pay_run, checkout, payout, batch]

client = AsyncClient(
    os.environ.get("ASSENT_URLS", "http://127.0.0.1:36789"),
    token=os.environ.get("ASSENT_TOKEN"),
)
worker = Worker(
    client,
    queue=QUEUE,
    workflows=WORKFLOWS,
    credentials={stripe.url: {"Authorization": f"Bearer {os.environ['STRIPE_KEY']}"}},
)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    await barrier.create_table()
    async with client, worker:
        yield
    await engine.dispose()


app = FastAPI(lifespan=lifespan)

Key = Annotated[str, Path(pattern=r"^[A-Za-z0-9_-]{1,64}$")]


@app.put("/checkout/{key}", status_code=202)
async def start_checkout(key: Key, order: Order) -> dict[str, str]:
    gid, labels = f"checkout-{key}", {"seller": order.seller}
    await client.start_workflow(checkout, gid, order, queue=QUEUE, retry_interval=2, labels=labels)
    return {"gid": gid}


@app.put("/payout/{key}", status_code=202)
async def start_payout(key: Key, amount: Amount) -> dict[str, str]:
    gid = f"payout-{key}"
    await client.start_workflow(
        payout,
        gid,
        amount,
        queue=QUEUE,
        retry_interval=2,
        labels={"seller": amount.seller},
        concurrency_key=f"payout:{amount.seller}",
    )
    return {"gid": gid}


@app.put("/batch/{key}", status_code=202)
async def start_batch(key: Key, amounts: Batch) -> dict[str, str]:
    gid = f"batch-{key}"
    await client.start_workflow(batch, gid, amounts, queue=QUEUE, retry_interval=2)
    return {"gid": gid}


@app.put("/pay-run/{key}", status_code=202)
async def start_pay_run(key: Key) -> dict[str, str]:
    gid = f"pay-run-{key}"
    await client.start_workflow(pay_run, gid, PayRun(), queue=QUEUE, concurrency_key="pay-run")
    return {"gid": gid}


@app.delete("/pay-run/{key}")
async def stop_pay_run(key: Key) -> dict[str, str]:
    # try_cancel would change nothing after the first payout.
    return {"state": (await client.workflow(pay_run, f"pay-run-{key}").cancel()).value}


async def find(
    name: Literal["checkout", "payout", "batch", "pay-run"], key: Key
) -> AsyncWorkflowHandle[Any, Any]:
    definition = next(one for one in WORKFLOWS if one.name == name)
    return client.workflow(definition, f"{name}-{key}")


Handle = Annotated[AsyncWorkflowHandle[Any, Any], Depends(find)]


@app.get("/{name}/{key}")
async def show(handle: Handle) -> dict[str, object]:
    state = (await handle.status()).state
    shown = {"status": state.value, "progress": await handle.progress()}
    if not state.is_final:
        return shown
    try:
        return shown | {"result": await handle.result()}
    except RolledBackError:
        return shown
    except EffectsRemainError as error:
        return shown | {"effects": error.failure.effects}


@app.delete("/{name}/{key}")
async def cancel(handle: Handle) -> dict[str, str]:
    return {"state": (await handle.try_cancel()).value}


@app.exception_handler(AssentError)
async def report(request: Request, error: AssentError) -> JSONResponse:
    match error:
        case RejectedError(reason=Reason.NOT_FOUND):
            status = 404
        case GidTakenError() | RejectedError(reason=Reason.WRONG_STATE):
            status = 409
        case _:
            # Money may have moved, so the caller must retry with the same id.
            status = 503
    return JSONResponse({"error": str(error)}, status)
