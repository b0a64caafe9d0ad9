"""Children and fan-outs, beyond what the conformance suite checks for every SDK."""

import threading
from decimal import Decimal
from typing import Any

import httpx
import pytest
from pydantic import BaseModel, PositiveInt
from stage import running, until, worker_of

from assent import (
    NO_COMPENSATION,
    Cancellation,
    Client,
    EffectsRemainError,
    RefusalError,
    RolledBackError,
    Signal,
    UsageError,
)
from assent.workflows import Flow, IdempotencyKey, _fan_out, _raw, _slices, step, workflow

GO = Signal("go", bool)
trace = []


@pytest.fixture(autouse=True)
def _empty_trace():
    trace.clear()


def refund(payee: int) -> None:
    trace.append(("refund", payee))


@step(compensate=refund, idempotent=True)
def debit(payee: int) -> None:
    trace.append(("debit", payee))


@step(pivot=True)
def pay(payee: int, key: IdempotencyKey) -> None:
    if payee == 13:
        raise RefusalError("no such account")
    trace.append(("pay", payee))


@workflow("payout")
async def payout(flow: Flow, payee: PositiveInt) -> Decimal:
    await flow.run(debit, payee)
    await flow.run(pay, payee)
    if payee == 14:
        raise RefusalError("it cannot be booked")
    return Decimal("0.10") * payee


@workflow("hold")
async def hold(flow: Flow, payee: int) -> None:
    await flow.run(debit, payee)
    await flow.wait_for(GO)


def result_of(node, parent, *children):
    with running(node, parent, payout, hold, *children) as tester:
        return tester.result(tester.start(parent, None))


def test_each_independent_item_has_its_value_or_its_error(module_node):
    @workflow("run")
    async def run(flow: Flow, _: None) -> list[str]:
        outcomes = await flow.fan_out("pay", payout, [12, 13, 14], independent=True)
        assert outcomes[0] == Decimal("1.20")
        assert outcomes[1].failure.step == "pay"
        assert [one.step for one in outcomes[2].failure.effects] == ["debit", "pay"]
        return [type(one).__name__ for one in outcomes]

    assert result_of(module_node, run) == ["Decimal", "RolledBackError", "EffectsRemainError"]
    assert [payee for what, payee in trace if what == "refund"] == [13]


def test_no_handler_of_refusals_pays_again_for_a_child_whose_payout_stands(module_node):
    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        try:
            await flow.child("pay", payout, 14, optional=True)
        except (RefusalError, RolledBackError):
            await flow.child("again", payout, 1)

    with pytest.raises(EffectsRemainError, match="cannot be booked"):
        result_of(module_node, run)
    assert trace == [("debit", 14), ("pay", 14)]


def test_a_child_whose_payout_stands_gets_no_fallback(module_node):
    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        try:
            await flow.child("pay", payout, 14)
        except EffectsRemainError:
            await flow.child("again", payout, 1)

    with pytest.raises(EffectsRemainError, match="cannot be booked"):
        result_of(module_node, run)
    assert trace == [("debit", 14), ("pay", 14)]


def test_a_cancelled_run_starts_no_further_payout(module_node, gid):
    has_cancelled, paid = threading.Event(), []

    @step(pivot=True)
    def send(payee: int, key: IdempotencyKey) -> None:
        trace.append(("send", payee))
        assert payee < 3 or has_cancelled.wait(60)

    @step(compensate=NO_COMPENSATION, idempotent=True)
    def book(payee: int) -> None:
        paid.append(payee)

    @workflow("item")
    async def item(flow: Flow, payee: int) -> None:
        await flow.run(send, payee)
        await flow.run(book, payee)

    @workflow("run")
    async def run(flow: Flow, _: None) -> list[str]:
        outcomes = await flow.fan_out("pay", item, range(12), concurrency=2, independent=True)
        return ["paid" if one is None else one.failure.kind for one in outcomes]

    with worker_of(run, item, url=module_node.url) as worker, Client(module_node.url) as client:
        handle = client.start_workflow(run, gid, None, queue=worker.queue)
        until(lambda: len(trace) == 5)
        assert handle.cancel() is Cancellation.PENDING
        query = f"{module_node.url}/api/dtmsvr/queryWorkflow?gid={gid}~pay:0"
        until(lambda: httpx.get(query, trust_env=False).json().get("cancellation"))
        has_cancelled.set()
        assert handle.result(wait=60) == ["paid"] * 5 + ["cancelled"] * 7
    assert sorted(paid) == sorted(payee for _, payee in trace) == [0, 1, 2, 3, 4]


@pytest.mark.parametrize(
    ("items", "options", "problem"),
    [
        ([1, -1], {}, "item 1"),
        ({1, 2}, {}, "a list, not a set"),
        ([1], {"concurrency": 201}, "from 1 to 200"),
        ([1, 2], {"labels": lambda payee: {"to": "a,b"[:payee]}}, "labels of item 1"),
        ([1], {"labels": lambda payee: {"to": payee}}, "labels of item 0"),
        ([1], {"queue": "other"}, "no option 'queue'"),
    ],
)
def test_a_wrong_fan_out_pays_nobody(module_node, items, options, problem):
    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        await flow.fan_out("pay", payout, items, **options)

    with pytest.raises(UsageError, match=problem):
        result_of(module_node, run)
    assert trace == []


def test_a_fan_out_runs_beside_the_function_and_may_be_empty(module_node):
    @workflow("run")
    async def run(flow: Flow, _: None) -> list[Decimal]:
        payees = [1, 2]
        paying = flow.fan_out("pay", payout, payees, concurrency=1)
        payees.clear()
        await flow.sleep("nap", 60)
        return await flow.fan_out("none", payout, payees) + await paying

    assert result_of(module_node, run) == [Decimal("0.1"), Decimal("0.2")]


def test_a_failed_gather_does_not_wait_for_the_other_children(module_node):
    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        await flow.gather(flow.child("hold", hold, 1), flow.child("pay", payout, 13))

    with pytest.raises(RolledBackError, match="no such account"):
        result_of(module_node, run)
    assert trace.count(("refund", 1)) >= trace.count(("debit", 1))


@pytest.mark.parametrize("final", [lambda flow: flow.commit(), lambda flow: flow.run(pay, 2)])
def test_nothing_becomes_final_beside_a_running_child(module_node, final):
    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        child = flow.child("hold", hold, 1)
        final(flow)
        await child

    with pytest.raises(UsageError, match="step hold"):
        result_of(module_node, run)
    assert ("pay", 2) not in trace


def test_a_new_field_of_a_childs_input_blocks_no_running_parent(module_node):
    class Old(BaseModel):
        payee: int

    class New(Old):
        note: str | None = None
        currency: str = "EUR"

    def programs(model):
        @workflow("item")
        async def item(flow: Flow, given: model) -> int:
            return given.payee

        @workflow("run")
        async def run(flow: Flow, _: None) -> list[int]:
            first = await flow.child("first", item, model(payee=1))
            rest = await flow.fan_out("rest", item, [model(payee=2)])
            await flow.wait_for(GO)
            return [first, *rest]

        return run, item

    old, new = programs(Old), programs(New)
    with running(module_node, *old, queue="deploy") as tester:
        gid = tester.start(old[0], None).gid
    with running(module_node, *new, queue="deploy") as tester:
        handle = tester.client.workflow(new[0], gid)
        handle.signal(GO, True)
        assert tester.result(handle) == [1, 2]


def test_changed_steps_lets_no_item_move_to_a_slice_that_has_not_begun(module_node, monkeypatch):
    monkeypatch.setattr(_fan_out, "_ITEMS_MIN", 1)

    def run_of(payees):
        @workflow("run", changed_steps=["pay:0"])
        async def run(flow: Flow, _: None) -> None:
            await flow.fan_out("pay", hold, payees, concurrency=1)

        return run

    with running(module_node, old := run_of([1, 2]), hold, queue="moved") as tester:
        gid = tester.start(old, None).gid
    with running(module_node, run_of([2, 1]), hold, queue="moved") as tester:
        tester.client.workflow(hold, f"{gid}~pay:0~item-0").signal(GO, True)
        with pytest.raises(UsageError, match="pay:1 could repeat or miss"):
            tester.skip_time()
    assert trace == [("debit", 1)]


def test_items_whose_results_were_too_large_are_never_reported_as_unpaid(module_node, monkeypatch):
    monkeypatch.setattr(_slices, "_RESULTS_BYTES_MAX", 8)

    def run_of(*changed_steps):
        @workflow("run", changed_steps=changed_steps)
        async def run(flow: Flow, _: None) -> list[str]:
            outcomes = await flow.fan_out("pay", payout, [1, 2], independent=True)
            return [type(one).__name__ for one in outcomes]

        return run

    with pytest.raises(UsageError, match="pay:0 has succeeded and is not repeated"):
        result_of(module_node, run_of())
    assert result_of(module_node, run_of("pay:0")) == ["EffectsRemainError"] * 2


def test_the_results_of_children_and_items_keep_their_order(module_node):
    @workflow("claims")
    async def claims(flow: Flow, _: None) -> dict[str, int]:
        return {"tax": 700, "bank": 400}

    @workflow("run")
    async def run(flow: Flow, _: None) -> list[list[str]]:
        results = await flow.fan_out("all", claims, [None], independent=True)
        return [list(one) for one in (await flow.child("one", claims, None), *results)]

    assert result_of(module_node, run, claims) == [["tax", "bank"]] * 2


def test_an_item_that_would_lose_its_class_starts_no_child(module_node):
    class Earning(BaseModel):
        cents: int

    class Deduction(Earning):
        pass

    @workflow("book")
    async def book(flow: Flow, entry: Earning) -> None:
        await flow.run(debit, entry.cents)

    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        await flow.fan_out("all", book, [Earning(cents=1), Deduction(cents=2)])

    with pytest.raises(UsageError, match=r"item 1.*Deduction"):
        result_of(module_node, run, book)
    assert trace == []


def test_a_worker_with_one_slot_runs_a_long_fan_out(module_node, gid):
    @workflow("echo")
    async def echo(flow: Flow, value: Any) -> Any:
        return value

    items = [2**70 + at for at in range(60)]

    @workflow("run")
    async def run(flow: Flow, _: None) -> list[int]:
        return await flow.fan_out("all", echo, items, concurrency=5)

    worker = worker_of(run, echo, url=module_node.url, concurrency=1)
    with worker, Client(module_node.url) as client:
        assert client.start_workflow(run, gid, None, queue=worker.queue).result(wait=60) == items


@pytest.mark.parametrize(
    ("texts", "sizes"),
    [
        (["1"] * 401, [200, 200, 1]),
        (["1"] * 100_500, [201] * 500),
        (["x" * 65_536] * 3, [2, 1]),
        (["😀" * 32_768, "x" * 65_537], [1, 1]),
        (["x" * 200_000, "1"], [1, 1]),
    ],
)
def test_slices_are_cut_as_the_protocol_says(texts, sizes):
    assert [len(span) for span in _fan_out._cuts(texts)] == sizes


def test_the_parts_of_json_keep_their_text():
    parts = ['{"b":1,"a":[1, 2]}', "1.10", '"],:"', "null", "[]"]
    assert _raw.parts(f" [ {' , '.join(parts)} ]") == parts
    assert (_raw.parts("[]"), _raw.fields('{"value": 1e400}')) == ([], {"value": "1e400"})


@pytest.mark.parametrize("how", ["child", "fan-out", "other queue", "registered"])
def test_a_worker_warns_of_a_child_that_it_lacks(module_node, gid, caplog, how):
    @workflow(f"child-{gid}")
    async def child(flow: Flow, _: int) -> None: ...

    @workflow("parent")
    async def parent(flow: Flow, _: None) -> None:
        if how == "fan-out":
            await flow.fan_out("all", child, [1, 2])
        else:
            await flow.child("one", child, 1, **({"queue": other} if other != gid else {}))

    other, url = f"{gid}-2" if how == "other queue" else gid, module_node.url
    own = [parent, child] if how == "registered" else [parent]
    with (
        Client(url) as client,
        worker_of(*own, url=url, queue=gid),
        worker_of(child, url=url, queue=other),
    ):
        client.start_workflow(parent, gid, None, queue=gid).result(wait=60)
    count = caplog.text.count(f"the child {child.name} is not in this worker's workflows=")
    assert count == (how in ("child", "fan-out"))


@pytest.mark.parametrize("first", [1, 13])
def test_a_stopped_run_is_closed_by_its_last_step_or_its_cleanup(module_node, first):
    @step(compensate=NO_COMPENSATION, idempotent=True)
    def close(cancelled: int | None) -> None:
        trace.append(("close", cancelled))

    @workflow("item")
    async def item(flow: Flow, payee: int) -> None:
        if payee == 2:
            await flow.wait_for(GO)
        await flow.run(pay, payee)

    @workflow("run")
    async def run(flow: Flow, _: None) -> None:
        flow.on_rollback(close, None, item="stopped")
        outcomes = await flow.fan_out("pay", item, [first, 2, 3], concurrency=1, independent=True)
        errors = [one for one in outcomes if isinstance(one, RolledBackError)]
        await flow.run(close, sum(one.failure.kind == "cancelled" for one in errors))

    with running(module_node, run, item) as tester:
        handle = tester.start(run, None)
        handle.cancel()
        until(lambda: tester.skip_time(1) or handle.status().state.is_final)
        assert handle.status().is_cancelled == (first == 13)
    assert trace == ([("close", None)] if first == 13 else [("pay", 1), ("close", 2)])
