"""Parameters, results, and FastAPI's own responses."""

from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated

import pytest
from bank import Entry
from fastapi import Depends, Header, HTTPException, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from assent import UNVERIFIED, ActionResult, Call, RefusalError
from assent.fastapi import BranchRouter
from assent.sqlalchemy import AsyncBarrier

pytestmark = pytest.mark.anyio

LONG = "12345678901234567.123456789012345678901"


@dataclass
class Move:
    amount: Decimal


class Receipt(BaseModel):
    id: int
    amount: Decimal


@pytest.mark.parametrize("amount", [LONG, f'"{LONG}"'])
async def test_a_decimal_keeps_its_digits_in_payloads_and_results(async_bank, amount):
    async def charge(move: Move, session: AsyncSession) -> Receipt:
        entry = async_bank.entry(move.amount)
        session.add(entry)
        return entry

    async def refund(receipt: ActionResult[Receipt], session: AsyncSession) -> None:
        assert await session.get(Entry, receipt.id)
        session.add(async_bank.entry(receipt.amount.copy_negate()))

    first, repeat = [await async_bank.call(charge, content=f'{{"amount":{amount}}}') for _ in "12"]
    assert first.json()["amount"] == LONG
    assert repeat.json() == first.json()
    assert (await async_bank.call(refund, "compensate")).status_code == 200
    assert async_bank.amounts() == [Decimal(LONG), Decimal(f"-{LONG}")]


@pytest.mark.parametrize("content", ["", "{}", '{"amount":"FAILURE"}', '{"amount":NaN}'])
async def test_an_invalid_payload_is_retried(async_bank, content):
    async def charge(move: Move) -> None:
        pytest.fail(f"it has got {move}")

    response = await async_bank.call(charge, content=content)
    assert response.status_code == 400
    assert "FAILURE" not in response.text
    assert (await async_bank.run(async_bank.book)).status_code == 200


@pytest.mark.parametrize("status", [409, 422])
async def test_the_frameworks_errors_neither_refuse_nor_succeed(bank, status):
    bank.app.add_exception_handler(HTTPException, lambda *_: JSONResponse({}))

    def work(session):
        bank.book(session)
        raise HTTPException(status, "FAILURE")

    response = await bank.run(work)
    assert "FAILURE" not in response.text
    await bank.check_retried(response, "to refuse, raise RefusalError")


@pytest.mark.parametrize("error", [HTTPException(409), RefusalError("no funds"), None])
async def test_a_dependency_cannot_refuse(async_bank, error):
    def dependency(tenant: Annotated[str | None, Header()] = None if error else ...):
        raise error

    async def handler(_: Annotated[None, Depends(dependency)]) -> None:
        pytest.fail("it has run")

    await async_bank.check_retried(await async_bank.call(handler), "")


async def test_dependencies_work_and_the_session_is_the_barriers(async_bank):
    async def length(request: Request):
        return len(await request.body())

    @async_bank.router.handler("/accounts/{account}")
    async def handler(
        account: int,
        move: Move,
        call: Call,
        request: Request,
        session: Annotated[AsyncSession, Depends(async_bank.barrier.session)],
        size: Annotated[int, Depends(length)],
    ):
        session.add(async_bank.entry(move.amount))
        return [account, call.gid, request.method, size]

    response = await async_bank.send("/accounts/7", content='{"amount":5}')
    assert response.json() == [7, async_bank.gid, "POST", 12]
    assert async_bank.amounts() == [5]


async def test_an_unsigned_call_reaches_no_dependency(async_bank, assent_node):
    async_bank.router = BranchRouter(
        verifier=assent_node.verifier("http://127.0.0.1"),
        barrier=async_bank.barrier,
        dependencies=[Depends(lambda: pytest.fail("it has run"))],
    )
    assert (await async_bank.run(async_bank.book)).status_code == 401
    assert async_bank.amounts() == []


def blocking(session: AsyncSession): ...
async def other_session(session: Session): ...
async def predicate() -> bool: ...
async def untyped(move, session): ...
async def generator():
    yield


@pytest.mark.parametrize("function", [blocking, other_session, predicate, untyped, generator])
def test_a_function_that_cannot_be_safe_stops_the_start(function):
    barrier = AsyncBarrier(create_async_engine("postgresql+asyncpg://"))
    with pytest.raises(TypeError):
        BranchRouter(verifier=UNVERIFIED, barrier=barrier).handler("/step")(function)


def test_no_route_is_unverified_by_accident():
    with pytest.raises(TypeError, match="need a Verifier"):
        BranchRouter(verifier=None, barrier=None)
    with pytest.raises(TypeError, match="neither verified"):
        BranchRouter(verifier=UNVERIFIED, barrier=None).post("/step")(predicate)
