"""The application's own sessions, jobs and hooks under a barrier."""

from contextlib import suppress
from typing import Annotated
from unittest.mock import Mock

import pytest
from bank import Entry
from fastapi import BackgroundTasks, Depends
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from assent import Call, RefusalError

pytestmark = pytest.mark.anyio


async def run(bank, work, op="action", prepare=lambda _: None):
    """Call a handler whose session comes from a dependency."""

    def blocking_session():
        with Session(bank.engine) as session:
            prepare(session)
            yield session
            session.commit()

    async def async_session():
        async with AsyncSession(bank.engine) as session:
            await session.run_sync(prepare)
            yield session
            await session.commit()

    def blocking(session: Annotated[Session, Depends(blocking_session)]) -> None:
        work(session)

    async def asynchronous(session: Annotated[AsyncSession, Depends(async_session)]) -> None:
        await session.run_sync(work)

    return await bank.call(asynchronous if bank.is_async else blocking, op)


async def test_inner_commits_of_a_dependencys_session_wait_for_the_barrier(bank):
    def work(session, fails=False):
        with session.begin():
            bank.book(session)
        with suppress(KeyError), session.begin_nested():
            bank.book(session, 9)
            raise KeyError
        session.commit()
        session.add(bank.entry(2))
        session.close()
        assert bank.amounts() == []
        if fails:
            raise RuntimeError("later")

    assert "later" in (await run(bank, lambda session: work(session, True))).text
    assert [(await run(bank, work)).status_code for _ in range(2)] == [200, 200]
    assert bank.amounts() == [1, 2]


async def test_a_refusal_and_an_empty_compensation_are_stored_there(bank):
    def refuse(session):
        bank.book(session)
        raise RefusalError("no")

    assert [(await run(bank, work)).status_code for work in (refuse, bank.book)] == [409, 409]
    assert bank.amounts() == []
    bank.gid += "-late"
    for op in ("compensate", "action"):
        assert (await run(bank, bank.book, op)).status_code == 200
    assert bank.amounts() == []


@pytest.mark.parametrize(
    ("end", "message"),
    [
        (lambda session: session.rollback(), "was rolled back"),
        (lambda session: session.connection().commit(), "must not commit"),
        (lambda session: session.execute(text("COMMIT")), "would end"),
    ],
)
async def test_that_session_cannot_leave_the_transaction(bank, end, message):
    def work(session):
        bank.book(session)
        with suppress(Exception):
            end(session)
        bank.book(session)

    await bank.check_retried(await run(bank, work), message)


async def test_the_handler_sees_what_has_committed_since_its_dependency_read(bank):
    def prepare(session):
        session.query(Entry).count()
        with Session(bank.observer) as other, other.begin():
            bank.book(other)

    await run(
        bank,
        lambda session: bank.book(
            session, 1 + session.query(Entry).filter_by(gid=bank.gid).count()
        ),
        prepare=prepare,
    )
    assert bank.amounts() == [1, 2]


async def test_a_repository_joins_the_barrier_and_hooks_follow_its_commit(async_bank):
    bank, seen = async_bank, []

    class Ledger:
        def __init__(self, session: Annotated[AsyncSession, Depends(bank.barrier.session)]):
            self.session = session

        def notify(self, *_):
            seen.append(bank.amounts())

    async def handler(
        fails: bool, ledger: Annotated[Ledger, Depends()], call: Call, tasks: BackgroundTasks
    ) -> None:
        call.on_commit(Mock(side_effect=KeyError))
        call.on_commit(ledger.notify)
        tasks.add_task(ledger.notify)
        async with ledger.session.begin():
            ledger.session.add(bank.entry())
        assert not fails

    responses = [await bank.call(handler, content=fails) for fails in ("true", "false", "false")]
    assert [one.status_code for one in responses] == [500, 200, 200]
    assert seen == [[1], [1]]


async def test_a_job_runs_once_for_its_key(bank):
    async def once(work):
        if bank.is_async:
            return await bank.barrier.once(bank.gid, lambda session: session.run_sync(work))
        return bank.barrier.once(bank.gid, work)

    with pytest.raises(ZeroDivisionError):
        await once(lambda session: (bank.book(session), 1 / 0))
    assert [await once(bank.book), await once(bank.book), bank.amounts()] == [True, False, [1]]
