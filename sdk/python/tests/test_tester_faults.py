"""The tester's faults, its redirection of clients, and what it says about values."""

import uuid
from dataclasses import dataclass
from decimal import ROUND_HALF_EVEN, ROUND_UP, Decimal, getcontext, localcontext
from typing import Literal

import pytest
from stage import run, running, service

from assent import AsyncClient, Client, RefusalError, RolledBackError, Signal
from assent.testing import ValueWarning
from assent.workflows import Flow, IdempotencyKey, step, workflow

FAULTS = ["lose_response", "crash_after"]


def paying(effects):
    def refund(payee: uuid.UUID, key: IdempotencyKey) -> None:
        effects.append(("refund", payee.int, key))

    @step(compensate=refund)
    def pay(payee: uuid.UUID, key: IdempotencyKey) -> None:
        effects.append(("pay", payee.int, key))

    @workflow("pays")
    async def pays(flow: Flow, is_refused: bool) -> None:
        for payee in (uuid.UUID(int=1), uuid.UUID(int=2)):
            await flow.run(pay, payee, item=payee)
        if is_refused:
            raise RefusalError("no")

    return pay, pays


def test_a_step_is_repeated_with_its_key(module_node):
    effects = []
    _, pays = paying(effects)
    with running(module_node, pays) as tester:
        tester.lose_response(f"pay:{uuid.UUID(int=2)}", times=2)
        tester.result(tester.start(pays, False))
    assert [payee for _, payee, _ in effects] == [1, 2, 2, 2]
    assert len(set(effects)) == 2


@pytest.mark.parametrize("fault", FAULTS)
def test_a_compensation_is_repeated(module_node, fault):
    effects = []
    pay, pays = paying(effects)
    with running(module_node, pays) as tester:
        getattr(tester, fault)(pay, compensation=True)
        with pytest.raises(RolledBackError):
            tester.result(tester.start(pays, True))
    assert [payee for op, payee, _ in effects if op == "refund"] == [2, 2, 1]


@pytest.mark.parametrize(
    ("fault", "is_recorded"), [("lose_response", True), ("crash_after", False)]
)
def test_only_a_lost_response_is_on_record(module_node, fault, is_recorded):
    effects = []
    pay, pays = paying(effects)
    with running(module_node, pays) as tester:
        getattr(tester, fault)(pay)
        handle = tester.start(pays, False)
        assert ("the test has lost it" in handle.status().error) == is_recorded
        tester.result(handle)
    assert [payee for _, payee, _ in effects] == [1, 1, 2]


def test_a_call_is_sent_again(module_node):
    bodies = []
    with service(lambda request: bodies.append(request.body) or (200, {})) as url:

        @workflow("calls")
        async def calls(flow: Flow, _: None) -> None:
            await flow.call("quote", url, {"n": 1}, read_only=True)

        with running(module_node, calls, without_receipts=[url]) as tester:
            tester.lose_response("quote")
            tester.result(tester.start(calls, None))
    assert bodies == ['{"n":1}'] * 2


def test_a_fault_that_never_strikes_fails_the_test(module_node):
    _, pays = paying([])

    def scenario():
        with running(module_node, pays) as tester:
            tester.crash_after("pa")
            tester.result(tester.start(pays, False))

    with pytest.raises(AssertionError, match="a crash was to strike pa,"):
        scenario()


@pytest.mark.parametrize("is_async", [False, True])
def test_the_clients_of_steps_reach_the_tester_s_node(module_node, gid, is_async):
    strays = []
    with service(lambda request: strays.append(request.path) or (400, {})) as production:

        @workflow("echoes")
        async def echoes(flow: Flow, number: int) -> int:
            return number

        @step(read_only=True)
        def start(number: int) -> int:
            with Client(production, token="for-production") as client:
                return client.start_workflow(echoes, gid, number, queue=gid).result()

        @step(read_only=True)
        async def start_async(number: int) -> int:
            async with AsyncClient(production) as client:
                return await (await client.start_workflow(echoes, gid, number, queue=gid)).result()

        @workflow("starts")
        async def starts(flow: Flow, number: int) -> int:
            return await flow.run(start_async if is_async else start, number)

        with running(module_node, starts, echoes, url=production, queue=gid) as tester:
            assert tester.result(tester.start(starts, 7)) == 7
    assert strays == []


@dataclass
class Approved:
    id: str


@dataclass
class Declined:
    id: str


@dataclass
class Held:
    id: str
    kind: Literal["held"] = "held"


@dataclass
class Released:
    id: str
    kind: Literal["released"] = "released"


@pytest.mark.parametrize("place", ["input", "step", "signal"])
def test_an_ambiguous_union_fails_even_if_its_value_survives(module_node, place):
    def kind_of(own):
        return Approved | Declined if place == own else Approved | Held | Released | None

    @step(read_only=True)
    def decide(_: None) -> kind_of("step"):
        return Approved("a")

    decision = Signal("decision", kind_of("signal"))

    @workflow("decides")
    async def decides(flow: Flow, _: kind_of("input")) -> None:
        await flow.run(decide, None)
        await flow.wait_for(decision)

    def scenario():
        with running(module_node, decides) as tester:
            handle = tester.start(decides, Approved("a"))
            handle.signal(decision, Approved("a"))
            tester.result(handle)

    with pytest.raises(AssertionError, match="JSON cannot tell Approved from Declined"):
        scenario()


def test_a_reordered_input_is_a_warning(module_node):
    @workflow("claims")
    async def claims(flow: Flow, given: dict[str, Decimal]) -> list[str]:
        return list(given)

    with pytest.warns(ValueWarning, match="input comes back sorted by key"):
        assert run(module_node, claims, {"tax": Decimal(7), "loan": Decimal(6)}) == ["loan", "tax"]


@pytest.mark.parametrize("is_async", [False, True])
def test_the_function_and_its_steps_have_the_default_decimal_context(module_node, is_async):
    def rounding(_: None) -> str:
        before, getcontext().rounding = getcontext().rounding, ROUND_UP
        return before

    async def async_rounding(_: None) -> str:
        return rounding(None)

    read = step(read_only=True)(async_rounding if is_async else rounding)

    @workflow("rounds")
    async def rounds(flow: Flow, _: None) -> set[str]:
        return {rounding(None), *[await flow.run(read, None, item=n) for n in range(3)]}

    with localcontext() as context:
        context.rounding = ROUND_UP
        assert run(module_node, rounds) == {ROUND_HALF_EVEN}
