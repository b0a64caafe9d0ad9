"""When a worker may start an attempt, and what it may record as the attempt's result."""

import asyncio
import json
import threading
import time
from contextlib import contextmanager
from types import SimpleNamespace

import httpx
import pytest
from sqlalchemy.orm import Session
from stage import run, running, service, until

from assent import Client, EffectsRemainError, RefusalError, RolledBackError, UsageError
from assent._io import run_sync
from assent.sqlalchemy import Barrier
from assent.workflows import Flow, IdempotencyKey, Retry, Worker, step, workflow

SOON = Retry(initial_interval=0.01)


class Checkpoints(httpx.HTTPTransport):
    """Passes each checkpoint's events and response to `edit`, which may change the response."""

    def __init__(self, edit, on_leave):
        super().__init__()
        self._edit, self._on_leave = edit, on_leave

    def handle_request(self, request):
        body = json.loads(request.content or "{}")
        if body.get("leaving"):
            self._on_leave()
        response = super().handle_request(request)
        if "events" not in body:
            return response
        view = json.loads(response.read())
        self._edit(body["events"], view.get("run", {}).get("open", []))
        return httpx.Response(response.status_code, json=view)


@contextmanager
def started(node, definition, gid, edit, on_leave=lambda: None):
    with (
        httpx.Client(transport=Checkpoints(edit, on_leave)) as http,
        Client(node.url, cluster_http=http) as client,
        Worker(client, queue=gid, workflows=[definition]),
    ):
        yield client.start_workflow(definition, gid, None, queue=gid)


@pytest.fixture
def suspended(monkeypatch):
    """Once it is set, the worker finds that its machine has been suspended for an hour."""
    event = threading.Event()
    clock = SimpleNamespace(
        monotonic=time.monotonic, time=lambda: time.time() + 3600 * event.is_set()
    )
    monkeypatch.setattr("assent.workflows._attempts.time", clock)
    return event


def payment(trace, **options):
    @step(**options)
    def pay(_: None) -> None:
        trace.append("pay")

    @workflow("pays")
    async def pays(flow: Flow, _: None) -> None:
        await flow.run(pay, None)

    return pays


@pytest.mark.parametrize("kind", ["pivot", "read_only"])
def test_a_response_that_has_outlasted_its_lease_starts_no_step(module_node, gid, suspended, kind):
    trace = []

    def suspend(_, open_steps):
        if open_steps:
            trace.append("due")
            suspended.set()

    with started(module_node, payment(trace, **{kind: True}), gid, suspend) as handle:
        handle.result()
    assert trace[:2] == ["due", "due"]
    assert trace.count("pay") == 1


def test_a_closing_worker_renews_its_lease_to_run_a_due_pivot(module_node, gid, suspended):
    trace, is_leaving = [], threading.Event()

    def suspend(_, open_steps):
        if open_steps:
            suspended.set()
            is_leaving.wait(60)

    with started(module_node, payment(trace, pivot=True), gid, suspend, is_leaving.set):
        assert suspended.wait(60)
    assert trace == ["pay"]


def test_code_does_not_run_with_a_key_that_has_expired(module_node, gid):
    trace = []

    def expire_at_first(events, open_steps):
        trace.extend(one["detail"] for one in events if one["type"] == "attempt")
        if open_steps and not trace:
            open_steps[0]["idempotency"]["expires_in_ms"] = 0

    @step(pivot=True, retry=SOON)
    def charge(_: None, key: IdempotencyKey) -> None:
        trace.append("charge")

    @workflow("charges")
    async def charges(flow: Flow, _: None) -> None:
        await flow.run(charge, None)

    with started(module_node, charges, gid, expire_at_first) as handle:
        handle.result()
    assert "its idempotency key has expired" in trace[0]
    assert trace[1:] == ["charge"]


def test_a_refusal_after_a_cancellation_is_no_result(module_node, gid):
    keys = []

    @step(pivot=True, timeout=0.5, retry=SOON)
    async def charge(_: None, key: IdempotencyKey) -> str:
        keys.append(key)
        try:
            if len(keys) == 1:
                await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise RefusalError("the provider has not responded") from None
        return "paid"

    @workflow("charges")
    async def charges(flow: Flow, _: None) -> str:
        return await flow.run(charge, None)

    with started(module_node, charges, gid, lambda *_: None) as handle:
        assert handle.result() == "paid"
    assert len(set(keys)) == 1


@pytest.mark.parametrize("verdict", ["refusal", "ongoing", "error"])
def test_a_200_is_no_success_if_its_handler_has_given_another_verdict(module_node, verdict):
    verdicts = [verdict, "success"]

    def respond(_):
        given = verdicts.pop(0)
        return 200, given, {"Assent-Barrier": "none", "Assent-Verdict": given}

    @workflow("books")
    async def books(flow: Flow, url: str) -> str:
        return await flow.call("book", url, {}, compensate=url, returns=str)

    with service(respond) as url:
        assert run(module_node, books, url) == "success"


def test_a_refusal_that_the_barrier_has_stored_is_reported_with_a_receipt(
    module_node, database, gid
):
    events = []

    @step(barrier=Barrier(database[1]), pivot=True)
    def pay(_: None, session: Session) -> None:
        raise RefusalError("no funds")

    @workflow("pays")
    async def pays(flow: Flow, _: None) -> None:
        await flow.run(pay, None)

    with (
        started(module_node, pays, gid, lambda sent, _: events.extend(sent)) as handle,
        pytest.raises(RolledBackError, match="no funds"),
    ):
        handle.result()
    assert [one["receipt"] for one in events if one["type"] == "result"] == ["01"]


def test_an_answered_check_back_frees_its_slot(module_node, database, gid):
    barrier = Barrier(database[1])
    database_id = run_sync(barrier._core.database_id())
    message = {
        "trans_type": "msg",
        "steps": [{"action": "http://127.0.0.1:1/"}],
        "payloads": ["{}"],
        "query_prepared": f"queue:{gid}?barrier=db:{database_id}",
        "timeout_to_fail": 1,
    }
    # That is more than the worker has slots, even with those for slow check-backs.
    gids = [f"{gid}-{at}" for at in range(11)]
    with (
        httpx.Client(base_url=f"{module_node.url}/api/dtmsvr") as http,
        Client(module_node.url) as client,
        Worker(client, queue=gid, barriers=[barrier]),
    ):

        def states():
            views = (http.get("query", params={"gid": one}).json() for one in gids)
            return {view["transaction"]["status"] for view in views}

        for one in gids:
            http.post("prepare", json=message | {"gid": one}).raise_for_status()
        until(lambda: states() == {"failed"})


async def by_commit(flow, _):
    flow.commit()


async def by_pivot(flow, trace):
    @step(pivot=True)
    def pay(_: None) -> None:
        trace.append("pay")

    await flow.run(pay, None)


@pytest.mark.parametrize(
    ("commit", "message"),
    [(by_commit, "comes before step hold"), (by_pivot, "beside step hold")],
    ids=["flow.commit", "pivot"],
)
def test_nothing_commits_a_step_that_was_not_awaited(module_node, commit, message):
    trace = []

    def release(_: None) -> None: ...

    @step(compensate=release, idempotent=True)
    def hold(_: None) -> None:
        trace.append("hold")

    @workflow("hasty")
    async def hasty(flow: Flow, _: None) -> None:
        held = flow.run(hold, None)
        # The step ends meanwhile, so only the worker knows that its result is unread.
        await flow.sleep("pause", 60)
        await commit(flow, trace)
        await held

    with pytest.raises(UsageError, match=message):
        run(module_node, hasty)
    assert trace == ["hold"]


def test_code_from_before_a_patch_does_not_retry_a_step_of_the_new_path(module_node, gid):
    trace = []

    def deployed(*, has_patch):
        @step(read_only=True, retry=Retry(initial_interval=30))
        def quote(_: None) -> None:
            trace.append(has_patch)
            if has_patch:
                raise ConnectionError

        @workflow("quotes")
        async def quotes(flow: Flow, _: None) -> None:
            if has_patch:
                flow.patched("fee")
            await flow.run(quote, None)

        return quotes

    new, old = deployed(has_patch=True), deployed(has_patch=False)
    with running(module_node, new, queue=gid) as tester:
        tester.start(new, None, gid=gid)
    with (
        pytest.raises(UsageError, match=r"does not reach its flow\.patched"),
        running(module_node, old, queue=gid) as tester,
    ):
        tester.result(tester.client.workflow(old, gid))
    assert trace == [True]


@pytest.mark.parametrize("pivot_at", range(3))
@pytest.mark.parametrize("rejected_at", range(4))
def test_no_step_is_repeated_whichever_checkpoint_is_rejected(
    module_node, gid, rejected_at, pivot_at
):
    ran, checkpoints = [], []

    class Rejecting(httpx.HTTPTransport):
        def handle_request(self, request):
            if json.loads(request.content or "{}").get("events"):
                checkpoints.append(request)
                if len(checkpoints) == rejected_at + 1:
                    return httpx.Response(413, json={"message": "too large"})
            return super().handle_request(request)

    def note(at: int) -> None:
        ran.append(at)

    pivot, plain = step(pivot=True)(note), step(read_only=True)(note)

    @workflow("pays")
    async def pays(flow: Flow, _: None) -> None:
        for at in range(3):
            await flow.run(pivot if at == pivot_at else plain, at, item=at)

    with (
        httpx.Client(transport=Rejecting()) as http,
        Client(module_node.url, cluster_http=http) as client,
        Worker(client, queue=gid, workflows=[pays]),
    ):
        client.start_workflow(pays, gid, None, queue=gid, retry_interval=1).result(wait=60)
    assert (ran, len(checkpoints) > rejected_at) == ([0, 1, 2], True)


class Unmarked(httpx.HTTPTransport):
    """Shows every workflow as begun without the mark `defaults`, at this cluster version."""

    def __init__(self, version):
        super().__init__()
        self.version, self.events = version, []

    def handle_request(self, request):
        body, response = json.loads(request.content or "{}"), super().handle_request(request)
        if "events" not in body:
            return response
        self.events += body["events"]
        view = json.loads(response.read())
        if view.get("run", {}).pop("defaults", None):
            view["run"].pop("cluster_version", None)
            view["run"] |= {"cluster_version": self.version} if self.version else {}
        return httpx.Response(response.status_code, json=view)


@pytest.mark.parametrize("version", [None, 19])
def test_a_workflow_without_the_mark_waits_for_a_cluster_that_parks_its_calls(
    module_node, gid, version
):
    trace, transport = [], Unmarked(version)
    pays = payment(trace, pivot=True)
    with (
        httpx.Client(transport=transport) as http,
        Client(module_node.url, cluster_http=http) as client,
        Worker(client, queue=gid, workflows=[pays]),
    ):
        handle = client.start_workflow(pays, gid, None, queue=gid, retry_interval=1)
        assert "assent upgrade finalize" in until(lambda: handle.status().error)
        assert (trace, {one["type"] for one in transport.events}) == ([], {"error"})
        transport.version = 20
        handle.result(wait=60)
    assert trace == ["pay"]


@workflow("renews")
async def renews(flow: Flow, month: int) -> None:
    if month == 1:
        flow.continue_as_new(2)


def test_a_workflow_without_the_mark_continues_all_or_nothing(module_node, gid):
    transport = Unmarked(20)
    with (
        httpx.Client(transport=transport) as http,
        Client(module_node.url, cluster_http=http) as client,
        Worker(client, queue=gid, workflows=[renews]),
    ):
        client.start_workflow(renews, gid, 1, queue=gid).result(wait=60)
    assert transport.events[0] == {"type": "continue", "input": "2", "all_or_nothing": True}


def test_the_next_generation_keeps_the_ending_that_its_start_has_chosen(module_node, gid):
    paths = []

    def respond(request):
        paths.append(request.path.partition("?")[0])
        return 200 if paths[-1] == "/pay" else 503, {}, {"Assent-Barrier": "none"}

    @workflow("pays-later")
    async def pays_later(flow: Flow, month: int) -> None:
        if month == 1:
            flow.continue_as_new(2)
        await flow.call("pay", f"{url}/pay", {}, pivot=True)
        await flow.call("book", f"{url}/book", {}, read_only=True, retry=Retry(max_attempts=1))

    with (
        service(respond) as url,
        Client(module_node.url) as client,
        Worker(client, queue=gid, workflows=[pays_later]),
    ):
        handle = client.start_workflow(pays_later, gid, 1, queue=gid, on_timeout="cancel")
        with pytest.raises(EffectsRemainError):
            handle.result(wait=60)
    assert paths == ["/pay", "/book"]
