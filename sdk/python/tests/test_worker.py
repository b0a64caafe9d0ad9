"""A worker in its host: beside an event loop, in a fork, and at a shutdown."""

import asyncio
import gc
import signal
import subprocess
import sys
import threading
from contextlib import contextmanager

import httpx
import pytest
from stage import until, worker_of

from assent import ActionResult, AsyncClient, Client, RolledBackError, UsageError, Workflow
from assent.testing import Node
from assent.workflows import Flow, Retry, Worker, step, workflow

PROGRAM = """
import os, sys
from assent import Call, Client
from assent.workflows import Flow, Worker, step, workflow

@step(read_only=True)
def hold(_: None, call: Call) -> int:
    print("attempt", call.attempt, flush=True)
    sys.stdin.readline()
    return os.getpid()

@step(read_only=True)
def name(_: None) -> int:
    return os.getpid()

@workflow("pids")
async def pids(flow: Flow, holds: bool) -> list[int]:
    return [await flow.run(hold, None) if holds else 0, await flow.run(name, None)]

client = Client(sys.argv[1])
worker = Worker(client, queue=sys.argv[2], workflows=[pids])
"""


@pytest.fixture(scope="module")
def node():
    """No test skips its time, so a lease can run out."""
    with Node() as started:
        yield started


@contextmanager
def program(node, queue, main):
    command = [sys.executable, "-c", PROGRAM + main, node.url, queue]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as one:
        try:
            yield one
        finally:
            one.kill()


def queue_of(node, name):
    queues = httpx.get(f"{node.url}/v1/queues").json()["queues"]
    return next((one for one in queues if one["name"] == name), {})


def test_sigterm_lets_a_step_finish_and_hands_the_workflow_over(node, gid):
    with Client(node.url) as client, program(node, gid, "worker.run()") as first:
        handle = client.start_workflow(Workflow("pids"), gid, True, queue=gid)
        assert first.stdout.readline() == "attempt 1\n"
        first.send_signal(signal.SIGTERM)
        until(lambda: not queue_of(node, gid).get("workerCount"))
        first.send_signal(signal.SIGTERM)
        first.stdin.close()
        assert first.wait(60) == 0
        assert all(one.attempts == 0 for one in handle.status().pending)
        with program(node, gid, "worker.run()") as second:
            assert handle.result() == [first.pid, second.pid]


def test_a_fork_neither_stops_the_worker_of_its_parent_nor_lacks_its_own(node, gid):
    main = """
def pid_of_run(suffix):
    with Client(sys.argv[1]) as own:
        return own.start_workflow(pids, sys.argv[2] + suffix, False, queue=sys.argv[2]).result()[1]

reading, writing = os.pipe()
with worker:
    assert pid_of_run("-before") == os.getpid()
    child = os.fork()
    if child:
        os.read(reading, 1)
        assert pid_of_run("-after") == os.getpid()
if child:
    print("stopped", flush=True)
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
os.write(writing, b"x")
sys.stdin.readline()
with worker:
    assert pid_of_run("-child") == os.getpid()
"""
    with program(node, gid, main) as parent:
        assert parent.stdout.readline() == "stopped\n"
        parent.stdin.close()
        assert parent.wait(60) == 0


@pytest.mark.anyio
async def test_a_blocked_loop_loses_no_lease(node, gid):
    heartbeats, loop = threading.Semaphore(0), asyncio.get_running_loop()

    def count(request):
        if b'"events":[]' in request.content:
            heartbeats.release()

    @step(pivot=True)
    async def block(_: None) -> bool:
        # A lease has six heartbeats.
        return asyncio.get_running_loop() is loop and all(
            heartbeats.acquire(timeout=60) for _ in range(9)
        )

    @workflow("blocks")
    async def blocks(flow: Flow, _: None) -> bool:
        return await flow.run(block, None)

    with httpx.Client(event_hooks={"request": [count]}) as http:
        worker = Worker(Client(node.url, http=http), queue=gid, workflows=[blocks])
        async with worker, AsyncClient(node.url) as client:
            handle = await client.start_workflow(blocks, gid, None, queue=gid, retry_interval=1)
            assert await handle.result(wait=120)


def test_a_thread_that_times_out_is_reported_and_nothing_overtakes_it(node, gid):
    is_released, trace = threading.Event(), []

    def release(_: None, seat: ActionResult[int | None]) -> None:
        trace.append(f"release {seat}")

    @step(compensate=release, idempotent=True, timeout=0.2, retry=Retry(initial_interval=0.01))
    def hold(_: None) -> int:
        is_released.wait()
        trace.append("hold")
        return 7

    @workflow("hangs")
    async def hangs(flow: Flow, holds: bool) -> None:
        if holds:
            await flow.run(hold, None)

    worker = worker_of(hangs, url=node.url, queue=gid, concurrency=2)
    with worker, Client(node.url) as client:
        handle = client.start_workflow(hangs, gid, True, queue=gid)
        until(lambda: "did not answer within 200 ms" in handle.status().error)
        handle.cancel()
        client.start_workflow(hangs, f"{gid}-other", False, queue=gid).result()
        is_released.set()
        with pytest.raises(RolledBackError):
            handle.result()
    assert trace == ["hold", "release 7"]


@pytest.mark.parametrize("timeout", [0.2, 60])
def test_no_compensation_overtakes_an_async_step(node, gid, timeout):
    has_begun, is_released, trace = threading.Event(), threading.Event(), []

    def place_hold():
        has_begun.set()
        is_released.wait(60)
        trace.append("hold")

    def release(_: None) -> None:
        trace.append("release")

    @step(compensate=release, idempotent=True, timeout=timeout)
    async def hold(_: None) -> None:
        await asyncio.to_thread(place_hold)

    @step(read_only=True)
    async def witness(_: None) -> None:
        """Its cancellation shows that the worker knows of the rollback."""
        try:
            await asyncio.Event().wait()
        finally:
            threading.Timer(0.5, is_released.set).start()

    @workflow("holds")
    async def holds(flow: Flow, _: None) -> None:
        await flow.gather(flow.run(hold, None), flow.run(witness, None))

    with worker_of(holds, url=node.url, queue=gid), Client(node.url) as client:
        handle = client.start_workflow(holds, gid, None, queue=gid)
        assert has_begun.wait(60)
        handle.cancel()
        with pytest.raises(RolledBackError):
            handle.result(wait=60)
    assert trace == ["hold", "release"]


def test_steps_that_wait_for_workflows_leave_them_room(node, gid):
    client = Client(node.url)

    @step(read_only=True)
    def quote(payee: int) -> int:
        return payee

    @workflow("payout")
    async def payout(flow: Flow, payee: int) -> int:
        return await flow.run(quote, payee)

    @step(read_only=True)
    def await_payout(payee: int) -> int:
        return client.start_workflow(payout, f"{gid}-{payee}", payee, queue=gid).result(wait=60)

    @workflow("pay-run")
    async def pay_run(flow: Flow, count: int) -> int:
        return sum(await flow.gather(*(flow.run(await_payout, n, item=n) for n in range(count))))

    with client, worker_of(payout, pay_run, url=node.url, queue=gid, concurrency=1):
        assert client.start_workflow(pay_run, gid, 4, queue=gid).result(wait=60) == 6


def test_a_shutdown_ends_at_its_deadline(node, gid, caplog):
    has_begun, is_released = threading.Event(), threading.Event()

    @step(read_only=True)
    def hang(_: None) -> None:
        has_begun.set()
        # Shorter than the default deadline.
        is_released.wait(20)

    @workflow("hangs")
    async def hangs(flow: Flow, _: None) -> None:
        await flow.run(hang, None)

    with (
        worker_of(hangs, url=node.url, queue=gid, shutdown_timeout=0.1),
        Client(node.url) as client,
    ):
        client.start_workflow(hangs, gid, None, queue=gid)
        assert has_begun.wait(60)
    is_released.set()
    assert "1 workflows go to other workers" in caplog.text


def test_a_pivot_neither_waits_for_a_slot_nor_loses_its_late_result(node, gid):
    is_paying, is_released, held = threading.Event(), threading.Event(), []

    @step(read_only=True)
    def hog(at: int) -> None:
        held.append(at)
        is_released.wait()

    @step(pivot=True, timeout=0.2)
    def pay(_: None) -> str:
        is_paying.set()
        is_released.wait()
        return "paid"

    @workflow("crowded")
    async def crowded(flow: Flow, pays: bool) -> str:
        if pays:
            return await flow.run(pay, None)
        return str(await flow.gather(*(flow.run(hog, at, item=at) for at in range(5))))

    worker = worker_of(crowded, url=node.url, queue=gid, concurrency=2)
    with worker, Client(node.url) as client:
        client.start_workflow(crowded, f"{gid}-hog", False, queue=gid)
        until(lambda: len(held) == 2)
        handle = client.start_workflow(crowded, gid, True, queue=gid)
        until(lambda: handle.status().error)
        assert (is_paying.is_set(), len(held)) == (True, 2)
        is_released.set()
        assert handle.result() == "paid"


def test_sleeping_workflows_hold_no_thread_and_no_object(node, gid):
    @workflow("sleeps")
    async def sleeps(flow: Flow, _: None) -> None:
        await flow.sleep("year", 365 * 86_400)

    def live_count():
        gc.collect()
        return sum(type(one) is Flow and one.gid.startswith(gid) for one in gc.get_objects())

    before = set(threading.enumerate())
    with worker_of(sleeps, url=node.url, queue=gid), Client(node.url) as client:
        handles = [
            client.start_workflow(sleeps, f"{gid}-{at}", None, queue=gid) for at in range(50)
        ]
        for handle in handles:
            until(lambda handle=handle: handle.status().activity == "sleeping")
        until(
            lambda: [one.name for one in set(threading.enumerate()) - before] == ["assent-poller"]
        )
        assert live_count() == 0
    until(lambda: not set(threading.enumerate()) - before)


def test_a_worker_rejects_a_client_that_it_cannot_use():
    with pytest.raises(UsageError, match=r"httpx\.Client"):
        Worker(AsyncClient("http://127.0.0.1:1", http=httpx.AsyncClient()), queue="q")
