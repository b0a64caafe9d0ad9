"""Messages and starts on commit, on SQLAlchemy. The conformance suite has their faults."""

import asyncio
import inspect
import json
from contextlib import asynccontextmanager, suppress

import httpx
import pytest
from bank import Entry
from fastapi.concurrency import run_in_threadpool
from sqlalchemy import create_engine, delete, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from assent import (
    AsyncClient,
    BarrierError,
    Client,
    EffectsRemainError,
    OutcomeUnknownError,
    Reason,
    RefusalError,
    RejectedError,
    State,
    Step,
    UsageError,
)
from assent._on_commit import Sending
from assent.sqlalchemy import Barrier
from assent.testing import check_async_handler

pytestmark = pytest.mark.anyio

CLOSED = "http://127.0.0.1:1"


async def call(function, *arguments, **options):
    if inspect.iscoroutinefunction(function):
        return await function(*arguments, **options)
    return await run_in_threadpool(function, *arguments, **options)


class Shop:
    """A bank with a client of its kind, whose requests to a real node are recorded."""

    def __init__(self, bank, node):
        self.bank, self.requests, self.broken = bank, [], set()
        transport = httpx.MockTransport(self._forward)
        self._http = httpx.Client(timeout=60)
        self.client = (AsyncClient if bank.is_async else Client)(
            node.url,
            http=(httpx.AsyncClient if bank.is_async else httpx.Client)(transport=transport),
        )
        self.observer = Client(node.url, http=self._http)
        self.options = {"barrier": bank.barrier, "check_back": CLOSED}

    def _forward(self, request):
        route = request.url.path.rpartition("/")[2]
        if route in self.broken:
            return httpx.Response(500, json={"message": "broken"})
        if request.content:
            self.requests.append((route, json.loads(request.content)))
        response = self._http.send(request)
        return httpx.Response(
            response.status_code, headers=response.headers, content=response.content
        )

    def routes(self):
        return [route for route, _ in self.requests]

    def work(self, function):
        async def asynchronous(session):
            return await session.run_sync(function)

        return asynchronous if self.bank.is_async else function

    def save(self, session):
        session.add(entry := self.bank.entry())
        session.flush()
        return [Step(CLOSED, entry.id)]

    def sending(self, function=None, key=None, **options):
        work = self.work(function or self.save)
        return self.client.send_on_commit(key or self.bank.gid, work, **self.options | options)

    async def send(self, function=None, key=None, **options):
        if self.bank.is_async:
            return await self.sending(function, key, **options)
        return await call(self.sending, function, key, **options)

    async def handle(self, *, catches=False, in_savepoint=False, then=lambda: None, **options):
        """Send from a handler that books 5 before."""
        bank, caught = self.bank, (Exception,) if catches else ()

        def blocking(session: Session) -> None:
            bank.book(session, 5)
            savepoint = session.begin_nested() if in_savepoint else None
            with suppress(*caught):
                self.sending(**options)
            if savepoint:
                savepoint.rollback()
            then()

        async def asynchronous(session: AsyncSession) -> None:
            await session.run_sync(bank.book, 5)
            savepoint = await session.begin_nested() if in_savepoint else None
            with suppress(*caught):
                await self.sending(**options)
            if savepoint:
                await savepoint.rollback()
            then()

        return await bank.call(asynchronous if bank.is_async else blocking)

    @asynccontextmanager
    async def session(self, *, begins=False):
        kind = async_sessionmaker if self.bank.is_async else sessionmaker
        maker = kind(self.bank.engine, expire_on_commit=False)
        opened = maker.begin() if begins else maker()
        if self.bank.is_async:
            async with opened as session:
                yield session
        else:
            with opened as session:
                yield session

    async def run(self, session, function):
        return await session.run_sync(function) if self.bank.is_async else function(session)


@pytest.fixture
def shop(bank, assent_node):
    one = Shop(bank, assent_node)
    yield one
    one._http.close()


def fail(_=None):
    raise RuntimeError("deadlock")


async def test_failures_use_up_nothing_and_a_repeat_runs_nothing(shop):
    with pytest.raises(RuntimeError):
        await shop.send(lambda session: shop.save(session) and fail())
    with pytest.raises(UsageError, match="at least one Step"):
        await shop.send(lambda session: shop.save(session) and [])
    shop.broken = {"prepare"}
    with pytest.raises(RejectedError, match="nothing has committed"):
        await shop.send()
    assert (shop.bank.amounts(), shop.requests) == ([], [])

    shop.broken = {"submit"}
    assert await shop.send() is True
    [(_, prepared)] = shop.requests
    shop.broken = set()
    assert await shop.send(fail) is False
    assert shop.observer.query(prepared["gid"]).state is State.RUNNING
    assert (shop.bank.amounts(), shop.routes()) == ([1], ["prepare", "submit"])


async def test_a_hidden_commit_is_never_done_and_its_repair_frees_the_id(shop):
    def commits(session):
        shop.save(session)
        session.connection().connection.commit()
        fail()

    with pytest.raises(RuntimeError):
        await shop.send(commits)
    with pytest.raises(BarrierError, match=r"nothing was sent.* the barrier_id 01-sent"):
        await shop.send()
    with shop.bank.observer.begin() as connection:
        connection.execute(delete(Entry).where(Entry.gid == shop.bank.gid))
        repair = "DELETE FROM dtm_barrier.barrier WHERE gid = :gid AND barrier_id = '01-sent'"
        connection.execute(text(repair), {"gid": shop.bank.gid})
    assert await shop.send() is True
    assert (shop.bank.amounts(), shop.routes()) == ([1], ["prepare", "submit"])


async def test_an_unknown_commit_is_left_to_the_check_back(shop, monkeypatch):
    await call(shop.bank.barrier.create_table)
    dialect = shop.bank.engine.dialect
    commit = dialect.do_commit
    with monkeypatch.context() as patch:
        patch.setattr(dialect, "do_commit", lambda connection: commit(connection) or fail())
        with pytest.raises(OutcomeUnknownError, match="may have committed"):
            await shop.send()
    assert (shop.bank.amounts(), shop.routes()) == ([1], ["prepare"])
    assert await shop.send(fail) is False
    assert shop.routes() == ["prepare", "submit"]


async def test_a_hidden_rollback_sends_nothing(shop):
    def rolls_back(session):
        session.connection().connection.rollback()
        return shop.save(session)

    with pytest.raises(BarrierError, match="rolled back before"):
        await shop.send(rolls_back)
    assert (shop.bank.amounts(), shop.routes()) == ([], [])


@pytest.mark.parametrize(
    "options", [{"wait_for_branches": True}, {"concurrency_key": "k", "on_conflict": "refuse"}]
)
async def test_an_option_that_decides_after_the_commit_is_rejected(shop, options):
    with pytest.raises(ValueError, match="cannot be used on commit"):
        await shop.send(fail, **options)


@pytest.mark.parametrize("begins", [False, True])
async def test_a_repeat_drops_a_sessions_writes_and_keeps_its_objects(shop, begins):
    assert await shop.send(key=f"{shop.bank.gid}-earlier")
    row = json.loads(shop.requests[0][1]["payloads"][0])
    for is_first in (True, False):
        async with shop.session(begins=begins) as session:
            entry = await shop.run(session, lambda own: own.get(Entry, row))
            await shop.run(session, lambda own: shop.bank.book(own, 7))
            entry.amount += 1
            assert await shop.send(session=session) is is_first
            assert (vars(entry)["amount"], session.in_transaction()) == (2, begins and is_first)
    assert shop.bank.amounts() == [2, 7, 1]


async def test_in_the_callers_block_it_follows_that_block(shop):
    with pytest.raises(RuntimeError):  # noqa: PT012
        async with shop.session(begins=True) as session:
            assert await shop.send(session=session)
            fail()
    assert (shop.bank.amounts(), shop.routes()) == ([], ["prepare", "abort"])

    shop.requests.clear()
    async with shop.session(begins=True) as session:
        assert await shop.send(session=session)
        assert await shop.send(key=f"{shop.bank.gid}-second", session=session)
        await shop.run(session, lambda own: shop.bank.book(own, 7))
        assert (shop.bank.amounts(), shop.routes()) == ([], ["prepare"] * 2)
    assert (shop.bank.amounts(), shop.routes()[2:]) == ([1, 1, 7], ["submit"] * 2)

    async with shop.session(begins=True) as session:
        assert await shop.send(session=session) is False
        with pytest.raises(UsageError, match="Leave the block"):
            await shop.send(key=f"{shop.bank.gid}-second", session=session)


@pytest.mark.parametrize("taken", ["by an earlier transaction", "in this block"])
async def test_a_repeat_never_drops_the_new_calls_of_its_block_in_silence(shop, taken):
    is_earlier = taken == "by an earlier transaction"
    if is_earlier:
        assert await shop.send()
    shop.requests.clear()
    # A lost abort leaves the first call's message prepared.
    shop.broken = {"abort"}
    with pytest.raises(UsageError, match="nothing in this block commits"):  # noqa: PT012
        async with shop.session(begins=True) as session:
            assert await shop.send(key=shop.bank.gid + "-new" * is_earlier, session=session)
            await shop.send(session=session)
    assert (shop.bank.amounts(), shop.routes()) == ([1] * is_earlier, ["prepare"])


async def test_a_call_that_a_savepoint_has_undone_prevents_no_repeat(shop):
    for is_first in (True, False):
        async with shop.session(begins=True) as session:
            savepoint = await shop.run(session, lambda own: own.begin_nested())
            assert await shop.send(key=f"{shop.bank.gid}-undone", session=session)
            await shop.run(session, lambda _, savepoint=savepoint: savepoint.rollback())
            assert await shop.send(session=session) is is_first
    assert shop.bank.amounts() == [1]


async def test_an_outage_undoes_only_the_savepoint_of_a_call(shop, monkeypatch):
    def find_outage(_):
        raise RejectedError("the cluster is down", Reason.UNAVAILABLE)

    monkeypatch.setattr(Sending, "_check_cluster", find_outage)
    async with shop.session(begins=True) as session:
        await shop.run(session, lambda own: shop.bank.book(own, 7))
        await shop.run(session, lambda own: own.begin_nested())
        with pytest.raises(RejectedError):
            await shop.send(session=session)
    assert shop.bank.amounts() == [7]


async def test_a_tenants_block_is_settled_by_the_tenants_table(shop):
    if shop.bank.name != "POSTGRESQL":
        pytest.skip("it has no search path")
    tenant = f"tenant_{shop.bank.gid[-12:]}"
    with shop.bank.observer.begin() as connection:
        connection.execute(text(f"CREATE SCHEMA {tenant}"))
    Barrier(shop.bank.observer, table=f"{tenant}.barrier").create_table()
    barrier = type(shop.bank.barrier)(shop.bank.engine, table="barrier")
    await call(barrier.create_table)
    async with shop.session(begins=True) as session:
        choose = text(f"SET LOCAL search_path = {tenant}, public")
        await shop.run(session, lambda own: own.execute(choose))
        assert await shop.send(session=session, barrier=barrier)
    assert (shop.bank.amounts(), shop.routes()) == ([1], ["prepare", "submit"])


async def test_a_block_that_catches_a_failure_commits_nothing(shop):
    shop.broken = {"prepare"}
    async with shop.session(begins=True) as session:
        await shop.run(session, lambda own: shop.bank.book(own, 7))
        with pytest.raises(RejectedError):
            await shop.send(session=session)
    assert shop.bank.amounts() == []


@pytest.mark.parametrize("end", ["release", "rollback", "failure", "repeat"])
async def test_in_a_savepoint_it_waits_for_the_outermost_commit(shop, end):
    if end == "repeat":
        assert await shop.send(lambda _: [Step(CLOSED, 0)])
        shop.requests.clear()
    async with shop.session() as session:
        await shop.run(session, lambda own: shop.bank.book(own, 7))
        savepoint = await shop.run(session, lambda own: own.begin_nested())
        with suppress(RuntimeError):
            await shop.send(fail if end == "failure" else None, session=session)
        if end in ("release", "rollback"):
            await shop.run(
                session, lambda _: savepoint.commit() if end == "release" else savepoint.rollback()
            )
            assert shop.routes() == ["prepare"]
        await shop.run(session, lambda own: own.commit())
    assert (shop.bank.amounts(), shop.routes()) == {
        "release": ([7, 1], ["prepare", "submit"]),
        "rollback": ([7], ["prepare", "abort"]),
        "failure": ([7], []),
        "repeat": ([], []),
    }[end]


async def test_in_a_handler_it_follows_the_handlers_commit(shop):
    assert (await shop.handle(then=fail)).status_code == 500
    assert (shop.bank.amounts(), shop.routes()) == ([], ["prepare", "abort"])
    seen = []
    for _ in range(2):
        response = await shop.handle(then=lambda: seen.append(shop.routes()[2:]))
        assert response.status_code == 200
    assert (seen, shop.routes()[2:]) == ([["prepare"]], ["prepare", "submit"])
    assert shop.bank.amounts() == [5, 1]


async def test_a_handler_that_catches_a_taken_id_commits_nothing(shop):
    assert await shop.send()
    response = await shop.handle(catches=True)
    assert (response.status_code, shop.bank.amounts()) == (500, [1])
    assert "another transaction has committed" in response.text


@pytest.mark.parametrize("fault", ["work", "prepare"])
async def test_a_handler_that_catches_a_failure_does_not_use_up_the_id(shop, fault):
    shop.broken = {fault}
    response = await shop.handle(catches=True, function=fail if fault == "work" else None)
    assert (response.status_code, shop.bank.amounts()) == (500, [])
    assert "and the code went on" in response.text
    shop.broken = set()
    assert await shop.send() is True


@pytest.mark.parametrize("work", [None, lambda _: [Step(CLOSED, "without a statement")]])
async def test_a_savepoint_takes_the_message_with_it(shop, work):
    assert (await shop.handle(in_savepoint=True, function=work)).status_code == 200
    assert (shop.bank.amounts(), shop.routes()) == ([5], ["prepare", "abort"])
    assert await shop.send() is True


async def test_one_transaction_of_a_session_sends_several_messages(async_bank, assent_node):
    shop = Shop(async_bank, assent_node)

    async def work(session):
        savepoint = await session.begin_nested()
        await shop.sending(lambda _: [Step(CLOSED, 1)], f"{async_bank.gid}-undone")
        await savepoint.rollback()
        await shop.sending(key=f"{async_bank.gid}-second")
        return [Step(CLOSED, 1)]

    async with shop.session() as session:
        assert await shop.client.send_on_commit(
            async_bank.gid, work, session=session, **shop.options
        )
    ends = [(route, body["gid"][len(async_bank.gid) : -23]) for route, body in shop.requests[3:]]
    assert ends == [("submit", ""), ("abort", "-undone"), ("submit", "-second")]
    assert async_bank.amounts() == [1]


async def test_a_barrier_with_another_table_is_rejected_in_a_handler(shop):
    other = type(shop.bank.barrier)(shop.bank.engine, table="other")
    response = await shop.handle(barrier=other)
    assert "another database or table" in response.text
    assert (shop.bank.amounts(), shop.requests) == ([], [])


async def test_a_task_of_a_handler_must_name_its_session(async_bank, assent_node):
    shop = Shop(async_bank, assent_node)

    async def handler(session: AsyncSession) -> None:
        with pytest.raises(UsageError, match="pass the session"):
            await asyncio.create_task(shop.sending())
        await asyncio.create_task(shop.sending(session=session))
        assert shop.routes() == ["prepare"]

    assert (await async_bank.call(handler)).status_code == 200
    assert (async_bank.amounts(), shop.routes()) == ([1], ["prepare", "submit"])


async def test_a_handle_waits_only_for_a_start_that_can_come(async_bank, assent_node):
    shop, handles = Shop(async_bank, assent_node), []

    async def steps(_):
        return [Step(CLOSED, 1, compensate=CLOSED)]

    async def start():
        return await shop.client.start_saga_on_commit(async_bank.gid, steps, **shop.options)

    async def handler() -> None:
        handles.append(await start())
        with pytest.raises(UsageError, match="cannot wait"):
            await handles[0].result()
        raise RefusalError("no stock")

    assert (await async_bank.call(handler)).status_code == 409
    with pytest.raises(RejectedError, match="was not started"):
        await handles[0].result()
    assert shop.observer.query(async_bank.gid) is None
    assert [(await start()).is_repeat for _ in range(2)] == [False, True]
    with pytest.raises(OutcomeUnknownError, match="has not ended yet"):
        await (await start()).result(wait=0.001)


async def test_a_start_needs_a_receipt_and_its_handle_tells_of_an_abort(async_bank, assent_node):
    shop = Shop(async_bank, assent_node)
    shop.broken = {"submit"}
    work = shop.work(lambda _: [Step(CLOSED, 1, compensate=CLOSED)])
    handle = await shop.client.start_saga_on_commit(async_bank.gid, work, **shop.options)
    [(_, prepared)] = shop.requests
    assert "require_receipt" in prepared["branch_headers"]["Assent-Options"]
    attempt = {"gid": prepared["gid"], "trans_type": "msg"}
    shop._http.post(f"{assent_node.url}/api/dtmsvr/abort", json=attempt).raise_for_status()
    with pytest.raises(EffectsRemainError, match="was not started"):
        await handle.result()


async def test_the_kit_checks_a_handler_with_a_fixed_id(async_bank, assent_node):
    shop, before = Shop(async_bank, assent_node), []

    async def handler() -> None:
        await shop.sending()

    await check_async_handler(
        handler,
        None,
        barrier=async_bank.barrier,
        reset=lambda: before.append(shop.routes().count("submit")),
        state=lambda: shop.routes().count("submit") - before[-1],
        expected=1,
    )


async def test_a_check_back_gives_up_and_leaves_its_connection_unchanged(bank):
    is_mysql = bank.name == "MARIADB"
    setting = text("SELECT @@innodb_lock_wait_timeout" if is_mysql else "SHOW lock_timeout")
    bank.router.add_check_back("/check-back")
    with bank.observer.connect() as open_one:
        before = open_one.scalar(setting)
        open_one.execute(
            text(
                "INSERT INTO dtm_barrier.barrier (gid, branch_id, op, barrier_id, reason)"
                " VALUES (:gid, '00', 'msg', '01', 'msg')"
            ),
            {"gid": bank.gid},
        )
        assert (await bank.send("/check-back", "msg")).status_code == 425
        open_one.commit()
    assert (await bank.send("/check-back", "msg")).status_code == 200
    assert (await bank.run(lambda session: session.scalar(setting))).json() == before


@pytest.mark.parametrize("ops", [("try", "cancel"), ("cancel",)])
async def test_after_a_cancel_neither_a_try_nor_a_confirm_succeeds(bank, ops):
    for op in ops:
        assert (await bank.run(bank.book, op)).status_code == 200
    before = bank.amounts()
    late, confirm = await bank.run(bank.book, "try"), await bank.run(bank.book, "confirm")
    assert (late.status_code, late.headers["Assent-Barrier"]) == (409, "01")
    assert (confirm.status_code, bank.amounts()) == (500, before)
    assert "refused or cancelled" in confirm.text


def test_a_session_of_another_database_is_rejected(database, gid, assent_node):
    engine = database[1]
    elsewhere = create_engine(engine.url.set(database="elsewhere"))
    with Client(assent_node.url) as client, Session(engine) as session:
        options = {"barrier": Barrier(elsewhere), "check_back": CLOSED, "session": session}
        with pytest.raises(UsageError, match="another database or table"):
            client.send_on_commit(gid, fail, **options)
