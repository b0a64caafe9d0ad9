"""Transactions that a handler starts."""

import asyncio
import json
import uuid

import httpx
import pytest
from bank import ids
from opentelemetry.sdk.trace import TracerProvider

from assent import Call, Client, OutcomeUnknownError, RejectedError, Signal, Step, Workflow
from assent.testing import check_handler

pytestmark = pytest.mark.anyio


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


@pytest.mark.parametrize("kind", ["saga", "message", "tcc"])
async def test_only_a_handlers_gid_is_remembered(async_bank, cluster, kind):
    client, sent = cluster

    async def handler(call: Call) -> None:
        STARTS[kind](client, f"{call.gid}-payout")

    await async_bank.call(handler)
    STARTS[kind](client, "outside")
    options = [json.loads(sent[at]["branch_headers"]["Assent-Options"]) for at in (0, -1)]
    assert [one.get("gid_retention_ms_min") for one in options] == [7_776_000_000, None]


async def on_a_plain_thread(work, *arguments):
    await asyncio.get_running_loop().run_in_executor(None, work, *arguments)


async def test_a_gid_that_names_a_running_call_is_remembered_on_any_thread(async_bank, cluster):
    client, sent = cluster

    async def handler(call: Call) -> None:
        own = (f"{call.gid}-01", f"{call.gid}-01-payout", call.derive_gid("payout"))
        for gid in (*own, f"{call.gid}-refund", f"{call.gid}-012"):
            await on_a_plain_thread(STARTS["saga"], client, gid)

    # A derived gid has only the beginning of a long one.
    async_bank.gid = async_bank.gid.ljust(70, "x")
    await async_bank.call(handler)
    STARTS["saga"](client, f"{async_bank.gid}-01-later")
    assert ["gid_retention" in str(one) for one in sent] == [True] * 3 + [False] * 3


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
        pay("payout")
        await on_a_plain_thread(pay, call.derive_gid("payout"))
        await on_a_plain_thread(pay, f"{call.gid}-refund")

    await async_bank.call(handler)
    pay("outside")
    assert errors == [True, True, False, False]


def call_of(gid):
    return Call(**ids(gid), callers=(), headers={})


def test_a_derived_gid_is_that_of_the_other_sdks():
    assert call_of("order-1").derive_gid("fee") == "order-1-24900af8c08195ef0fabcf8aedccb58e"
    assert call_of("x" + "é" * 60).derive_gid("fee").startswith("x" + "é" * 31 + "-")


async def test_any_gid_is_sent(async_bank, cluster):
    client, sent = cluster
    gids = [f"{async_bank.gid}-100", "form-1099", str(uuid.uuid5(uuid.NAMESPACE_URL, URL))]

    async def handler() -> None:
        for gid in gids:
            STARTS["saga"](client, gid)

    assert (await async_bank.call(handler)).status_code == 200
    assert [one["gid"] for one in sent] == gids


async def test_a_repeatable_signal_needs_its_id(async_bank, cluster):
    async def handler() -> None:
        STARTS["signal"](cluster[0], "")

    assert "needs a signal_id" in (await async_bank.call(handler)).text
    assert cluster[1] == []


@pytest.mark.parametrize("kind", ["saga", "message", "workflow"])
def test_the_kit_finds_a_random_gid(cluster, kind):
    def check(gid_of):
        def handler(call: Call) -> None:
            STARTS[kind](cluster[0], gid_of(call))

        check_handler(handler, None, barrier=None, reset=list, state=list)

    check(lambda call: call.derive_gid("payout"))
    with pytest.raises(AssertionError, match="new gid"):
        check(lambda _: str(uuid.uuid4()))


async def test_the_trace_goes_from_a_call_to_its_spans_and_transactions(async_bank):
    parent, sent, spans = f"00-{'a' * 32}-{'b' * 16}-01", [], []

    def respond(request):
        sent.append(request.headers.get("traceparent"))
        return httpx.Response(200, json={"dtm_result": "SUCCESS"})

    client = Client(URL, http=httpx.Client(transport=httpx.MockTransport(respond)))

    @async_bank.router.handler("/traced")
    async def handler() -> None:
        STARTS["saga"](client, "one")
        with TracerProvider().get_tracer("test").start_as_current_span("pay") as span:
            spans.append(f"{span.context.span_id:016x}")
            STARTS["saga"](client, "two")

    await async_bank.send("/traced", headers={"traceparent": parent})
    STARTS["saga"](client, "outside")
    assert sent == [parent, parent.replace("b" * 16, spans[0]), None]


def dtm_record(compensate, status):
    rows = [
        ("01", "compensate", compensate, status),
        ("01", "action", URL, "succeed"),
        ("02", "action", URL, "failed"),
        ("03", "action", URL, "prepared"),
    ]
    branches = [dict(zip(("branch_id", "op", "url", "status"), row, strict=True)) for row in rows]
    return {
        "transaction": {"gid": "g", "trans_type": "saga", "status": "failed"},
        "branches": branches,
    }


@pytest.mark.parametrize(
    ("stated", "record", "error"),
    [
        ("none", {}, RejectedError),
        ("unknown", {}, OutcomeUnknownError),
        (None, {}, OutcomeUnknownError),
        (None, dtm_record(URL, "succeed"), RejectedError),
        (None, dtm_record("", "succeed"), OutcomeUnknownError),
        (None, dtm_record(URL, "prepared"), OutcomeUnknownError),
    ],
)
def test_a_refusal_has_no_effect_only_if_the_cluster_or_the_branches_say_so(stated, record, error):
    def respond(request):
        if request.method == "GET":
            return httpx.Response(200, json=record)
        return httpx.Response(409, json={"message": "reworded FAILURE", "outcome": stated})

    with pytest.raises(error):
        STARTS["saga"](Client(URL, http=httpx.Client(transport=httpx.MockTransport(respond))), "g")


def test_a_signal_needs_no_data_and_takes_any_key(cluster):
    client, sent = cluster
    for key in ("Ann:1", "Ann@x.org"):
        client.workflow(ORDER, "g").signal(Signal("pay").with_key(key))
    assert [(one["name"], one["data"]) for one in sent] == [
        ("pay:Ann:1", "null"),
        ("pay:Ann_x.org:19f3928b7f1b702fc2e30098d89cb4e4", "null"),
    ]
