"""What a workflow's function may do, and what happens when it does something else."""

import asyncio
import contextvars
import logging
import random
import subprocess
import sys
import uuid
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any

import pytest
from pydantic import (
    AfterValidator,
    BaseModel,
    FutureDatetime,
    PositiveInt,
    SecretStr,
    computed_field,
    create_model,
)
from stage import run, running

from assent import (
    NO_COMPENSATION,
    EffectsRemainError,
    RefusalError,
    RolledBackError,
    Signal,
    UsageError,
    Workflow,
)
from assent.workflows import Flow, Retry, StepExhaustedError, StepRefusedError, step, workflow
from assent.workflows._names import content_of
from assent.workflows._results import read, write

GO = Signal("go", bool)
trace = []


@pytest.fixture(autouse=True)
def _empty_trace():
    trace.clear()


def unnote(value: Any) -> None:
    trace.append(("undo", value))


@step(compensate=unnote, idempotent=True)
def note(value: Any) -> Any:
    trace.append(value)
    return value


@step(read_only=True)
def refuse(_: None) -> None:
    class NoStockError(RefusalError):
        def __init__(self, sku, *, count):
            super().__init__(f"{count} of {sku} are left")

    raise NoStockError("lamp", count=0)


async def gathered(flow):
    await asyncio.gather(flow.run(note, "parallel"))


async def in_task(flow):
    async def branch():
        await flow.run(note, "parallel")

    await asyncio.create_task(branch())


async def as_cleanup(flow):
    @step(pivot=True)
    def pay(_: None) -> None: ...

    flow.on_rollback(pay, None)
    await flow.sleep("nap", 1)


class Yielding:
    def __await__(self):
        yield "anything"


async def as_condition(flow):
    if flow.wait_for(GO):
        await flow.run(note, "approved")


async def gathered_coroutines(flow):
    async def branch():
        await flow.run(note, "parallel")

    await flow.gather(branch())


async def repeated_name(flow):
    await flow.gather(flow.run(note, 1), flow.run(note, 2))


async def direct_call(flow):
    note("direct")


MISUSES = {
    "flow.sleep": lambda _: asyncio.sleep(1),
    "flow.sleep.*await that is not of its flow": lambda _: asyncio.sleep(0),
    "flow.gather.*asyncio.gather": gathered,
    "asyncio.create_task": in_task,
    "into a step.*asyncio.to_thread": lambda _: asyncio.to_thread(print),
    "into a step.*await that is not of its flow": lambda _: Yielding(),
    "must be strings": lambda flow: flow.call(
        "pay", "http://127.0.0.1:1/", {}, pivot=True, headers={"X-Order": uuid.UUID(int=1)}
    ),
    "it is no pivot": as_cleanup,
    "without its await": as_condition,
    "no list or coroutine": gathered_coroutines,
    "two steps are named note": repeated_name,
    "not called directly": direct_call,
    "takes a function with @step": lambda flow: flow.run(unnote, 1),
    "serialize unknown type": lambda flow: flow.run(note, object()),
    "time zone": lambda flow: flow.sleep_until("then", datetime(2030, 1, 1)),  # noqa: DTZ001
    "exactly one of compensate": lambda flow: flow.call("pay", "http://127.0.0.1:1/", {}),
}


@pytest.mark.parametrize("handler", [Exception, BaseException])
@pytest.mark.parametrize("message", MISUSES)
def test_a_misuse_stops_the_workflow_and_no_except_takes_a_fallback(module_node, message, handler):
    @workflow("misuse")
    async def misuse(flow: Flow, _: None) -> None:
        try:
            await MISUSES[message](flow)
        except handler:
            await flow.run(note, "fallback", item="fallback")

    with pytest.raises(UsageError, match=message):
        run(module_node, misuse)
    assert trace == []


def test_a_task_group_names_its_replacement(module_node):
    @workflow("groups")
    async def groups(flow: Flow, _: None) -> None:
        async with asyncio.TaskGroup():
            await flow.run(note, 1)

    with pytest.raises(UsageError, match=r"flow\.gather.*TaskGroup"):
        run(module_node, groups)


def test_a_failed_gather_waits_for_its_steps_so_a_commit_may_follow(module_node):
    @workflow("gathers")
    async def gathers(flow: Flow, _: None) -> None:
        notes = [flow.run(note, at, item=at) for at in range(40)]
        with pytest.raises(StepRefusedError):
            await flow.gather(flow.run(refuse, None), flow.wait_for(GO), *notes)
        flow.commit()

    run(module_node, gathers)
    assert sorted(trace) == list(range(40))


async def in_finally(flow):
    try:
        await flow.wait_for(GO)
    finally:
        await flow.run(note, "after")


async def in_except(flow):
    try:
        await flow.wait_for(GO)
    except BaseException:
        flow.run(note, "cancelled", item=1)
        flow.commit()
        return
    await flow.run(note, "after")


async def in_loop(flow):
    for count in range(100):
        try:
            await (flow.run(note, "again", item=count) if count else flow.wait_for(GO))
            break
        except BaseException:
            continue
    await flow.run(note, "after")


async def as_refusal(flow):
    try:
        await flow.wait_for(GO)
    except BaseException:
        raise RefusalError("cancelled") from None
    await flow.run(note, "after")


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("body", [in_finally, in_except, in_loop, as_refusal])
def test_a_suspension_has_no_effect_whatever_catches_it(module_node, body):
    @workflow("waits")
    async def waits(flow: Flow, _: None) -> str:
        await body(flow)
        return "done"

    with running(module_node, waits) as tester:
        handle = tester.start(waits, None)
        assert (trace, handle.status().waiting_for) == ([], "the signal go")
        handle.signal(GO, True)
        assert (tester.result(handle), trace) == ("done", ["after"])


@pytest.mark.parametrize("source", [uuid.uuid4, random.random, datetime.now])
@pytest.mark.parametrize("use", ["input", "item"])
def test_the_tester_finds_nondeterminism(module_node, source, use):
    @workflow("drifts")
    async def drifts(flow: Flow, _: None) -> None:
        value = str(source())
        await (flow.run(note, value) if use == "input" else flow.run(note, 1, item=value))

    with pytest.raises(UsageError, match="nondeterminism"):
        run(module_node, drifts)
    assert len(trace) == 1


def test_the_tester_finds_a_forgotten_await(module_node):
    @workflow("hasty")
    async def hasty(flow: Flow, _: None) -> None:
        flow.sleep("cool-off", 3600)
        await flow.run(note, "pay")

    with pytest.raises(AssertionError, match="never awaits cool-off"):
        run(module_node, hasty)


class Cents(BaseModel):
    amount: Annotated[int, AfterValidator(lambda euros: 100 * euros)]


@pytest.mark.parametrize("value", [Cents(amount=5), SecretStr("token")])
def test_the_tester_finds_a_result_that_json_changes(module_node, value):
    @step(read_only=True)
    def read(_: None) -> type(value):
        return value

    @workflow("reads")
    async def reads(flow: Flow, _: None) -> None:
        await flow.run(read, None)

    with pytest.raises(AssertionError, match=r"amount would come back|is a secret"):
        run(module_node, reads)


@pytest.mark.parametrize("value", [Cents(amount=5), SecretStr("token")])
def test_the_tester_finds_an_input_that_json_changes(module_node, value):
    @workflow("takes")
    async def takes(flow: Flow, _: type(value)) -> None: ...

    with pytest.raises(ValueError, match=r"amount would come back|is a secret"):
        run(module_node, takes, value)


class Total(BaseModel, extra="forbid"):
    cents: Sequence[int]
    note: str = ""

    @computed_field
    def total(self) -> int:
        return sum(self.cents)


def test_a_result_may_have_defaults_tuples_and_computed_fields(module_node):
    @step(read_only=True)
    def add(_: None) -> Total:
        return Total(cents=(1, 2))

    @workflow("adds")
    async def adds(flow: Flow, _: None) -> int:
        return (await flow.run(add, None)).total

    assert run(module_node, adds) == 3


def test_the_tester_raises_the_error_of_a_step_that_never_succeeds(module_node):
    @step(read_only=True)
    def broken(_: None) -> None:
        raise KeyError("sku")

    @workflow("retries")
    async def retries(flow: Flow, _: None) -> None:
        await flow.run(broken, None)

    with pytest.raises(AssertionError, match=r"broken.*attempts") as raised:
        run(module_node, retries)
    assert isinstance(raised.value.__cause__, KeyError)


def test_a_read_only_step_runs_again_if_its_result_cannot_be_recorded(module_node):
    results = [object(), "fixed"]

    @step(read_only=True)
    def read(_: None) -> str:
        return results.pop(0)

    @workflow("reads")
    async def reads(flow: Flow, _: None) -> str:
        return await flow.run(read, None)

    assert run(module_node, reads) == "fixed"


def test_a_bug_undoes_nothing_even_if_a_refusal_is_its_cause(module_node):
    @workflow("buggy")
    async def buggy(flow: Flow, _: None) -> None:
        await flow.run(note, "paid")
        try:
            await flow.run(refuse, None)
        except RefusalError as error:
            raise ValueError("a bug") from error

    with pytest.raises(ValueError, match="a bug"):
        run(module_node, buggy)
    assert trace == ["paid"]


def test_a_refusal_of_any_class_is_read_back_with_its_message(module_node):
    @workflow("falls-back")
    async def falls_back(flow: Flow, _: None) -> str:
        with pytest.raises(StepRefusedError) as raised:
            await flow.run(refuse, None)
        return raised.value.body

    assert run(module_node, falls_back) == "0 of lamp are left"


def test_an_exhausted_step_is_no_refusal(module_node):
    @step(
        compensate=NO_COMPENSATION,
        idempotent=True,
        retry=Retry(max_attempts=2, on_exhausted="raise"),
    )
    def mail(_: None) -> None:
        raise OSError

    @workflow("mails")
    async def mails(flow: Flow, _: None) -> int:
        try:
            await flow.run(mail, None)
        except RefusalError:
            return 0
        except StepExhaustedError as error:
            return error.attempts
        return -1

    assert run(module_node, mails) == 2


def test_a_compensation_gets_the_input_as_it_was(module_node):
    @step(compensate=unnote, idempotent=True)
    def spoil(items: list[int]) -> None:
        items.append(2)

    @workflow("mutates")
    async def mutates(flow: Flow, _: None) -> None:
        items = [1]
        await flow.run(spoil, items)
        items.append(3)
        raise RefusalError(str(items))

    with pytest.raises(RolledBackError, match=r"\[1, 3\]"):
        run(module_node, mutates)
    assert trace == [("undo", [1])]


@dataclass
class Line:
    price: Decimal
    tags: set[str]
    due: datetime
    paths: list[Path] = field(default_factory=list)


def test_values_have_their_types_and_libraries_work(module_node):
    @step(read_only=True)
    async def double(line: Line) -> Line:
        return Line(2 * line.price, line.tags, line.due, [Path("a") / "b"])

    @workflow("typed")
    async def typed(flow: Flow, price: Decimal) -> tuple[Line, bool]:
        line = await flow.run(double, Line(price, {"a", "b"}, flow.now()))
        await flow.sleep("month", timedelta(days=30))
        return line, flow.now() - line.due >= timedelta(days=30)

    line, has_slept = run(module_node, typed, Decimal("0.10"))
    assert (str(line.price), line.tags, line.paths) == ("0.20", {"a", "b"}, [Path("a/b")])
    assert has_slept


def test_a_fingerprint_is_the_same_in_every_process_and_after_a_new_default():
    program = """
from collections import deque
from pydantic import BaseModel, computed_field, dataclasses
from assent.workflows._names import content_of
class Order(BaseModel):
    tags: set[str]
    {}
class Cart(BaseModel):
    @computed_field
    def skus(self) -> set[str]:
        return set("ijklmnop")
@dataclasses.dataclass
class Basket:
    @computed_field
    def skus(self) -> set[str]:
        return set("ijklmnop")
class Batches(BaseModel):
    skus: deque[set[str]]
print(content_of([Order(tags=set("abcdefgh")), {{"inner": frozenset("stuvwxyz")}}]))
print(*map(content_of, [Cart(), Basket(), Batches(skus=[set("abcdefgh")])]))"""
    contents = {
        subprocess.check_output(
            [sys.executable, "-c", program.format(more)],
            env={"PYTHONHASHSEED": seed, "PYTHONPATH": ":".join(sys.path)},
        )
        for seed, more in (("1", ""), ("2", ""), ("3", "gift: bool = False"))
    }
    assert len(contents) == 1


def test_a_fingerprint_counts_every_default_that_is_not_empty():
    def content(default):
        return content_of(create_model("Fee", cents=(int, default))())

    assert len({content(500), content(700), content(0)}) == 3
    assert content_of({"fee": Decimal("0.00")}) == content(0)
    assert content_of([1, 2]) != content_of([2, 1])


class Offer(BaseModel):
    cents: PositiveInt
    until: FutureDatetime


def test_an_input_from_another_sdk_must_meet_its_constraints(module_node):
    @workflow("offer")
    async def offer(flow: Flow, given: Offer) -> None:
        await flow.run(note, given.cents)

    with running(module_node, offer) as tester, pytest.raises(UsageError, match=r"cents.*greater"):
        tester.start(Workflow("offer"), {"cents": -5, "until": "2999-01-01T00:00:00Z"})
    assert trace == []


def test_a_date_is_validated_as_of_its_acceptance():
    text, day_ms = '{"cents":1,"until":"1970-01-03T00:00:00Z"}', 86_400_000
    assert read(text, Offer, at_ms=day_ms).cents == 1
    with pytest.raises(ValueError, match="future"):
        read(text, Offer, at_ms=3 * day_ms)
    with pytest.raises(ValueError, match="greater"):
        read(text.replace(":1,", ":0,"), Offer, at_ms=day_ms)


def test_an_input_that_would_be_converted_again_is_rejected(module_node):
    @workflow("grows")
    async def grows(flow: Flow, cents: Cents) -> None:
        flow.continue_as_new(Cents(amount=1))

    with running(module_node, grows) as tester:
        with pytest.raises(ValueError, match="amount would come back with another value"):
            tester.client.start_workflow(grows, "grows", Cents(amount=1), queue="q")
        with pytest.raises(UsageError, match="amount would come back with another value"):
            tester.start(grows, Cents(amount=0))


def test_an_input_with_a_set_is_accepted_in_any_order(module_node):
    class Seats(BaseModel):
        rows: set[int]
        is_last: bool = False

    @workflow("seats")
    async def seats(flow: Flow, given: Seats) -> int:
        if not given.is_last:
            flow.continue_as_new(Seats(rows=given.rows, is_last=True))
        return sum(given.rows)

    # Their hashes collide, so they swap places whenever the set is read.
    assert run(module_node, seats, Seats(rows={7, 15})) == 22


def test_a_set_does_not_hide_a_conversion():
    for size in range(30):
        members = set(random.Random(size).sample(range(1000), size))
        write((members, 1), tuple[set[int], int])
        with pytest.raises(ValueError, match="amount would come back with another value"):
            write((members, {"amount": 1}), tuple[set[int], Cents])


def test_a_step_in_a_finally_after_continue_as_new_is_not_dropped_in_silence(module_node):
    @workflow("continues")
    async def continues(flow: Flow, count: int) -> None:
        try:
            flow.continue_as_new(count + 1)
        finally:
            await flow.run(note, "unlock")

    with pytest.raises(UsageError, match="after continue_as_new"):
        run(module_node, continues, 1)


def test_a_commit_keeps_its_steps(module_node):
    @workflow("commits")
    async def commits(flow: Flow, _: None) -> None:
        await flow.run(note, "january", item=1)
        flow.commit()
        await flow.run(note, "february", item=2)
        raise RefusalError("cancelled")

    with pytest.raises(EffectsRemainError, match="not undone: note:1"):
        run(module_node, commits)
    assert trace == ["january", "february", ("undo", "february")]


def test_workflows_share_no_context_and_a_replay_logs_nothing(module_node, caplog):
    tenant = contextvars.ContextVar("tenant", default="none")

    @workflow("logs")
    async def logs(flow: Flow, name: str) -> str:
        before = tenant.get()
        tenant.set(name)
        flow.logger.info("begun")
        await flow.run(note, 1, item=1)
        await flow.run(note, 2, item=2)
        return f"{before} {tenant.get()}"

    with caplog.at_level(logging.INFO, "assent.workflows"), running(module_node, logs) as tester:
        assert [tester.result(tester.start(logs, name)) for name in "ab"] == ["none a", "none b"]
    assert caplog.messages.count("begun") == 2
