"""Nothing that a request's dependencies hold outlasts a call that has not committed."""

from contextlib import nullcontext, suppress
from typing import Annotated, Any

import pytest
from fastapi import BackgroundTasks, Depends, HTTPException
from fastapi.responses import JSONResponse
from sqlalchemy import event, text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from assent import RefusalError

pytestmark = pytest.mark.anyio


def handler_of(bank, work, dependency):
    """Pass `work` a blocking session of the dependency, which the handler gets."""

    def blocking(other: Annotated[Any, Depends(dependency)]) -> None:
        work(other)

    async def asynchronous(other: Annotated[Any, Depends(dependency)]) -> None:
        await other.run_sync(work)

    return asynchronous if bank.is_async else blocking


def get_db(bank, before=lambda _: None, after=lambda _: None, *, commits_always=False):
    def blocking():
        with Session(bank.engine) as other:
            before(other)
            with suppress(Exception) if commits_always else nullcontext():
                yield other
            after(other)
            other.commit()

    async def asynchronous():
        async with AsyncSession(bank.engine) as other:
            await other.run_sync(before)
            with suppress(Exception) if commits_always else nullcontext():
                yield other
            await other.run_sync(after)
            await other.commit()

    return asynchronous if bank.is_async else blocking


def refuse(_):
    raise RefusalError("no funds")


def pay(bank, session):
    session.execute(text("SELECT pay(:gid)"), {"gid": bank.gid})


def read(session):
    assert session.scalar(text("SELECT 1")) == 1


async def test_a_handler_may_write_on_purpose_where_a_dependency_has_read(bank):
    def before(other):
        if bank.name == "POSTGRESQL":
            other.execute(text("SELECT set_config('bank.tenant', 'a', true)"))
        read(other)

    def work(other):
        if bank.name == "POSTGRESQL":
            assert other.scalar(text("SHOW bank.tenant")) == "a"
        pay(bank, other)
        other.commit()

    response = await bank.call(handler_of(bank, work, get_db(bank, before)))
    assert (response.status_code, bank.amounts()) == (200, [1])


async def test_a_dependency_may_read_and_write_on_purpose(bank):
    def audit(other):
        other.execute(text("WITH e AS (SELECT 1 AS n) SELECT n FROM e"))
        bank.book(other, 2)
        other.commit()

    response = await bank.call(handler_of(bank, refuse, get_db(bank, audit)))
    assert (response.status_code, bank.amounts()) == (409, [2])


@pytest.mark.parametrize(
    ("then", "after", "status", "amounts"),
    [
        (lambda _: None, lambda _: None, 200, [1]),
        (refuse, lambda _: None, 409, []),
        (lambda _: None, refuse, 500, []),
    ],
)
async def test_without_a_barrier_the_response_follows_the_dependency(
    bank, then, after, status, amounts
):
    handler = handler_of(bank, lambda one: (bank.book(one), then(one)), get_db(bank, after=after))
    bank.router.handler("/plain", barrier=False)(handler)
    assert ((await bank.send("/plain")).status_code, bank.amounts()) == (status, amounts)


async def test_what_follows_a_yield_runs_only_in_the_call_that_commits(bank):
    handler = handler_of(bank, read, get_db(bank, after=bank.book))
    statuses = [(await bank.call(handler)).status_code for _ in range(2)]
    assert (statuses, bank.amounts()) == ([200, 200], [1])
    bank.gid += "-late"
    statuses = [(await bank.call(handler, op)).status_code for op in ("compensate", "action")]
    assert (statuses, bank.amounts()) == ([200, 409], [])


@pytest.mark.parametrize("scope", ["function", "request"])
@pytest.mark.parametrize("translates", [False, True])
async def test_a_dependency_cannot_change_the_response_to_a_repeat(async_bank, scope, translates):
    async def catch():
        try:
            yield
        except Exception as error:
            if translates:
                raise HTTPException(409) from error

    async def handler(_: Annotated[None, Depends(catch, scope=scope)]) -> int:
        return 7

    responses = [await async_bank.call(handler) for _ in range(2)]
    assert [(one.status_code, one.text) for one in responses] == [(200, "7")] * 2


@pytest.mark.parametrize("scope", ["function", "request"])
@pytest.mark.parametrize("raised", [None, HTTPException(409), HTTPException(500), OSError()])
async def test_a_repeat_logs_only_a_dependencys_own_failure(async_bank, caplog, scope, raised):
    async def session():
        async with AsyncSession(async_bank.engine) as own:
            try:
                yield own
                await own.commit()
            except Exception as error:
                await own.rollback()
                raise (raised or error) from None

    async def handler(own: Annotated[AsyncSession, Depends(session, scope=scope)]) -> None:
        await own.run_sync(async_bank.book)

    statuses = [(await async_bank.call(handler)).status_code for _ in range(2)]
    assert (statuses, async_bank.amounts()) == ([200, 200], [1])
    assert async_bank.engine.pool.checkedout() == 0
    assert ("has failed" in caplog.text) == isinstance(raised, OSError)


async def test_a_repeat_releases_the_connection_of_a_session_that_is_never_closed(async_bank):
    kept = []

    async def session():
        kept.append(AsyncSession(async_bank.engine))
        await kept[-1].run_sync(read)
        yield kept[-1]
        await kept[-1].close()

    async def handler(own: Annotated[AsyncSession, Depends(session)]) -> None:
        await own.run_sync(async_bank.book)

    statuses = [(await async_bank.call(handler)).status_code for _ in range(2)]
    assert (statuses, async_bank.amounts()) == ([200, 200], [1])
    assert async_bank.engine.pool.checkedout() == 0


async def test_without_a_barrier_no_exception_handler_hides_a_failed_commit(async_bank):
    async_bank.app.add_exception_handler(HTTPException, lambda *_: JSONResponse({}))

    async def commit():
        yield
        raise HTTPException(409)

    @async_bank.router.handler("/plain", barrier=False)
    async def handler(_: Annotated[None, Depends(commit, scope="function")]) -> None:
        pass

    assert (await async_bank.send("/plain")).status_code == 500


async def test_a_dependency_cannot_turn_a_failure_into_a_refusal(async_bank):
    async def translate():
        try:
            yield
        except Exception as error:
            raise HTTPException(409) from error

    async def handler(_: Annotated[None, Depends(translate)]) -> None:
        raise KeyError("broken")

    await async_bank.check_retried(await async_bank.call(handler), "broken")


@pytest.mark.parametrize("error", [KeyError, RefusalError])
async def test_background_tasks_follow_only_the_call_that_commits(bank, error):
    errors = [error("first")]

    def job(amount):
        with Session(bank.observer) as session, session.begin():
            bank.book(session, amount)

    def payouts(tasks: BackgroundTasks):
        tasks.add_task(job, 1)

    def blocking(tasks: BackgroundTasks, _: Annotated[None, Depends(payouts)]) -> None:
        tasks.add_task(job, 2)
        if errors:
            raise errors.pop()

    async def asynchronous(tasks: BackgroundTasks, _: Annotated[None, Depends(payouts)]) -> None:
        blocking(tasks, None)

    for _ in range(3):
        await bank.call(asynchronous if bank.is_async else blocking)
    assert bank.amounts() == ([1, 2] if error is KeyError else [])


async def test_a_dependency_commits_what_a_background_task_has_added(bank):
    dependency = get_db(bank, read)

    def blocking(tasks: BackgroundTasks, other: Annotated[Any, Depends(dependency)]) -> None:
        tasks.add_task(other.add, bank.entry())

    async def asynchronous(tasks: BackgroundTasks, other: Annotated[Any, Depends(dependency)]):
        blocking(tasks, other)

    responses = [await bank.call(asynchronous if bank.is_async else blocking) for _ in range(2)]
    assert ([one.status_code for one in responses], bank.amounts()) == ([200, 200], [1])


async def test_a_dependency_may_add_a_background_task_at_its_end(async_bank):
    ran = []

    async def dependency(tasks: BackgroundTasks):
        yield
        tasks.add_task(ran.append, "late")

    async def handler(tasks: BackgroundTasks, _: Annotated[None, Depends(dependency)]) -> None:
        tasks.add_task(ran.append, "early")

    statuses = [(await async_bank.call(handler)).status_code for _ in range(2)]
    assert (statuses, ran) == ([200, 200], ["early", "late"])


async def test_a_background_task_neither_delays_nor_changes_the_response(async_bank):
    sent = []

    def observed(app):
        async def observe(scope, receive, send):
            await app(scope, receive, lambda one: (sent.append(one["type"]), send(one))[1])

        return observe

    def job():
        sent.append("job")
        raise KeyError("broken")

    async def handler(tasks: BackgroundTasks) -> None:
        tasks.add_task(job)

    async_bank.app.add_middleware(observed)
    assert (await async_bank.call(handler)).status_code == 200
    assert sent == ["http.response.start", "http.response.body", "job"]


async def test_commit_hooks_wait_for_the_barrier(bank):
    errors = [KeyError("first")]

    def job(_):
        with Session(bank.observer) as other, other.begin():
            bank.book(other, 2)

    def work(session):
        event.listen(session, "after_commit", job)
        with session.begin_nested():
            bank.book(session)
        session.commit()
        if errors:
            raise errors.pop()

    responses = [await bank.run(work) for _ in range(3)]
    assert [one.status_code for one in responses] == [500, 200, 200]
    assert "first" in responses[0].text
    assert bank.amounts() == [1, 2]
