"""Receipts, verdicts, the admission of a backlog, and the kit's check for lost updates."""

import asyncio
import itertools
import json
import threading
from decimal import Decimal
from typing import Annotated

import httpx
import pytest
from bank import Bank, Entry, ids
from fastapi import Depends
from pydantic import AliasGenerator, BaseModel, ConfigDict
from pydantic.alias_generators import to_camel
from sqlalchemy import delete, select, text, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from test_client import service  # noqa: F401

from assent import Client, RolledBackError, Step, Workflow
from assent._receipts import ROUTES_MAX, ReceiptRoutes
from assent.testing import Node, check_async_handler, check_handler

URL = "http://127.0.0.1:1/debit"
STEP = Step(URL, {}, pivot=True)


def client_of(requests, **options):
    def respond(request):
        requests.append(json.loads(request.content))
        return httpx.Response(200, json={"dtm_result": "SUCCESS", "status": "prepared"})

    http = httpx.Client(transport=httpx.MockTransport(respond))
    return Client("http://127.0.0.1:1", http=http, **options)


def rules_in(request):
    return json.loads(request.get("branch_headers", {}).get("Assent-Options", "{}"))


def empty_tcc(client, **options):
    with client.tcc("g", **options):
        pass


STARTS = {
    "saga": lambda client, **options: client.submit_saga("g", [STEP], **options),
    "msg": lambda client, **options: client.send_message("g", [Step(URL, {})], **options),
    "tcc": empty_tcc,
}


@pytest.mark.parametrize(("kind", "option"), list(itertools.product(STARTS, (True, False, None))))
def test_a_transaction_requires_receipts_unless_it_opts_out(kind, option):
    requests = []
    options = {} if option is None else {"require_receipt": option}
    STARTS[kind](client_of(requests), **options)
    for rules in map(rules_in, requests):
        assert rules["defaults"] == "1.0"
        assert rules.get("require_receipt", False) == (option is not False)
        assert ("remember_rollback" in rules) == (kind != "msg")


def test_the_routes_that_were_used_last_are_known_to_send_receipts():
    routes = ReceiptRoutes()
    for at in range(ROUTES_MAX + 1):
        routes.add(httpx.URL(f"http://bank/{at}"))
        assert routes.has(httpx.URL("http://bank/0"))
    urls = ("http://bank/1", "http://bank/2", "http://bank:81/2", "http://bank/2?service=other")
    assert [routes.has(httpx.URL(url)) for url in urls] == [False, True, False, False]


@pytest.mark.parametrize("option", ["try_cancel", "cancel", None])
def test_a_workflow_ends_all_or_nothing(option):
    requests = []
    options = {"on_timeout": option} if option else {}
    client = client_of(requests, without_receipts=["http://mail"])
    client.start_workflow(Workflow("order"), "g", 1, queue="shop", timeout=60, **options)
    is_expected = option != "cancel"
    rules = rules_in(requests[0])
    assert requests[0].get("all_or_nothing", False) == is_expected == ("on_timeout" in rules)
    assert not rules.keys() & {"without_receipts", "require_receipt", "remember_rollback"}


@pytest.mark.parametrize(
    "options",
    [
        {"without_receipts": "http://mail"},
        {"without_receipts": [""]},
        {"without_receipts": ["http://"]},
        {"without_receipts": ["HTTPS:"]},
        {"without_receipts": ["*"]},
        {"without_receipts": [" http://a"]},
        {"without_receipts": ["http://a,http://b"]},
        {"without_receipts": ["http://mail"] * 33},
    ],
)
def test_a_wrong_value_is_an_error(options):
    with pytest.raises(ValueError, match=next(iter(options))):
        Client("http://127.0.0.1:1", **options)


def test_a_node_fails_the_test_that_leaves_a_success_without_a_receipt(service):  # noqa: F811
    def run():
        with Node() as node, Client(node.url) as client:
            client.send_message("mail", [Step(f"{service.url}/bare", {})])
            node.skip_time(3_600)
            assert service.paths == ["/bare"]

    with pytest.raises(AssertionError, match=r"/bare has succeeded without.*without_receipts"):
        run()


class Debit(BaseModel):
    model_config = ConfigDict(alias_generator=AliasGenerator(serialization_alias=to_camel))
    fee_amount: Decimal = Decimal(0)
    payment: str = ""


@pytest.mark.anyio
async def test_a_payload_is_read_by_the_alias_that_it_is_written_by(async_bank):
    async def debit(body: Debit, session: AsyncSession) -> None:
        session.add(async_bank.entry(body.fee_amount))

    await async_bank.call(debit, content='{"feeAmount":"1.50"}')
    assert async_bank.amounts() == [Decimal("1.50")]


def test_inputs_replace_a_default_of_a_model_but_no_value():
    requests = []
    for payload in (Debit(fee_amount=1), Debit(payment="")):
        step = Step(URL, payload, pivot=True, inputs={"payment": "charge/id"})
        client_of(requests).submit_saga("g", [step])
    assert [one["payloads"] for one in requests] == [
        ['{"feeAmount":"1"}'],
        ['{"feeAmount":"0","payment":""}'],
    ]


def test_a_failure_has_the_text_of_its_refusal():
    record = {"gid": "g", "trans_type": "saga", "status": "failed", "outcome": "none"}
    row = {"op": "action", "status": "failed", "response_body": '{"message":"no funds"}'}
    response = {"dtm_result": "SUCCESS", "transaction": record, "branches": [row]}
    http = httpx.Client(transport=httpx.MockTransport(lambda _: httpx.Response(200, json=response)))
    with pytest.raises(RolledBackError) as caught:
        Client("http://127.0.0.1:1", http=http).run_saga("g", [STEP])
    assert caught.value.failure.message == "no funds"


@pytest.mark.anyio
@pytest.mark.parametrize("database", ["POSTGRESQL"], indirect=True)
async def test_a_backlog_of_1000_calls_leaves_an_ordinary_route_a_connection_and_a_thread(bank):
    release, holding = threading.Event(), []

    def shop(session: Annotated[Session, Depends(bank.barrier.session)]):
        session.execute(text("SELECT 1"))

    def blocking(session: Session, _: Annotated[None, Depends(shop)]) -> None:
        holding.append(1)
        assert release.wait(120)
        session.add(bank.entry())

    async def asynchronous(session: AsyncSession) -> None:
        holding.append(1)
        while not release.is_set():  # noqa: ASYNC110
            await asyncio.sleep(0.01)
        session.add(bank.entry())

    def ordinary():
        with bank.engine.connect() as connection:
            return connection.scalar(text("SELECT 7"))

    async def async_ordinary():
        async with bank.engine.connect() as connection:
            return await connection.scalar(text("SELECT 7"))

    bank.router.handler("/credit")(asynchronous if bank.is_async else blocking)
    bank.app.get("/ordinary")(async_ordinary if bank.is_async else ordinary)
    bank.app.include_router(bank.router)
    transport = httpx.ASGITransport(bank.app)
    async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as http:

        async def call(at):
            while True:
                response = await http.post("/credit", params=ids(f"{bank.gid}-{at}"))
                if response.status_code != 503:
                    return response.status_code

        calls = asyncio.gather(*map(call, range(1_000)))
        try:
            while len(holding) < 14:  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            assert (await http.get("/ordinary")).json() == 7
            assert len(holding) == 14
        finally:
            release.set()
        assert set(await calls) == {200}
    assert len(bank.amounts()) == 1_000


@pytest.mark.anyio
@pytest.mark.parametrize("database", ["POSTGRESQL"], indirect=True)
async def test_a_cancelled_call_gives_its_turn_back(database, gid):
    async with Bank(database, gid, is_async=True, pool_size=2, max_overflow=0) as bank:
        has_turn = asyncio.Event()

        async def hang() -> None:
            has_turn.set()
            await asyncio.Future()

        async def hanging(_: Annotated[None, Depends(hang)]) -> None:
            pass

        call = asyncio.create_task(bank.call(hanging))
        await has_turn.wait()
        call.cancel()
        with pytest.raises(asyncio.CancelledError):
            await call
        assert (await bank.run(bank.book)).status_code == 200


class Account:
    """One row, whose balance the handlers change in several ways."""

    def __init__(self, bank):
        self.bank = bank
        self.row = select(Entry).where(Entry.gid == bank.gid)
        self.options = {"reset": self.reset, "state": bank.amounts}

    def reset(self):
        with Session(self.bank.observer) as session, session.begin():
            session.execute(delete(Entry).where(Entry.gid == self.bank.gid))
            session.add(self.bank.entry(100))

    def unlocked(self, session, amount):
        session.scalars(self.row).one().amount += amount

    def locked(self, session, amount):
        session.scalars(self.row.with_for_update()).one().amount += amount

    def locked_after_a_read(self, session, amount):
        stale = session.scalars(self.row).one()
        session.scalars(self.row.with_for_update()).one()
        stale.amount += amount

    def in_one_update(self, session, amount):
        where = Entry.gid == self.bank.gid
        session.execute(update(Entry).where(where).values(amount=Entry.amount + amount))

    async def check(self, debit, refund, *, through_app, **options):
        def handler_of(work, sign):
            def blocking(amount: int, session: Session) -> None:
                getattr(self, work)(session, sign * amount)

            async def asynchronous(amount: int, session: AsyncSession) -> None:
                await session.run_sync(getattr(self, work), sign * amount)

            return asynchronous if self.bank.is_async else blocking

        action, compensation = handler_of(debit, -1), handler_of(refund, 1)
        options = {**self.options, "barrier": self.bank.barrier, **options}
        if through_app:
            self.bank.router.handler("/debit")(action)
            self.bank.router.handler("/refund")(compensation)
            self.bank.app.include_router(self.bank.router)
            action, compensation, options["app"] = "/debit", "/refund", self.bank.app
        await check_async_handler(action, 10, compensation=compensation, **options)


@pytest.mark.anyio
@pytest.mark.parametrize("through_app", [False, True])
@pytest.mark.parametrize(
    ("debit", "refund", "pair"),
    [
        ("unlocked", "locked", "an action and an action"),
        ("in_one_update", "unlocked", "and a compensation"),
    ],
)
async def test_the_kit_finds_a_lost_update(bank, debit, refund, pair, through_app):
    with pytest.raises(AssertionError, match=f"a lost update: after .*{pair} of two gids"):
        await Account(bank).check(debit, refund, through_app=through_app)


@pytest.mark.anyio
async def test_the_kit_accepts_locks_and_can_be_told_not_to_look(bank):
    await Account(bank).check("locked", "in_one_update", through_app=False)
    await Account(bank).check("locked_after_a_read", "locked", through_app=False)
    await Account(bank).check("unlocked", "unlocked", through_app=True, lost_updates=False)


def test_the_kit_finds_a_middleware_that_turns_an_error_into_a_success(database, gid):
    bank = Bank(database, gid, is_async=False)

    @bank.router.handler("/debit")
    def debit(session: Session) -> None:
        bank.book(session)

    @bank.app.middleware("http")
    async def envelope(request, call_next):
        response = await call_next(request)
        response.status_code = 200
        return response

    bank.app.include_router(bank.router)
    options = {"app": bank.app, "reset": Account(bank).reset, "state": bank.amounts}
    with pytest.raises(AssertionError, match="a middleware has made its response a 200"):
        check_handler("/debit", 1, **options)
    bank.engine.dispose()
