"""The declarations of steps, and steps in a barrier."""

import json
from decimal import Decimal

import pytest
from bank import Entry, amounts
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from stage import run, running, until, worker_of

from assent import (
    NO_COMPENSATION,
    ActionResult,
    Call,
    Client,
    OutcomeUnknownError,
    RefusalError,
    RolledBackError,
    Signal,
    UsageError,
    Workflow,
)
from assent.sqlalchemy import AsyncBarrier, Barrier
from assent.testing import AsyncWorkflowTester
from assent.workflows import Flow, IdempotencyKey, ReplayError, Retry, step, workflow

GO = Signal("go", bool)


def plain(value: int) -> int: ...
def untyped(value): ...
def two_inputs(value: int, other: int) -> None: ...
def without_input(key: IdempotencyKey) -> None: ...
def with_session(value: int, session: Session) -> None: ...
def needs_result(value: int, result: ActionResult[int]) -> None: ...
async def asynchronous(value: int) -> None: ...


@pytest.mark.parametrize(
    ("function", "options", "message"),
    [
        (plain, {}, "exactly one of"),
        (plain, {"pivot": True, "read_only": True}, "exactly one of"),
        (plain, {"compensate": None}, "exactly one of"),
        (plain, {"compensate": NO_COMPENSATION}, "may run more than once"),
        (plain, {"compensate": plain, "barrier": None}, "may run more than once"),
        (plain, {"compensate": needs_result, "idempotent": True}, "allow None"),
        (plain, {"read_only": True, "retries": 3}, "no option 'retries'"),
        (plain, {"pivot": True, "key_lifetime": 60}, "no IdempotencyKey"),
        (untyped, {"read_only": True}, "return annotation"),
        (two_inputs, {"read_only": True}, "takes one input"),
        (without_input, {"pivot": True}, "must be its input"),
        (with_session, {"pivot": True}, "needs barrier="),
        (asynchronous, {"pivot": True, "barrier": Barrier(create_engine("sqlite://"))}, "a def"),
    ],
)
def test_an_unsafe_declaration_fails_at_import(function, options, message):
    with pytest.raises(TypeError, match=message):
        step(**options)(function)


def test_a_workflow_needs_a_queue():
    @workflow("any")
    async def any_workflow(flow: Flow, _: None) -> None: ...

    with pytest.raises(UsageError, match="queue"):
        Client("http://127.0.0.1:1").start_workflow(
            any_workflow, "g", None, callback="http://127.0.0.1:1/"
        )


def ledger(barrier, gid, on_commit=lambda _: None):
    def unbook(amount: Decimal, entry: ActionResult[int], session: Session) -> None:
        assert session.get_one(Entry, entry).amount == amount
        session.add(Entry(gid=gid, amount=-amount))

    @step(barrier=barrier, compensate=unbook)
    def book(amount: Decimal, session: Session, call: Call) -> int:
        session.add(entry := Entry(gid=gid, amount=amount))
        session.flush()
        call.on_commit(lambda: on_commit(call))
        if amount < 0:
            raise RefusalError("negative")
        return entry.id

    return book


def test_a_step_commits_once_and_only_a_committed_one_is_compensated(module_node, database, gid):
    def crash_after_commit(call):
        attempts.append(call.attempt)
        raise SystemExit

    engine, attempts = database[1], []
    book = ledger(Barrier(engine), gid, crash_after_commit)

    @workflow("books")
    async def books(flow: Flow, _: None) -> None:
        await flow.run(book, Decimal("1.5"), item=1)
        await flow.run(book, Decimal(-7), item=2)

    with pytest.raises(RolledBackError, match="negative"):
        run(module_node, books)
    assert (amounts(engine, gid), attempts) == ([Decimal("1.5"), Decimal("-1.5")], [1])


@pytest.mark.anyio
async def test_async_steps_run_on_the_loop_of_the_test(module_node, database, gid):
    engine = create_async_engine(database[2])

    async def unbook(amount: int, entry: ActionResult[int], session: AsyncSession) -> None:
        session.add(Entry(gid=gid, amount=-(await session.get_one(Entry, entry)).amount))

    barrier = AsyncBarrier(engine)
    # It leaves a connection in the pool, which belongs to this loop.
    await barrier.create_table()

    @step(barrier=barrier, compensate=unbook)
    async def book(amount: int, session: AsyncSession) -> int:
        session.add(entry := Entry(gid=gid, amount=amount))
        await session.flush()
        return entry.id

    @workflow("books")
    async def books(flow: Flow, amount: int) -> None:
        await flow.run(book, amount)
        await flow.wait_for(GO, timeout=86_400)

    async with AsyncWorkflowTester(worker_of(books), module_node) as tester:
        handle = await tester.start(books, 3)
        with pytest.raises(RolledBackError, match="timed out"):
            await tester.result(handle)
    await engine.dispose()
    assert amounts(database[1], gid) == [3, -3]


def test_a_barrier_that_a_deploy_adds_does_not_skip_the_compensation(module_node, database, gid):
    def version(**safety):
        @step(compensate=plain, **safety)
        def pay(value: int) -> None: ...

        @workflow("pays")
        async def pays(flow: Flow, _: None) -> None:
            await flow.run(pay, 1)
            await flow.wait_for(GO)

        return pays

    before, after = version(idempotent=True), version(barrier=Barrier(database[1]))
    with running(module_node, before, queue=gid) as tester:
        tester.start(before, None, gid=gid)
    with running(module_node, after, queue=gid) as tester:
        handle = tester.client.workflow(after, gid)
        handle.cancel()
        with pytest.raises(AssertionError, match="lost its record"):
            tester.result(handle)


def test_a_changed_input_is_found_and_never_compensated(module_node, gid):
    undone = []

    def version(cents, is_undone=True, **options):
        def refund(amount: int) -> None:
            undone.append(amount)

        @step(compensate=refund if is_undone else NO_COMPENSATION, idempotent=True)
        def charge(amount: int) -> None: ...

        @workflow(gid, **options)
        async def charges(flow: Flow, _: None) -> None:
            await flow.run(charge, cents)
            await flow.wait_for(GO)

        return charges

    with running(module_node, version(5), queue=gid) as tester:
        tester.start(version(5), None, gid=gid)
    assert worker_of(version(5), url=module_node.url).check_replay() == 1
    assert (
        worker_of(version(500, changed_steps=["charge"]), url=module_node.url).check_replay() == 1
    )
    with pytest.raises(ReplayError, match="lost its compensation"):
        worker_of(version(5, is_undone=False), url=module_node.url).check_replay()
    with pytest.raises(ReplayError, match="charge is on record with another input") as raised:
        worker_of(version(500), url=module_node.url).check_replay()
    assert list(raised.value.findings) == [gid]
    with running(module_node, version(500), queue=gid) as tester:
        handle = tester.client.workflow(version(500), gid)
        handle.cancel()
        with pytest.raises(UsageError, match="another input, which its compensation needs"):
            tester.result(handle)
    with running(module_node, version(5), queue=gid) as tester, pytest.raises(RolledBackError):
        tester.result(tester.client.workflow(version(5), gid))
    assert undone == [5]


def test_a_rollback_learns_the_outcome_of_a_step_with_a_key(module_node):
    charges, calls = {}, []

    def refund(_: None, charge_id: ActionResult[str], key: IdempotencyKey) -> None:
        calls.append((charge_id, key in charges))

    @step(compensate=refund, retry=Retry(max_attempts=1))
    def charge(_: None, key: IdempotencyKey) -> str:
        if key not in charges:
            charges[key] = "ch_1"
            try:
                raise TimeoutError
            except TimeoutError:
                raise RefusalError("no response") from None
        return charges[key]

    @workflow("pays")
    async def pays(flow: Flow, _: None) -> None:
        await flow.run(charge, None)

    with pytest.raises(RolledBackError, match="no result in 1 attempts"):
        run(module_node, pays)
    assert (len(charges), calls) == (1, [("ch_1", False)])


def test_parallel_steps_leave_a_connection_to_the_application(module_node, database, gid):
    engine = create_engine(database[1].url, pool_size=3, max_overflow=0, pool_timeout=0.01)
    in_use = []

    @step(barrier=Barrier(engine), compensate=NO_COMPENSATION, retry=Retry(max_attempts=1))
    def book(amount: int, session: Session) -> None:
        session.add(Entry(gid=gid, amount=amount))
        in_use.append(engine.pool.checkedout())

    @workflow("many")
    async def many(flow: Flow, count: int) -> None:
        await flow.gather(*(flow.run(book, at, item=at) for at in range(count)))

    worker = worker_of(many, url=module_node.url)
    with worker, Client(module_node.url) as client:
        client.start_workflow(many, gid, 60, queue=worker.queue).result()
    engine.dispose()
    assert sorted(amounts(database[1], gid)) == list(range(60))
    assert max(in_use) <= 2


def test_a_result_that_waits_for_a_worker_names_the_queue(module_node, gid):
    with Client(module_node.url) as client:
        handle = client.start_workflow(Workflow("lonely"), gid, None, queue="shpo")
        until(lambda: "shpo" in handle.status().waiting_for)
        with pytest.raises(OutcomeUnknownError, match="waits for a worker of the queue shpo"):
            handle.result(wait=0.05)
        handle.cancel()


def test_an_error_names_the_line_of_the_application(module_node, gid):
    @workflow("broken")
    async def broken(flow: Flow, _: None) -> None:
        json.loads("{")

    worker = worker_of(broken, url=module_node.url)
    with worker, Client(module_node.url) as client:
        handle = client.start_workflow(broken, gid, None, queue=worker.queue)
        assert "JSONDecodeError" in until(lambda: handle.status().error)
        with pytest.raises(OutcomeUnknownError, match=r"not ended yet.*JSONDecodeError"):
            handle.result(wait=0.05)
        assert "test_workflow_steps.py" in module_node._http.get(f"{module_node.url}/v1/stuck").text
