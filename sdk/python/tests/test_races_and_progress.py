"""Races, progress, cleanups, logs and the unwinding of a function that waits."""

import gc
import logging
import sys
from datetime import timedelta

import pytest
from pydantic import BaseModel
from stage import run, running

from assent import NO_COMPENSATION, Cancellation, RefusalError, RolledBackError, Signal, UsageError
from assent.workflows import Flow, step, workflow

APPROVAL = Signal("approval", bool)
DAY = timedelta(days=1)
trace = []


@pytest.fixture(autouse=True)
def _empty_trace():
    trace.clear()


@step(compensate=NO_COMPENSATION, idempotent=True)
def note(text: str) -> None:
    trace.append(text)


@step(read_only=True)
def refuse(_: None) -> None:
    raise RefusalError("sold out")


class Stage(BaseModel):
    reminders: int


def test_a_wait_stays_open_through_its_reminders(module_node):
    @workflow("approve", progress=Stage)
    async def approve(flow: Flow, _: None) -> bool:
        approval = flow.wait_for(APPROVAL, timeout=7 * DAY)
        day = 0
        while await flow.race(approval, flow.sleep("day", DAY, item=day)) is not approval:
            day += 1
            await flow.run(note, "remind", item=day)
            flow.set_progress(Stage(reminders=day))
        return await approval

    with running(module_node, approve) as tester:
        handle = tester.start(approve, None)
        tester.skip_time(2.5 * DAY)
        assert handle.progress() == Stage(reminders=2)
        handle.signal(APPROVAL, True)
        assert tester.result(handle) is True
        assert (trace, handle.status().untaken_signals) == (["remind"] * 2, ())
        assert handle.try_cancel() is Cancellation.TOO_LATE


def test_a_race_handles_no_refusal(module_node):
    @workflow("races")
    async def races(flow: Flow, _: None) -> None:
        await flow.race(flow.run(refuse, None), flow.sleep("limit", DAY))

    with pytest.raises(RolledBackError, match="sold out"):
        run(module_node, races)


@pytest.mark.parametrize(
    ("racers", "problem"),
    [(lambda flow: (), "at least one"), (lambda flow: [[flow.sleep("nap", 1)]], "no list")],
)
def test_a_race_takes_only_futures(module_node, racers, problem):
    @workflow("races")
    async def races(flow: Flow, _: None) -> None:
        await flow.race(*racers(flow))

    with pytest.raises(UsageError, match=problem):
        run(module_node, races)


def test_progress_needs_its_type(module_node):
    @workflow("untyped")
    async def untyped(flow: Flow, _: None) -> None:
        flow.set_progress(1)

    with pytest.raises(UsageError, match="progress=int"):
        run(module_node, untyped)


def test_each_item_has_its_cleanup(module_node):
    @workflow("cleans")
    async def cleans(flow: Flow, _: None) -> None:
        for room in ("a", "B"):
            flow.on_rollback(note, room, item=room)
        await flow.run(refuse, None)

    with pytest.raises(RolledBackError):
        run(module_node, cleans)
    assert sorted(trace) == ["B", "a"]


def test_the_logger_keeps_the_callers_fields(module_node, caplog):
    @workflow("logs")
    async def logs(flow: Flow, _: None) -> str:
        flow.logger.warning("paying", extra={"payee": 7})
        return flow.gid

    with caplog.at_level(logging.WARNING, "assent.workflows"):
        gid = run(module_node, logs)
    assert [(one.payee, one.gid) for one in caplog.records if one.msg == "paying"] == [(7, gid)]


def test_nested_finally_blocks_unwind_at_a_wait(module_node, monkeypatch):
    unraisable = []
    monkeypatch.setattr(sys, "unraisablehook", lambda one: unraisable.append(one.exc_value))

    async def locked(flow, depth):
        try:
            try:
                await (locked(flow, depth - 1) if depth else flow.wait_for(APPROVAL))
            finally:
                await flow.run(note, "inner", item=f"inner{depth}")
        finally:
            await flow.run(note, "outer", item=f"outer{depth}")

    @workflow("nests")
    async def nests(flow: Flow, _: None) -> None:
        await locked(flow, 1)

    with running(module_node, nests) as tester:
        handle = tester.start(nests, None)
        assert trace == []
        handle.signal(APPROVAL, True)
        tester.result(handle)
    gc.collect()
    assert (trace, unraisable) == (["inner", "outer"] * 2, [])
