"""Ordinary mistakes with a session are harmless or loud."""

import asyncio
from contextlib import suppress

import anyio
import httpx
import pytest
from bank import Bank, Entry, without_scans
from fastapi.responses import JSONResponse
from sqlalchemy import event, insert, text
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from assent import GidTakenError, OutcomeUnknownError, RefusalError, UsageError
from assent._attempt import warn_once

pytestmark = pytest.mark.anyio


async def test_repeats_and_late_calls_take_no_effect(bank):
    for op, amount in [("action", -5), ("action", -5), ("compensate", 5), ("compensate", 5)]:
        response = await bank.run(lambda session, amount=amount: bank.book(session, amount), op)
        assert (response.status_code, response.headers["assent-barrier"]) == (200, "01")
    assert bank.amounts() == [-5, 5]


async def test_statements_use_the_index(bank):
    with without_scans(bank.observer):
        for op in ["action", "action", "compensate", "compensate", "cancel"]:
            assert (await bank.run(lambda _: "paid", op)).status_code == 200


async def test_concurrent_repeats_take_effect_once(bank):
    responses = await asyncio.gather(*(bank.run(bank.book) for _ in range(4)))
    assert [response.status_code for response in responses] == [200] * 4
    assert bank.amounts() == [1]


async def test_an_inner_commit_does_not_outlast_a_failure(bank):
    def work(session):
        bank.book(session)
        session.commit()
        raise KeyError("broken")

    await bank.check_retried(await bank.run(work), "broken")


async def test_inner_commits_and_a_close_commit_with_the_call(bank):
    def work(session):
        with session.begin():
            session.add(bank.entry(1))
        with session:
            session.add(bank.entry(2))
            session.commit()
            session.add(bank.entry(3))

    assert (await bank.run(work)).status_code == 200
    assert bank.amounts() == [1, 2, 3]


@pytest.mark.parametrize(
    ("commit", "message"),
    [
        (lambda session: session.connection().commit(), "must not commit"),
        (lambda session: session.execute(text("/* now */ commit")), "would end"),
    ],
)
async def test_a_commit_below_the_session_is_not_sent(bank, commit, message):
    def work(session):
        bank.book(session)
        with suppress(Exception):
            commit(session)

    await bank.check_retried(await bank.run(work), message)


async def test_a_commit_of_the_driver_stops_repeats_and_the_compensation(bank):
    def work(session):
        bank.book(session)
        session.connection().connection.commit()
        raise RefusalError("no funds")

    for response in [
        await bank.run(work),
        await bank.run(bank.book),
        await bank.run(bank.book, "compensate"),
    ]:
        assert response.status_code == 500
        assert "has committed a part" in response.text
    assert bank.amounts() == [1]


@pytest.mark.parametrize("is_flushed", [True, False])
@pytest.mark.parametrize("goes_on", [True, False])
async def test_an_inner_rollback_is_no_success(bank, is_flushed, goes_on):
    def work(session):
        bank.book(session) if is_flushed else session.add(bank.entry())
        session.rollback()
        if goes_on:
            bank.book(session)
            session.commit()

    await bank.check_retried(await bank.run(work), "was rolled back")


async def test_a_refusal_may_follow_a_rollback_and_is_stored(bank):
    def work(session):
        try:
            bank.book(session, None)
        except IntegrityError as error:
            session.rollback()
            raise RefusalError("no amount") from error

    assert [(await bank.run(one)).status_code for one in (work, bank.book)] == [409, 409]
    assert (await bank.run(bank.book, "compensate")).status_code == 200
    assert bank.amounts() == []


async def test_a_refusal_is_not_sent_once_a_repeat_has_committed(async_bank, monkeypatch):
    core = async_bank.barrier._core
    settle = core.settle_refusal

    async def overtaken(branch):
        assert (await async_bank.run(async_bank.book)).status_code == 200
        return await settle(branch)

    def refuse(_):
        raise RefusalError("no funds")

    monkeypatch.setattr(core, "settle_refusal", overtaken)
    response = await async_bank.run(refuse)
    assert (response.status_code, async_bank.amounts()) == (500, [1])
    assert "another request has made" in response.text


async def test_a_rollback_of_the_driver_is_no_success(bank):
    def work(session):
        session.connection().connection.rollback()
        bank.book(session)

    await bank.check_retried(await bank.run(work), "was rolled back before")


async def test_commit_hooks_run_around_the_real_commit(bank):
    seen = []

    def work(session):
        event.listen(session, "before_commit", lambda _: session.add(bank.entry()))
        event.listen(session, "after_commit", lambda _: seen.append(bank.amounts()))

    assert (await bank.run(work)).status_code == 200
    assert seen == [[1]]


async def test_a_savepoint_recovers_from_an_error(bank):
    def work(session):
        bank.book(session, 1)
        with suppress(IntegrityError), session.begin_nested():
            bank.book(session, None)
        bank.book(session, 2)

    assert (await bank.run(work)).status_code == 200
    assert bank.amounts() == [1, 2]


async def test_a_swallowed_error_commits_only_if_the_transaction_has_survived(bank):
    def work(session):
        bank.book(session)
        with suppress(DBAPIError):
            session.execute(text("SELECT * FROM nothing"))

    response = await bank.run(work)
    if bank.name == "POSTGRESQL":
        await bank.check_retried(response, "an SQL error was swallowed")
    else:
        assert (response.status_code, bank.amounts()) == (200, [1])


async def test_ddl_cannot_commit_a_part(bank):
    def work(session):
        bank.book(session)
        session.execute(text("DROP TABLE IF EXISTS nothing"))
        raise KeyError("broken")

    message = "broken" if bank.name == "POSTGRESQL" else "would end"
    await bank.check_retried(await bank.run(work), message)


async def test_a_late_flush_that_fails_is_no_success(bank):
    def work(session):
        bank.book(session)
        session.add(bank.entry(None))

    await bank.check_retried(await bank.run(work), "IntegrityError")


@pytest.mark.parametrize("is_async", [False, True])
async def test_autocommit_is_rejected(database, gid, is_async):
    async with Bank(database, gid, is_async=is_async, isolation_level="AUTOCOMMIT") as bank:
        response = await bank.run(bank.book)
    async with Bank(database, gid, is_async=is_async) as repaired:
        await repaired.check_retried(response, "autocommit")


async def test_work_outside_the_barrier_outlasts_a_refusal(bank):
    def work(session):
        bank.book(session, 1)
        with Session(session.get_bind().engine) as other, other.begin():
            bank.book(other, 2)
        raise RefusalError("no funds")

    assert (await bank.run(work)).status_code == 409
    assert bank.amounts() == [2]


async def test_the_session_is_useless_after_the_call(bank):
    kept = []
    assert (await bank.run(kept.append)).status_code == 200
    with pytest.raises(UsageError, match="has ended"):
        kept[0].add(bank.entry())


@pytest.mark.parametrize(
    ("inner", "outer"),
    [
        (RefusalError, RuntimeError),
        (OutcomeUnknownError, RefusalError),
        (GidTakenError, RefusalError),
        (httpx.ReadTimeout, RefusalError),
        (TimeoutError, RefusalError),
    ],
)
async def test_a_wrapped_or_uncertain_refusal_is_none(bank, inner, outer):
    def work(session):
        bank.book(session)
        try:
            raise inner("inner")
        except inner:
            raise outer("outer") from None

    await bank.check_retried(await bank.run(work), "a refusal counts only if")


@pytest.mark.parametrize("result", [False, JSONResponse({}, 409), ({}, 409), KeyError()])
async def test_a_returned_error_is_no_success(bank, result):
    def work(session):
        bank.book(session)
        return result

    await bank.check_retried(await bank.run(work), "every return is a success")


async def test_a_refusal_in_an_exception_group_is_none(async_bank):
    async def refuse():
        raise RefusalError("no funds")

    async def handler(session: AsyncSession) -> None:
        await session.run_sync(async_bank.book)
        async with anyio.create_task_group() as group:
            group.start_soon(refuse)

    await async_bank.check_retried(await async_bank.call(handler), "a refusal counts only if")


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("how", ["returned", "task"])
async def test_a_forgotten_await_is_no_success(async_bank, how):
    statement = insert(Entry).values(gid=async_bank.gid, amount=1)
    tasks = []

    async def debit(session):
        await session.execute(statement)
        await session.execute(statement)

    async def handler(session: AsyncSession):
        if how == "task":
            tasks.append(asyncio.create_task(debit(session)))
        else:
            return debit(session)
        return None

    response = await async_bank.call(handler)
    await asyncio.gather(*tasks, return_exceptions=True)
    await async_bank.check_retried(response, "await" if how == "returned" else "has ended")


@pytest.mark.parametrize("where", ["between statements", "in a statement", "again and again"])
async def test_a_cancelled_task_is_rolled_back(async_bank, where):
    has_written = asyncio.Event()
    sleep = "pg_sleep" if async_bank.name == "POSTGRESQL" else "sleep"

    async def handler(session: AsyncSession) -> None:
        await session.run_sync(async_bank.book)
        has_written.set()
        if where == "in a statement":
            await session.execute(text(f"SELECT {sleep}(1)"))
        await asyncio.Event().wait()

    request = asyncio.create_task(async_bank.call(handler))
    await has_written.wait()
    request.cancel()
    while where == "again and again" and request.cancel():  # noqa: ASYNC110
        await asyncio.sleep(0)
    with pytest.raises(asyncio.CancelledError):
        await request
    # The repeat waits for the rows of the cancelled call.
    assert (await async_bank.run(lambda session: async_bank.book(session, 2))).status_code == 200
    assert async_bank.amounts() == [2]


async def test_a_confirm_waits_for_its_try(bank):
    response = await bank.run(bank.book, "confirm")
    assert (response.status_code, bank.amounts()) == (500, [])
    assert "has not committed" in response.text
    for op in ("try", "confirm"):
        assert (await bank.run(bank.book, op)).status_code == 200
    assert bank.amounts() == [1, 1]


@pytest.mark.parametrize("try_has_barrier", [True, False])
@pytest.mark.parametrize("op", ["try", "cancel"])
async def test_a_refused_or_cancelled_try_is_never_confirmed(bank, op, try_has_barrier):
    def refuse(_):
        raise RefusalError("no funds")

    await bank.run(refuse, op)
    response = await bank.run(bank.book, "confirm", try_has_barrier=try_has_barrier)
    assert (response.status_code, bank.amounts()) == (500, [])


async def test_a_try_without_a_barrier_is_confirmed_once(bank):
    assert "try_has_barrier=False" in (await bank.run(bank.book, "confirm")).text
    assert (await bank.run(bank.book, "cancel", try_has_barrier=False)).status_code == 500
    for _ in range(2):
        assert (await bank.run(bank.book, "confirm", try_has_barrier=False)).status_code == 200
    assert bank.amounts() == [1]


async def test_a_caught_refusal_and_an_inner_commit_only_warn(bank, caplog):
    def work(session):
        bank.book(session)
        session.commit()
        with suppress(RefusalError):
            raise RefusalError("no funds")

    warn_once.cache_clear()
    await bank.run(lambda _: RefusalError("no").dismiss(), "try")
    assert caplog.text == ""
    assert ((await bank.run(work)).status_code, bank.amounts()) == (200, [1])
    assert "dismiss()" in caplog.text
    assert "on_commit()" in caplog.text
