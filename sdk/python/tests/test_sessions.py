"""The application's own sessions, jobs and hooks under a barrier."""

import asyncio
import sys
from contextlib import asynccontextmanager, contextmanager, suppress
from decimal import Decimal
from typing import Annotated
from unittest.mock import Mock

import pytest
from bank import Entry, Note, Versioned, amounts, ids
from fastapi import BackgroundTasks, Depends
from sqlalchemy import event, insert, select, text, update
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, joinedload
from sqlalchemy.orm.attributes import flag_modified
from sqlalchemy.util import greenlet_spawn

from assent import UNVERIFIED, Call, RefusalError
from assent._attempt import is_repeatable
from assent.fastapi import BranchRouter

pytestmark = pytest.mark.anyio


@contextmanager
def commits_after(engine):
    with Session(engine) as session:
        yield session
        session.commit()


@contextmanager
def begins_around(engine):
    with Session(engine) as session, session.begin():
        yield session


@contextmanager
def on_a_used_connection(engine):
    with engine.connect() as connection, Session(connection) as session:
        connection.execute(select(1))
        yield session


@contextmanager
def in_a_connections_block(engine):
    with engine.begin() as connection, Session(connection) as session:
        yield session


@contextmanager
def in_a_savepoint(engine):
    with begins_around(engine) as session, session.begin_nested():
        yield session


@contextmanager
def joins_with_a_savepoint(engine):
    with engine.connect() as connection:
        connection.begin()
        with Session(connection, join_transaction_mode="create_savepoint") as session:
            yield session


def without_autobegin(engine):
    return Session(engine, autobegin=False)


@asynccontextmanager
async def as_async(scope):
    session = await greenlet_spawn(scope.__enter__)
    try:
        yield AsyncSession(sync_session_class=lambda **_: session)
    finally:
        await greenlet_spawn(scope.__exit__, *sys.exc_info())


async def run(bank, work, op="action", prepare=lambda _: None, scope=commits_after):
    """Call a handler whose session comes from a dependency."""

    def blocking_session():
        with scope(bank.engine) as session:
            prepare(session)
            yield session

    async def async_session():
        async with as_async(scope(bank.engine.sync_engine)) as session:
            await session.run_sync(prepare)
            yield session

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


@pytest.mark.parametrize(
    "scope",
    [
        commits_after,
        begins_around,
        on_a_used_connection,
        in_a_connections_block,
        in_a_savepoint,
        joins_with_a_savepoint,
        without_autobegin,
    ],
)
async def test_each_outcome_is_stored_whoever_has_begun_the_transaction(bank, scope):
    def refuse(session):
        bank.book(session)
        raise RefusalError("no")

    def fail(session):
        bank.book(session)
        raise KeyError

    # Everything belongs in the session's database, which may be a tenant's.
    other = bank.engine.execution_options(isolation_level="AUTOCOMMIT")
    bank.router = BranchRouter(verifier=UNVERIFIED, barrier=type(bank.barrier)(other))

    async def status(work, op="action"):
        return (await run(bank, work, op, scope=scope)).status_code

    assert [await status(work) for work in (fail, bank.book, bank.book)] == [500, 200, 200]
    assert bank.amounts() == [1]
    bank.gid += "-refused"
    assert [await status(refuse), await status(bank.book), bank.amounts()] == [409, 409, []]
    bank.gid += "-late"
    assert [await status(bank.book, op) for op in ("compensate", "action")] == [200, 409]
    assert bank.amounts() == []


async def test_what_a_dependency_has_added_commits_only_with_the_handler(bank):
    def add_fee(session):
        session.add(bank.entry(2))

    works = (Mock(side_effect=KeyError), bank.book, bank.book)
    statuses = [(await run(bank, work, prepare=add_fee)).status_code for work in works]
    assert (statuses, bank.amounts()) == ([500, 200, 200], [2, 1])


async def test_a_session_without_a_default_bind_must_have_the_barriers_engine(bank):
    def elsewhere(_):
        return Session(binds={Entry: bank.observer})

    def by_mapper(engine):
        return Session(binds={Entry: engine})

    await bank.check_retried(await run(bank, bank.book, scope=elsewhere), "no default bind")
    bank.gid += "-bound"
    works = (lambda session: (bank.book(session), 1 / 0), bank.book, bank.book)
    statuses = [(await run(bank, work, scope=by_mapper)).status_code for work in works]
    assert (statuses, bank.amounts()) == ([500, 200, 200], [1])


async def test_a_session_on_a_replica_fails_the_call(bank):
    def as_replica(session):
        scope = "" if bank.name == "POSTGRESQL" else "SESSION"
        session.execute(text(f"SET {scope} TRANSACTION READ ONLY"))

    response = await run(bank, bank.book, prepare=as_replica)
    assert (response.status_code, bank.amounts()) == (500, [])
    assert "read only" in response.text.lower().replace("-", " ")


async def test_a_dependency_gets_its_session_back_as_it_was(bank):
    sessions, close = [], Mock()

    def prepare(session):
        session.close = close
        sessions.append(session)

    assert (await run(bank, bank.book, prepare=prepare)).status_code == 200
    assert [vars(sessions[0]).get(one) for one in ("begin", "commit", "close")] == [
        None,
        None,
        close,
    ]


async def test_a_locking_read_refreshes_what_a_dependency_has_loaded(bank):
    loaded, query = [], select(Entry).filter_by(gid=bank.gid)

    def work(session):
        with bank.observer.begin() as other:
            other.execute(update(Entry).filter_by(id=loaded[0].id).values(amount=10))
        session.autoflush = False
        session.get(Entry, loaded[0].id, with_for_update=True).amount += 1
        session.scalar(query.with_for_update()).amount += 1
        event.listen(session, "before_flush", lambda *_: session.scalar(query.with_for_update()))

    await bank.run(bank.book)
    await run(bank, work, "compensate", lambda session: loaded.append(session.scalar(query)))
    assert bank.amounts() == [12]


@pytest.mark.parametrize("autoflush", [True, False])
@pytest.mark.parametrize("read", ["select", "get", "other rows"])
async def test_any_query_refreshes_what_a_dependency_has_loaded(bank, read, autoflush):
    loaded, query = [], select(Entry).filter_by(gid=bank.gid)

    def prepare(session):
        loaded.append(session.scalar(query))
        with bank.observer.begin() as other:
            other.execute(update(Entry).filter_by(id=loaded[0].id).values(amount=10))

    def work(session):
        session.autoflush = autoflush
        # A change that is not flushed survives, and keeps no other column stale.
        loaded[0].gid = f"{bank.gid}-moved"
        if read == "other rows":
            assert session.scalar(select(Entry).filter_by(id=-1)) is None
            assert vars(loaded[0])["amount"] == 1
        key = {"id": loaded[0].id}
        entry = (
            session.get(Entry, key)
            if read == "get"
            else session.scalar(select(Entry).filter_by(**key))
        )
        entry.amount += 1

    await bank.run(bank.book)
    assert (await run(bank, work, "compensate", prepare)).status_code == 200
    assert amounts(bank.observer, f"{bank.gid}-moved") == [11]


async def test_a_locking_read_refreshes_its_joined_rows(bank):
    loaded = []

    def prepare(session):
        loaded.append(session.scalar(select(Entry).filter_by(gid=bank.gid)))
        with bank.observer.begin() as other:
            other.execute(insert(Note).values(entry_id=loaded[0].id))
            other.execute(update(Entry).filter_by(id=loaded[0].id).values(amount=10))

    def work(session):
        query = select(Note).filter_by(entry_id=loaded[0].id).with_for_update()
        session.scalar(query.options(joinedload(Note.entry, innerjoin=True))).entry.amount += 1

    await bank.run(bank.book)
    assert (await run(bank, work, "compensate", prepare)).status_code == 200
    assert bank.amounts() == [11]


async def test_a_refresh_keeps_the_changes_within_a_json_value(bank):
    loaded = []

    def prepare(session):
        entry = session.scalar(select(Entry).filter_by(gid=bank.gid))
        session.add(Note(entry_id=entry.id, tags=[], marks=[], counts=[0]))
        session.commit()
        loaded.append(session.scalar(select(Note).filter_by(entry_id=entry.id)))
        with bank.observer.begin() as other:
            other.execute(update(Note).filter_by(id=loaded[0].id).values(counts=[5]))

    def work(session):
        note = loaded[0]
        note.tags.append("changed in place")
        marks = note.marks
        session.scalar(select(Note).filter_by(id=note.id))
        assert (note.tags, note.counts) == (["changed in place"], [5])
        assert note.marks is marks

    await bank.run(bank.book)
    assert (await run(bank, work, "compensate", prepare)).status_code == 200


async def test_a_refresh_keeps_the_version_that_a_change_is_based_on(bank):
    loaded, query = [], select(Versioned).filter_by(gid=bank.gid)
    with Session(bank.observer) as other, other.begin():
        other.add(Versioned(gid=bank.gid, cents=100))

    def prepare(session):
        session.autoflush = False
        loaded.append(session.scalar(query))
        with Session(bank.observer) as other, other.begin():
            other.scalar(query).cents -= 60

    def work(session):
        loaded[0].cents -= 30
        session.scalar(query)

    response = await run(bank, work, prepare=prepare)
    with Session(bank.observer) as other:
        assert (response.status_code, other.scalar(query).cents) == (500, 40)


async def test_a_refresh_keeps_the_changes_within_a_value_that_had_expired(bank):
    loaded = []
    with Session(bank.observer) as other, other.begin():
        other.add(note := Note(entry_id=0, tags=[]))
        other.flush()
        query = select(Note).filter_by(id=note.id)

    def prepare(session):
        loaded.append(session.scalar(query))
        session.commit()

    def work(session):
        loaded[0].tags.append("refunded")
        session.scalar(query)
        flag_modified(loaded[0], "tags")

    assert (await run(bank, work, prepare=prepare)).status_code == 200
    with Session(bank.observer) as other:
        assert other.scalar(query).tags == ["refunded"]


async def test_only_a_result_that_may_be_read_is_checked(async_bank):
    async def handler(session: AsyncSession) -> str | Decimal:
        return Decimal(1)

    assert (await async_bank.call(handler)).status_code == 500
    assert (await async_bank.run(async_bank.book)).status_code == 200
    assert (await async_bank.call(handler, "compensate")).json() == "1"


async def test_the_result_of_a_message_is_not_checked(async_bank, monkeypatch):
    async def handler(session: AsyncSession) -> str | Decimal:
        return Decimal(1)

    monkeypatch.setattr("bank.ids", lambda *given: ids(*given) | {"trans_type": "msg"})
    assert (await async_bank.call(handler)).json() == "1"


async def test_a_dependency_keeps_its_locks(bank):
    lock = select(Entry).filter_by(gid=bank.gid).with_for_update(nowait=True)

    def work(session):
        with bank.observer.connect() as other, suppress(DBAPIError):
            other.execute(lock)
            raise AssertionError("the row is not locked")

    await bank.run(bank.book)
    response = await run(bank, work, "compensate", lambda session: session.scalar(lock))
    assert response.status_code == 200, response.text


async def test_a_listener_that_swallows_an_error_cannot_turn_a_rollback_into_a_success(bank):
    def audit(session):
        with suppress(DBAPIError):
            session.execute(text("SELECT * FROM missing"))

    response = await run(
        bank, bank.book, prepare=lambda session: event.listen(session, "before_commit", audit)
    )
    expected = (500, []) if bank.name == "POSTGRESQL" else (200, [1])
    assert (response.status_code, bank.amounts()) == expected


@pytest.mark.parametrize("scope", [Session, on_a_used_connection])
async def test_an_after_commit_listener_is_not_part_of_what_a_retry_repeats(bank, scope):
    seen = []

    def listen(session):
        event.listen(
            session, "after_commit", lambda _: seen.append((is_repeatable(), bank.amounts()))
        )

    for _ in range(2):
        await run(bank, bank.book, prepare=listen, scope=scope)
    assert seen == [(False, [1])]


async def test_a_cancelled_call_leaves_nothing_for_its_dependency_to_commit(async_bank):
    bank = async_bank

    async def committing():
        async with AsyncSession(bank.engine) as session:
            try:
                yield session
            finally:
                await session.commit()

    async def handler(session: Annotated[AsyncSession, Depends(committing)]) -> None:
        await session.run_sync(bank.book)
        call.cancel()
        await asyncio.Event().wait()

    call = asyncio.create_task(bank.call(handler))
    with pytest.raises(asyncio.CancelledError):
        await call
    assert bank.amounts() == []
    assert ((await run(bank, bank.book)).status_code, bank.amounts()) == (200, [1])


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


async def test_a_call_cannot_have_two_sessions_of_the_barrier(async_bank):
    bank = async_bank

    async def handler(
        session: Annotated[AsyncSession, Depends(lambda: AsyncSession(bank.engine))],
        ledger: Annotated[object, Depends(bank.barrier.session)],
    ) -> None:
        ledger.add(bank.entry())

    await bank.check_retried(await bank.call(handler), "two sessions")


async def test_a_job_runs_once_for_its_key(bank):
    async def once(work):
        if bank.is_async:
            return await bank.barrier.once(bank.gid, lambda session: session.run_sync(work))
        return bank.barrier.once(bank.gid, work)

    with pytest.raises(ZeroDivisionError):
        await once(lambda session: (bank.book(session), 1 / 0))
    assert [await once(bank.book), await once(bank.book), bank.amounts()] == [True, False, [1]]
