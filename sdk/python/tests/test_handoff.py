"""No retry repeats what a handler hands to a thread, to a task or to the cluster."""

import asyncio
import json
import multiprocessing.pool
import threading
import time
import uuid
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace
from typing import Annotated

import httpx
import pytest
from bank import Entry
from fastapi import BackgroundTasks, Depends
from sqlalchemy import create_engine, event, insert
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only

from assent import (
    ActionResult,
    Call,
    Client,
    Signal,
    Step,
    UsageError,
    Workflow,
    _watch,
    outside_barrier,
)
from assent.sqlalchemy import Barrier

pytestmark = pytest.mark.anyio


def pay(bank):
    with bank.observer.begin() as connection:
        connection.execute(insert(Entry).values(gid=bank.gid, amount=1))


def quietly(job, *arguments):
    with suppress(UsageError):
        job(*arguments)


@pytest.fixture
def pool():
    with ThreadPoolExecutor(1) as one:
        yield one


@pytest.mark.parametrize("how", ["submit", "run_in_executor", "to_thread", "Thread", "create_task"])
async def test_a_write_in_a_thread_fails_the_call(async_bank, pool, how):
    def job():
        with suppress(UsageError):
            pay(async_bank)

    async def task():
        job()

    async def handler() -> None:
        if how == "submit":
            pool.submit(job).result()
        elif how == "run_in_executor":
            await asyncio.get_running_loop().run_in_executor(None, job)
        elif how == "Thread":
            (thread := threading.Thread(target=job)).start()
            thread.join()
        else:
            await (asyncio.to_thread(job) if how == "to_thread" else asyncio.create_task(task()))

    await async_bank.check_retried(await async_bank.call(handler), "a second session")
    # The pool's thread was started in the failed call.
    pool.submit(pay, async_bank).result()
    assert async_bank.amounts() == [1, 1]


@pytest.mark.parametrize("how", ["thread", "task"])
async def test_work_that_outlives_its_call_writes_only_after_a_commit(async_bank, pool, how):
    errors, jobs, has_ended = [KeyError("first")], [], threading.Event()

    async def handler() -> None:
        async def task():
            await asyncio.to_thread(has_ended.wait)
            async with AsyncSession(async_bank.engine) as other, other.begin():
                other.add(async_bank.entry())

        if how == "task":
            jobs.append(asyncio.create_task(task()))
        else:
            jobs.append(pool.submit(lambda: (has_ended.wait(), pay(async_bank))))
        if errors:
            raise errors.pop()

    statuses = [(await async_bank.call(handler)).status_code for _ in range(3)]
    has_ended.set()
    results = await asyncio.gather(*map(asyncio.wrap_future, jobs), return_exceptions=True)
    assert (statuses, async_bank.amounts()) == ([500, 200, 200], [1])
    assert isinstance(results[0], UsageError)


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("what", ["write", "message"])
async def test_a_thread_waits_for_the_outcome_of_the_commit(
    bank, pool, cluster, monkeypatch, what, commits
):
    is_committing, is_waiting, jobs = threading.Event(), threading.Event(), []
    deadline = _watch.Deadline
    monkeypatch.setattr(_watch, "Deadline", lambda wait: (is_waiting.set(), deadline(wait))[1])

    def before_commit(_):
        is_committing.set()
        assert is_waiting.wait(30)
        if not commits:
            raise ConnectionResetError

    def job():
        is_committing.wait(30)
        try:
            pay(bank) if what == "write" else STARTS["message"](cluster[0], "receipt-991")
        finally:
            is_waiting.set()

    def work(session):
        event.listen(session.connection(), "commit", before_commit)
        jobs.append(pool.submit(job))

    assert (await bank.run(work)).status_code == (200 if commits else 500)
    await asyncio.gather(asyncio.wrap_future(jobs[0]), return_exceptions=True)
    assert len(bank.amounts() + cluster[1]) == commits


@pytest.mark.parametrize("commits", [True, False])
async def test_a_task_waits_for_the_outcome_of_the_commit(async_bank, monkeypatch, commits):
    is_committing, is_waiting, jobs = asyncio.Event(), asyncio.Event(), []
    deadline = _watch.Deadline
    monkeypatch.setattr(_watch, "Deadline", lambda wait: (is_waiting.set(), deadline(wait))[1])

    def before_commit(_):
        is_committing.set()
        await_only(is_waiting.wait())
        if not commits:
            raise ConnectionResetError

    async def handler(session: AsyncSession) -> None:
        async def task():
            await is_committing.wait()
            try:
                async with AsyncSession(async_bank.engine) as other, other.begin():
                    other.add(async_bank.entry())
            finally:
                is_waiting.set()

        event.listen((await session.connection()).sync_connection, "commit", before_commit)
        jobs.append(asyncio.create_task(task()))

    assert (await async_bank.call(handler)).status_code == (200 if commits else 500)
    await asyncio.gather(*jobs, return_exceptions=True)
    assert async_bank.amounts() == ([1] if commits else [])


@pytest.mark.parametrize("how", ["executor", "closure", "task", "background"])
async def test_work_that_would_use_the_session_later_fails_the_call(bank, pool, monkeypatch, how):
    monkeypatch.setattr(_watch, "_STRAY_WAIT", 0.01)
    has_ended, jobs = threading.Event(), []

    def job(repository):
        has_ended.wait(30)
        repository.session.add(bank.entry())

    async def task(repository):
        await asyncio.Event().wait()
        job(repository)

    def blocking(session: Session, tasks: BackgroundTasks) -> None:
        repository = SimpleNamespace(session=session)
        if how == "background":
            has_ended.set()
            tasks.add_task(job, repository)
        elif how == "task" and bank.is_async:
            jobs.append(asyncio.create_task(task(repository)))
        elif how == "closure":
            threading.Thread(target=lambda: quietly(job, repository)).start()
        else:
            pool.submit(job, repository)

    async def asynchronous(session: AsyncSession, tasks: BackgroundTasks) -> None:
        blocking(session, tasks)

    response = await bank.call(asynchronous if bank.is_async else blocking)
    has_ended.set()
    for one in jobs:
        one.cancel()
    await bank.check_retried(response, "has the barrier's session")


async def test_awaited_work_may_use_the_session(bank, pool):
    def blocking(session: Session) -> None:
        pool.submit(bank.book, session).result()

    async def asynchronous(session: AsyncSession) -> None:
        await asyncio.create_task(session.run_sync(bank.book))

    response = await bank.call(asynchronous if bank.is_async else blocking)
    assert (response.status_code, bank.amounts()) == (200, [1])


@pytest.mark.parametrize("when", ["before COMMIT", "during COMMIT"])
async def test_a_blocking_write_on_the_loop_is_neither_awaited_nor_lost(
    async_bank, monkeypatch, when
):
    async def blocked(_):
        raise AssertionError("the loop is blocked")

    monkeypatch.setattr(_watch.BlockingIo, "sleep", staticmethod(blocked))
    may_write, jobs = asyncio.Event(), []

    def on_update(_connection, _cursor, statement, *_):
        if statement.startswith("UPDATE"):
            may_write.set()
            # The barrier's last statement has passed its checks, and the task runs now.
            await_only(asyncio.wait(jobs))

    def on_commit(_):
        may_write.set()
        await_only(asyncio.wait(jobs))

    async def handler(session: AsyncSession) -> None:
        async def task():
            await may_write.wait()
            pay(async_bank)

        connection = (await session.connection()).sync_connection
        if when == "before COMMIT":
            event.listen(connection, "after_cursor_execute", on_update)
        else:
            event.listen(connection, "commit", on_commit)
        jobs.append(asyncio.create_task(task()))

    response = await async_bank.call(handler)
    if when == "before COMMIT":
        assert isinstance(jobs[0].exception(), UsageError)
        await async_bank.check_retried(response, "thread or task")
    else:
        assert (response.status_code, async_bank.amounts()) == (200, [1])


@pytest.mark.parametrize("where", ["failed call", "dependency of a repeat"])
@pytest.mark.parametrize("how", ["ThreadPool", "consumer"])
async def test_a_long_lived_worker_keeps_no_guard(async_bank, cluster, caplog, how, where):
    workers, has_job = [], asyncio.Event()

    def job():
        pay(async_bank)
        STARTS["message"](cluster[0], "receipt-991")

    async def consume():
        await has_job.wait()
        await asyncio.to_thread(job)

    async def start():
        is_pool = how == "ThreadPool"
        workers.append(
            multiprocessing.pool.ThreadPool(1) if is_pool else asyncio.create_task(consume())
        )

    async def failing() -> None:
        await start()
        raise KeyError("broken")

    async def repeat(_: Annotated[None, Depends(start)]) -> None: ...

    if where == "failed call":
        assert (await async_bank.call(failing)).status_code == 500
    else:
        await async_bank.run(lambda _: None)
        assert (await async_bank.call(repeat)).status_code == 200
    if how == "ThreadPool":
        with workers[0] as threads:
            threads.apply(job)
    else:
        has_job.set()
        await workers[0]
    assert (async_bank.amounts(), len(cluster[1])) == ([1], 1)
    assert caplog.text.count("is no longer guarded") == (where == "failed call")


def pay_in_process(url, gid):
    pay(SimpleNamespace(observer=create_engine(url), gid=gid))


@pytest.mark.filterwarnings("ignore:.*use of fork")
async def test_a_process_that_a_call_has_forked_keeps_no_guard(async_bank):
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as processes:
        response = await async_bank.run(lambda _: processes.submit(abs, 1).result())
        processes.submit(pay_in_process, async_bank.observer.url, async_bank.gid).result()
    assert (response.status_code, async_bank.amounts()) == (200, [1])


async def test_a_thread_outside_the_barrier_may_have_unwritten_changes(bank, pool):
    has_added, has_ended, jobs = threading.Event(), threading.Event(), []

    def audit():
        with Session(bank.observer) as other, other.begin():
            other.add(bank.entry())
            has_added.set()
            has_ended.wait(30)

    def work(_):
        with outside_barrier():
            jobs.append(pool.submit(audit))
        has_added.wait(30)

    response = await bank.run(work)
    has_ended.set()
    jobs[0].result()
    assert (response.status_code, bank.amounts()) == (200, [1])


@pytest.mark.parametrize("has_expired", [False, True])
@pytest.mark.parametrize("how", ["closure", "callback"])
async def test_the_work_of_a_failed_call_is_guarded_for_a_time(
    async_bank, pool, monkeypatch, how, has_expired
):
    monkeypatch.setattr(_watch, "_GUARD_LIFE", 0 if has_expired else 600)
    has_ended, outcome = threading.Event(), Future()

    def write(*_):
        try:
            outcome.set_result(pay(async_bank))
        except UsageError as error:
            outcome.set_result(error)

    async def handler() -> None:
        if how == "closure":
            threading.Thread(target=lambda: (has_ended.wait(30), write())).start()
        else:
            pool.submit(has_ended.wait, 30).add_done_callback(write)
        raise KeyError("broken")

    assert (await async_bank.call(handler)).status_code == 500
    has_ended.set()
    assert isinstance(outcome.result(30), UsageError) != has_expired
    assert async_bank.amounts() == ([1] if has_expired else [])


@pytest.fixture
def cluster():
    sent = []

    def respond(request):
        sent.append(json.loads(request.content))
        return httpx.Response(200, json={"dtm_result": "SUCCESS", "status": "prepared"})

    http = httpx.Client(transport=httpx.MockTransport(respond))
    return Client("http://127.0.0.1:1", http=http), sent


URL = "http://127.0.0.1:1"
ORDER = Workflow("order")
STARTS = {
    "saga": lambda client, gid: client.submit_saga(gid, [Step(URL, {}, compensate=URL)]),
    "message": lambda client, gid: client.send_message(gid, [Step(URL, {})]),
    "tcc": lambda client, gid: client.tcc(gid).__enter__(),
    "workflow": lambda client, gid: client.start_workflow(ORDER, gid, {}, callback=URL),
    "signal": lambda client, _: client.workflow(ORDER, "g").signal(Signal("s", repeatable=True), 1),
}


@pytest.mark.parametrize("barrier", [True, False])
@pytest.mark.parametrize("kind", list(STARTS))
async def test_a_random_gid_sends_nothing(async_bank, cluster, pool, kind, barrier):
    client, sent = cluster

    async def handler(call: Call) -> None:
        pool.submit(STARTS[kind], client, f"{call.gid}-{uuid.uuid4()}").exception()

    response = await async_bank.call(handler, barrier=barrier)
    assert (response.status_code, sent) == (500, [])
    assert "is not from the call" in response.text


async def test_a_background_task_without_a_barrier_may_use_any_gid(async_bank, cluster):
    client, sent = cluster

    async def handler(tasks: BackgroundTasks) -> None:
        tasks.add_task(STARTS["message"], client, "receipt-991")

    assert (await async_bank.call(handler, barrier=False)).status_code == 200
    assert [one["gid"] for one in sent] == ["receipt-991"]


async def test_a_gid_may_come_from_the_actions_result(async_bank, cluster):
    client, sent = cluster

    async def refund(payment: ActionResult[int]) -> None:
        STARTS["message"](client, f"refund-{payment}")

    await async_bank.run(lambda _: 991)
    assert (await async_bank.call(refund, "compensate")).status_code == 200
    assert [one["gid"] for one in sent] == ["refund-991"]


async def test_a_workers_own_transaction_may_use_any_gid(async_bank, cluster):
    client, sent = cluster
    has_job, workers = asyncio.Event(), []

    async def consume():
        await has_job.wait()
        check_back = {"barrier": Barrier(async_bank.observer), "check_back": URL}
        with client.message_transaction(f"{async_bank.gid}-990", [Step(URL, {})], **check_back):
            STARTS["message"](client, "receipt-991")

    async def failing() -> None:
        workers.append(asyncio.create_task(consume()))
        raise KeyError("broken")

    assert (await async_bank.call(failing)).status_code == 500
    has_job.set()
    await workers[0]
    assert "receipt-991" in [one["gid"] for one in sent]


async def test_only_a_stable_gid_is_sent_before_the_commit(async_bank, cluster):
    client, sent = cluster

    def send(gid):
        STARTS["message"](client, gid)

    gids = [f"pay-{time.time()}", "pay-4", "xKqWbTnaRzPd"]

    async def unstable() -> None:
        send(gids.pop())

    while gids:
        assert (await async_bank.call(unstable, content='{"id":42}')).status_code == 500
    assert sent == []

    async def stable(order: dict, call: Call, tasks: BackgroundTasks) -> None:
        send(f"{call.gid}-{call.branch_id}-payOut")
        send(f"order:{order['id']}")
        with outside_barrier():
            send("row-7")
        tasks.add_task(send, str(uuid.uuid4()))

    assert (await async_bank.call(stable, content='{"id":42}')).status_code == 200
    assert len(sent) == 4
