"""No retry repeats what a handler hands to a thread, to a task or to the cluster."""

import asyncio
import json
import multiprocessing.pool
import queue
import threading
import time
import uuid
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from types import SimpleNamespace
from typing import Annotated
from unittest.mock import Mock

import anyio
import httpx
import pytest
from asgiref.sync import async_to_sync, sync_to_async
from bank import Bank, Entry
from fastapi import BackgroundTasks, Depends
from sqlalchemy import create_engine, event, insert
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only

from assent import (
    ActionResult,
    Call,
    Client,
    OutcomeUnknownError,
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


def pay_later(bank, may_pay, outcome):
    may_pay.wait(30)
    try:
        outcome.set_result(pay(bank))
    except UsageError as error:
        outcome.set_result(error)


async def through(how, job):
    if how == "anyio":
        await anyio.to_thread.run_sync(job)
    elif how == "asgiref":
        await sync_to_async(async_to_sync(sync_to_async(job)))()
    else:
        await asyncio.to_thread(job)


@pytest.mark.parametrize("how", ["task", "anyio", "asgiref", "Thread", "Timer", "callback"])
async def test_unawaited_work_pays_once_however_late(async_bank, pool, monkeypatch, how):
    monkeypatch.setattr(_watch, "_REFUSAL_TIME", 0)
    errors, may_pay, outcomes, tasks = [KeyError("first")], threading.Event(), [], []

    async def handler() -> None:
        # The handler is no worker, whatever it takes from a queue.
        (replies := queue.Queue()).put(1)
        replies.get()
        outcomes.append(Future())
        job = partial(pay_later, async_bank, may_pay, outcomes[-1])
        if how == "Thread":
            threading.Thread(target=job).start()
        elif how == "Timer":
            threading.Timer(0, job).start()
        elif how == "callback":
            pool.submit(may_pay.wait, 30).add_done_callback(lambda _: job())
        else:
            tasks.append(asyncio.create_task(through(how, job)))
        if errors:
            raise errors.pop()

    statuses = [(await async_bank.call(handler)).status_code for _ in range(3)]
    may_pay.set()
    refused, _ = await asyncio.gather(*map(asyncio.wrap_future, outcomes))
    await asyncio.gather(*tasks)
    assert (statuses, async_bank.amounts()) == ([500, 200, 200], [1])
    assert "outside_barrier()" in str(refused)


@pytest.mark.parametrize("has_expired", [False, True])
async def test_a_polling_loop_is_refused_for_a_time(async_bank, monkeypatch, has_expired):
    monkeypatch.setattr(_watch, "_REFUSAL_TIME", 0 if has_expired else 600)
    has_ended, tasks = asyncio.Event(), []

    async def poll():
        await has_ended.wait()
        for _ in range(3):
            await asyncio.create_task(asyncio.to_thread(quietly, pay, async_bank))

    async def pay_last():
        await tasks[0]
        quietly(pay, async_bank)

    async def handler() -> None:
        tasks.extend(map(asyncio.create_task, (poll(), pay_last())))
        raise KeyError("broken")

    assert (await async_bank.call(handler)).status_code == 500
    has_ended.set()
    await tasks[1]
    assert async_bank.amounts() == ([1, 1] if has_expired else [])


async def test_a_connection_pool_is_no_queue_of_jobs(database, gid):
    async with Bank(database, gid, is_async=True, pool_size=1, max_overflow=0) as bank:
        tasks, connections = [], queue.LifoQueue()

        async def task():
            connections.put(1)
            connections.get()
            # It waits for the barrier's connection.
            async with bank.engine.begin() as connection:
                await connection.execute(insert(Entry).values(gid=gid, amount=1))

        async def handler() -> None:
            tasks.append(asyncio.create_task(task()))
            raise KeyError("broken")

        assert (await bank.call(handler)).status_code == 500
        with pytest.raises(UsageError):
            await tasks[0]
        assert bank.amounts() == []


async def test_a_consumer_is_guarded_during_the_handler(async_bank):
    async def consume(jobs):
        quietly(await jobs.get(), async_bank)

    async def handler() -> None:
        (jobs := asyncio.Queue()).put_nowait(pay)
        await asyncio.create_task(consume(jobs))

    await async_bank.check_retried(await async_bank.call(handler), "a second session")
    await Mock(asyncio.Queue()).get()


@pytest.mark.parametrize("where", ["failed call", "dependency of a repeat"])
@pytest.mark.parametrize("how", ["ThreadPool", "Queue", "consumer", "wait_for"])
async def test_a_long_lived_worker_keeps_no_guard(async_bank, cluster, how, where):
    workers, jobs = [], queue.Queue() if how == "Queue" else asyncio.Queue()

    def job():
        pay(async_bank)
        STARTS["message"](cluster[0], "receipt-991")

    async def consume():
        taken = await (asyncio.wait_for(jobs.get(), 30) if how == "wait_for" else jobs.get())
        await asyncio.to_thread(taken)

    async def start():
        if how == "ThreadPool":
            workers.append(multiprocessing.pool.ThreadPool(1))
        elif how == "Queue":
            workers.append(threading.Thread(target=lambda: jobs.get(timeout=30)()))
            workers[0].start()
        else:
            workers.append(asyncio.create_task(consume()))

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
        jobs.put_nowait(job)
        await (asyncio.to_thread(workers[0].join) if how == "Queue" else workers[0])
    assert (async_bank.amounts(), len(cluster[1])) == ([1], 1)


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


@pytest.mark.filterwarnings("ignore:.*use of fork")
async def test_a_forked_process_that_is_no_worker_cannot_write(async_bank):
    def work(_):
        arguments = (pay_in_process, async_bank.observer.url, async_bank.gid)
        process = multiprocessing.get_context("fork").Process(target=quietly, args=arguments)
        process.start()
        process.join()
        assert process.exitcode == 0

    assert ((await async_bank.run(work)).status_code, async_bank.amounts()) == (200, [])


async def test_a_raw_connection_may_only_read(bank):
    def send(statement):
        with closing(bank.observer.raw_connection()) as raw, raw.cursor() as cursor:
            cursor.execute(statement)
            rows = [tuple(row) for row in cursor] if cursor.description else []
            raw.commit()
            return rows

    pay = f"INSERT INTO entry (gid, amount) VALUES ('{bank.gid}', 5)"

    def swallowing(_):
        with suppress(UsageError):
            send(pay)

    def allowed(_):
        assert send("SELECT 7") == [(7,)]
        with outside_barrier():
            send(pay)

    await bank.check_retried(await bank.run(swallowing), "every retry would repeat it")
    assert (await bank.run(allowed, "compensate")).status_code == 200
    assert bank.amounts() == [1, 5]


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


@pytest.mark.parametrize("kind", ["saga", "message", "tcc"])
async def test_only_a_handlers_gid_is_remembered(async_bank, cluster, kind):
    client, sent = cluster

    async def handler(call: Call) -> None:
        STARTS[kind](client, f"{call.gid}-payout")

    await async_bank.call(handler)
    STARTS[kind](client, "outside")
    options = [one.get("branch_headers", {}).get("Assent-Options") for one in sent]
    assert (options[0], options[-1]) == ('{"gid_retention_ms_min":7776000000}', None)


@pytest.mark.parametrize(
    "message",
    [
        'Assent-Options has no field "gid_retention_ms_min"',
        "it has a gid retention, and this needs cluster version 14",
        "it has labels or options of steps, and this needs cluster version 9",
    ],
)
async def test_a_handlers_start_goes_without_the_retention_on_an_old_node(async_bank, message):
    def respond(request):
        if b"gid_retention_ms_min" not in request.content:
            return httpx.Response(200, json={"dtm_result": "SUCCESS"})
        return httpx.Response(400, json={"message": message})

    client = Client(URL, http=httpx.Client(transport=httpx.MockTransport(respond)))

    async def handler(call: Call) -> None:
        STARTS["saga"](client, f"{call.gid}-payout")

    assert (await async_bank.call(handler)).status_code == 200


@pytest.mark.parametrize("lost", ["prepare", "abort"])
async def test_a_handler_cannot_rule_out_that_its_retry_pays(async_bank, lost):
    def respond(request):
        if request.url.path.endswith(lost):
            return httpx.Response(503, json={"code": "NO_LEADER"})
        return httpx.Response(200, json={"dtm_result": "SUCCESS"})

    http = httpx.Client(transport=httpx.MockTransport(respond))
    client, errors = Client(URL, http=http, total_timeout=0.1), []

    def pay(gid):
        try:
            with client.tcc(gid):
                raise KeyError("no funds")
        except Exception as error:
            errors.append(isinstance(error, OutcomeUnknownError))

    async def handler(call: Call) -> None:
        pay(f"{call.gid}-payout")

    await async_bank.call(handler)
    pay("outside")
    assert errors == [True, False]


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
    jobs, workers = asyncio.Queue(), []

    async def consume():
        await jobs.get()
        check_back = {"barrier": Barrier(async_bank.observer), "check_back": URL}
        with client.message_transaction(f"{async_bank.gid}-990", [Step(URL, {})], **check_back):
            STARTS["message"](client, "receipt-991")

    async def failing() -> None:
        workers.append(asyncio.create_task(consume()))
        raise KeyError("broken")

    assert (await async_bank.call(failing)).status_code == 500
    jobs.put_nowait(1)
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
